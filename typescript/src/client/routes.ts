// The typed call of any route.

import type { Routes, StreamRoute } from "../generated/routes.js";
import { type Abortable, checkOptions, type Duration, type Fields, limitOf } from "../options.js";
import type { Sending } from "../transport/transport.js";
import { queryOf, segmentOf } from "../values.js";
import type { Session } from "./session.js";

/** The routes that respond with one document, such as "GET /v1/tasks/{task}". */
export type PlainRoute = Exclude<keyof Routes, StreamRoute>;

type Nothing = Record<never, never>;

type Part<Name extends string, T> =
  Nothing extends T ? { [Key in Name]?: T } : { [Key in Name]: T };

/** The parts of a request. Only those with a required field are required. */
export type RouteRequest<Route extends keyof Routes> =
  & Part<"path", Routes[Route]["path"]>
  & Part<"query", Routes[Route]["query"]>
  & Part<"body", Routes[Route]["body"]>
  & Abortable;

export interface CallOptions {
  /** How long to wait for the response. The default allows for the request's own waiting time. */
  timeout?: Duration;
}

/** The request as a parameter, which is optional if all its parts are. */
export type Parameter<Request> = Nothing extends Request ? [request?: Request] : [Request];

export type AnyRequest =
  Partial<Record<"path" | "query" | "body", Fields>> & Abortable & CallOptions;

export function partsOf(route: string, request: AnyRequest): [method: string, target: string] {
  const [, method, template] = /^([A-Z]+) (\/[\w/{}.-]*)$/.exec(route) ?? [];
  if (!method || !template) throw new TypeError(`"${route}" is not a route like "GET /v1/status"`);
  const path = template.replace(/\{(\w+)\}/g, (_, name: string) => segmentOf(request.path?.[name]));
  return [method, path + queryOf(request.query ?? {})];
}

export function callRoute<T>(session: Session, route: string, request: AnyRequest): Promise<T> {
  checkOptions("mesh.call", request, ["path", "query", "body", "signal", "timeout"]);
  const fields = { ...request.query, ...request.body };
  const times =
    [fields.timeout_ms, fields.wait_ms, fields.within_ms].filter((x) => x !== undefined);
  const own = times.reduce<number>((sum, each) => sum + Number(each), session.transport.timeout);
  const isOpenEnded = fields.wait === true || /\/(result|await|votes|ask|ask-all)$/.test(route);
  const waits = isOpenEnded ? Infinity : times.length ? own : undefined;
  const sending: Sending =
    { signal: request.signal, waits: limitOf("timeout", request.timeout) ?? waits };
  return session.call(...partsOf(route, request), request.body, sending);
}
