// Reading events.

import { isDate } from "node:util/types";
import { Invalid } from "../errors.js";
import type * as api from "../generated/routes.js";
import { type Abortable, type Duration, type Returns, validated } from "../options.js";
import { encode, queryOf } from "../values.js";
import type { Session, WriteOptions } from "./session.js";

const SEEN_MAX = 100_000; // events that a remote reader recognizes when another node repeats them

/** An event. */
export interface Event<T = unknown> {
  id: string;
  type: string;
  /** What it is about, or "". */
  subject: string;
  data: T;
  /** Who published it. */
  agent: string;
  /** When it was published, as in RFC 3339. */
  time: string;
  /** Above 1, a group has delivered it before, so it may have had an effect. */
  attempt: number;
  /** All its CloudEvents attributes. */
  attributes: Record<string, unknown>;
}

export interface PublishOptions extends WriteOptions {
  /** What the event is about. */
  subject?: string;
  /** Further CloudEvents attributes, by name. */
  attributes?: Record<string, unknown>;
  /** The call returns when each of these consumer groups has handled the event. */
  seenBy?: readonly string[];
  /** How long to wait for `seenBy` before the call throws `NotSeen`. */
  within?: Duration;
}

/** Where reading starts. */
export type From = "start" | "now" | Date;

export interface EventsOptions<T> extends Returns<T>, Abortable {
  /** Only events with this subject. */
  subject?: string;
  /** The default is the moment at which the loop begins. */
  from?: From;
}

export function fromOf(from: From = "now"): string {
  return isDate(from) ? from.toISOString() : from;
}

/** Any producer may have set the attributes, so none of them makes this fail. */
export function eventOf(document: Partial<api.Event>, attempt = 1): Event {
  const { data = null, data_base64: bytes, ...attributes } = document;
  const text = (name: string): string => {
    const value = document[name];
    return typeof value === "string" ? value : "";
  };
  return {
    id: text("id"), type: text("type"), subject: text("subject"), agent: text("agent"),
    time: text("time"), attempt, attributes,
    data: typeof bytes === "string" ? new Uint8Array(Buffer.from(bytes, "base64")) : data,
  };
}

/** It resumes without a gap after a restart or a loss of the node. */
export async function* readEvents<T>(
  session: Session, type: string, options: EventsOptions<T>,
): AsyncGenerator<Event<T>> {
  const { transport } = session;
  if (options.subject === "") throw new Invalid("the subject is empty", { field: "subject" });
  const query = { type, subject: options.subject, from: fromOf(options.from), after: "" };
  const target = () => "/v1/events/stream" + queryOf({ ...query, after: query.after || undefined });
  const seen = new Set<string>();
  let openings = 0;
  for await (const item of transport.events<api.EventStream>(target, { signal: options.signal })) {
    if (item.event === "opened") openings++;
    // Unlike an offset, a cursor is valid at every node.
    if (item.event === "cursor") query.after = item.data.cursor;
    if (item.event === "gap") transport.log(`events of the type ${type} were deleted unread`);
    if (item.event !== "event" && item.event !== "caught_up") continue;
    if (!transport.isRemote) query.after = item.data.place;
    if (item.event === "caught_up") continue;
    const { source, id, time } = item.data;
    if (transport.isRemote) {
      const key = encode([source, item.data.type, id, time]);
      if (seen.has(key) && openings > 1) continue;
      const [oldest = ""] = seen.add(key);
      if (seen.size > SEEN_MAX) seen.delete(oldest);
    }
    const event = eventOf(item.data);
    const data = await validated(options.returns, event.data, `the data of event ${id}`);
    yield { ...event, data };
  }
}
