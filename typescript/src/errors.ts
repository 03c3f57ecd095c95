// The errors that handlers throw, and the conversion of errors from and to documents.

import * as generated from "./generated/errors.js";
import {
  CommitStalled, Conflict, ConnectionLost, errorClasses, Failed, Invalid, NodeClosed,
  NodeUnreachable, NoQuorum, NotFound, Overloaded, TimedOut, Unknown,
} from "./generated/errors.js";
import type { Error as ErrorDocument } from "./generated/routes.js";
import { shareClass, TextDecoder } from "./host.js";
import { checkOptions, type Duration, limitOf, milliseconds } from "./options.js";
import { StarlingError } from "./starling_error.js";

export * from "./generated/errors.js";
export { StarlingError };

/** Throw this in a handler to run it again later. That uses none of its attempts. */
export class Retry extends Error {
  override readonly name = "Retry";
  /** The delay in milliseconds. With 0, a task waits for its usual backoff. */
  readonly after: number;
  /** A task without its own `retryFor` is dead-lettered once it has failed for this long. */
  readonly retryFor?: number;

  constructor(
    options: ErrorOptions & { after?: Duration; reason?: string; retryFor?: Duration } = {},
  ) {
    checkOptions("new Retry", options, ["after", "reason", "retryFor", "cause"]);
    super(options.reason ?? "not now", options);
    this.after = milliseconds("after", options.after ?? 0);
    this.retryFor = limitOf("retryFor", options.retryFor);
  }
}

/** Throw this in a handler to dead-letter its task, event or message at once. */
export class Reject extends Error {
  override readonly name = "Reject";

  constructor(reason = "rejected", options?: ErrorOptions) {
    super(reason, options);
  }
}

/** Throw this in a skill's handler or bid function to leave the task to other workers. */
export class Decline extends Error {
  override readonly name = "Decline";
  /**
   * The agent can never do the task. No worker of its name gets the task again, which is
   * dead-lettered when no other worker bids for it.
   */
  readonly final: boolean;

  constructor(reason?: string, options: ErrorOptions & { final?: boolean } = {}) {
    super(reason, options);
    this.final = options.final === true;
  }
}

// The `name` and `code` of an error come from its class.
const classes = { ...generated, StarlingError, Retry, Reject, Decline };
for (const [name, Kind] of Object.entries(classes)) {
  if (typeof Kind === "function") shareClass(name, Kind);
}

/** Whether the error is meant for the task, so that a step does not retry it. */
export function isSignal(error: unknown): error is Retry | Reject | Decline {
  return error instanceof Retry || error instanceof Reject || error instanceof Decline;
}

/** Whether the node has refused a call only for now, which is no fault of a handler's work. */
export function isRetryLater(error: unknown): boolean {
  if (error instanceof AggregateError) {
    const members = causesOf(error);
    return members.length > 0 && members.every(isRetryLater);
  }
  return error instanceof Overloaded || error instanceof NoQuorum;
}

/** The milliseconds that work waits after such an error. */
export const RETRY_LATER = 1000;

const PASSING = [NodeUnreachable, ConnectionLost, NodeClosed, TimedOut, Overloaded, CommitStalled];

/** Whether the same request may succeed when the node is back, or the error is one of `more`. */
export function isPassing(error: unknown, ...more: (typeof StarlingError)[]): boolean {
  return [...PASSING, ...more].some((kind) => error instanceof kind);
}

const BY_STATUS: Record<number, typeof StarlingError> = {
  400: Invalid, 403: Invalid, 404: NotFound, 412: Conflict, 503: Overloaded, 504: Unknown,
};

/** The error for a response of a node, or of a proxy before it. */
export function errorOf(document: unknown, status = 400): StarlingError {
  const said = (document ?? {}) as Partial<ErrorDocument>;
  if (typeof said.name !== "string") {
    if (status !== 413) {
      const details = { code: "answer_malformed", changed: "unknown" } as const;
      return new Failed(`the node responded with HTTP ${status}`, details);
    }
    const hint = "raise its limit, such as client_max_body_size in nginx";
    return errorOf({ name: "body_too_large", message: "a proxy refused the request's size", hint });
  }
  const known = Object.hasOwn(errorClasses, said.name) ? errorClasses[said.name] : undefined;
  const Kind = known ?? BY_STATUS[status] ?? Failed;
  return new Kind(said.message ?? said.name, { ...said, code: said.name });
}

/** A well-formed text of at most so many bytes. */
export function cut(text: string, bytes = 256): string {
  const encoded = Buffer.from(text.slice(0, bytes));
  return new TextDecoder().decode(encoded.subarray(0, bytes), { stream: true });
}

const URL_SECRET = /(:\/\/[^/\s:]*:)[^/\s]*(?=@)|([?&][\w.-]+=)[^&\s'"]+/g;

/** The errors of HTTP clients quote their URL, where any field of the query may be a key. */
export function withoutSecrets(text: string): string {
  return text.replace(URL_SECRET, "$1$2***");
}

/** The members of an AggregateError, and the `cause`. */
export function causesOf(error: unknown): unknown[] {
  if (!(error instanceof Error)) return [];
  const members: unknown = error instanceof AggregateError ? error.errors : [];
  const cause = error.cause === undefined ? [] : [error.cause];
  return [...(Array.isArray(members) ? (members as unknown[]) : []), ...cause];
}

const CAUSES_SHOWN = 8;

/** The error and what it wraps, outermost first. `fetch` gives its real reason only there. */
export function withCauses(error: unknown): unknown[] {
  const found = new Set([error]);
  for (const each of found) {
    for (const cause of causesOf(each)) if (found.size <= CAUSES_SHOWN) found.add(cause);
  }
  return [...found];
}

/** A reason that the node accepts, for anything that a handler can throw. */
export function reasonOf(error: unknown, bytes?: number): string {
  try {
    let text = isSignal(error) ? error.message : String(error);
    for (const cause of isSignal(error) ? [] : withCauses(error).slice(1)) {
      const said = cause instanceof Error ? cause.message : String(cause);
      if (!text.includes(said)) text += `; caused by ${String(cause)}`;
    }
    return cut(withoutSecrets(text), bytes);
  } catch {
    return "an error that has no text";
  }
}
