// Requests to the node. Every failure is thrown as a Failure.

import type * as Api from "../openapi";
import { member, parseJson, printJson } from "./json";
import { underPrefix } from "./prefix";
import { saveSession, session } from "./session";

export type Failure = Pick<Api.Error, "name" | "message" | "hint" | "changed" | "current">;
export type Query = Record<string, string | number | boolean | null | undefined>;

const TIMEOUT_MS = 20_000;
export const UNREACHABLE = "node_unreachable";

const DOT_NAME: Failure = {
  name: "request_not_sent",
  message: "a browser cannot request a thing that is named “.” or “..”",
  hint: "use the command line for it",
  changed: "no",
};

const NOT_JSON: Failure = {
  name: "json_malformed",
  message: "the value is not valid JSON",
  hint: "correct it; a string needs double quotes",
  changed: "no",
};

function isFailure(error: unknown): error is Failure {
  return typeof member(error, "changed") === "string";
}

/** An error that is no Failure was thrown before anything was sent, as by invalid JSON. */
export function failureOf(error: unknown): Failure {
  if (isFailure(error)) return error;
  if (error instanceof SyntaxError) return NOT_JSON;
  return {
    name: "request_not_sent",
    message: error instanceof Error ? error.message : String(error),
    hint: "correct the input",
    changed: "no",
  };
}

// The node's messages count lines and columns in the request's body, which the person has not seen.
const WITHOUT_POSITION: Record<string, Partial<Failure>> = {
  json_malformed: {
    message: "the value has a duplicate key, an invalid character or too many levels",
    hint: "correct the value",
  },
  number_inexact: { message: "the value has a number that cannot be stored exactly" },
};

/** Appends the parameters that have a value. */
export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value != null && value !== "");
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return text ? `${path}?${text}` : path;
}

/** A template tag that percent-encodes the names in a path. */
export function route(parts: TemplateStringsArray, ...names: string[]): string {
  return String.raw(parts, ...names.map(encodeURIComponent));
}

/** Sends a request with the session's token, and ends the session if the token is refused. */
export async function authorizedFetch(path: string, init: RequestInit): Promise<Response> {
  const token = path === "/v1/console/login" ? undefined : session.get()?.token;
  const headers = new Headers(token ? { Authorization: `Bearer ${token}` } : {});
  if (init.body) headers.set("Content-Type", "application/json");
  const response = await fetch(underPrefix(path), { ...init, headers, cache: "no-store" });
  if (response.status === 401 && token && token === session.get()?.token) saveSession(null);
  return response;
}

export async function request<T>(
  method: string,
  path: string,
  body?: object,
  stop?: AbortSignal,
): Promise<T> {
  // A browser resolves these segments, even if they are encoded, and would call another route.
  if (/^[^?]*\/\.\.?(?:[/?]|$)/.test(path)) throw DOT_NAME;
  let failure: Failure = {
    name: UNREACHABLE,
    message: "the node did not respond",
    hint: "check that the node and starling console are running",
    changed: method === "GET" ? "no" : "unknown",
  };
  try {
    const timeout = AbortSignal.timeout(TIMEOUT_MS);
    const signal = stop ? AbortSignal.any([timeout, stop]) : timeout;
    const response = await authorizedFetch(path, { method, signal, body: body && printJson(body) });
    const answer = parseJson(await response.text());
    if (response.ok) return answer as T;
    if (isFailure(answer)) failure = { ...answer, ...WITHOUT_POSITION[answer.name] };
  } catch {
    // The connection ended before the response was complete.
  }
  throw failure;
}

/** A random idempotency key. */
export function freshId(): string {
  return `console-${crypto.randomUUID()}`;
}
