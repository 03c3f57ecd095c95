// What a call knows about the handler and the step whose code makes it.

import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { shared } from "./host.js";
import type { Attempt } from "./steps/attempt.js";
import type { Call } from "./steps/call.js";

/** One try of a step's function. */
export interface StepScope {
  call: Call;
  /** The idempotency key of the step. */
  key: string;
  /** The headers from which the node derives missing ids, or "" once the step has ended. */
  headers: () => string;
  /** Is awaited before each request. */
  prepare?: () => Promise<void>;
  /** How often the function has used each automatic name, and each id of an update. */
  names: Map<string, number>;
}

/** A lock or a reservation around the code. */
export interface Guard {
  readonly lockedKey?: string;
  /** Is awaited before each step or wait of the block. */
  admit(name: string, kind: string): Promise<void>;
}

export interface Scope {
  /** The traceparent of the task, event or message that is handled. */
  cause: string;
  /** The same in each delivery of that item, or in each try of the step. */
  source: string;
  /** How often the code has offered each id. */
  offers: Map<string, number>;
  attempt?: Attempt;
  step?: StepScope;
  guards?: readonly Guard[];
  /** The acts around the code, the innermost first, each with the id of its session. */
  acts?: readonly { id: string; session: string }[];
  /** The id of the feature's computation that the code makes. */
  computation?: string;
}

export const scopes = shared("scopes", () => new AsyncLocalStorage<Scope | undefined>());

/**
 * Also awaits the result in the scope, because a lazy thenable begins its work only then. In a
 * resource of its own, the work's `enterWith()` reaches neither the caller nor a later run.
 */
export function runIn<T>(scope: Scope, work: () => T | PromiseLike<T>): Promise<T> {
  return new AsyncResource("starling").runInAsyncScope(
    () => scopes.run(scope, async () => await work()));
}

/** The scope of a handler. Any producer may have set the traceparent of an event. */
export function scopeOf(source: string, traceparent: unknown): Scope {
  const isValid = typeof traceparent === "string" && /^00-\w{32}-\w{16}-\w\w$/.test(traceparent);
  return { cause: isValid ? traceparent : "", source, offers: new Map() };
}

export function causeHeader(scope?: Scope): string {
  return scope?.cause ? `traceparent: ${scope.cause}\r\n` : "";
}

export function traceOf(scope?: Scope): string | undefined {
  return scope?.cause ? scope.cause.slice(3, 35) : undefined;
}

/** Counts one more use of the name, and returns the count. */
export function countIn(counts: Map<string, number>, name: string): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}

/** The newest frames of the stack, from the caller of `entry` on. */
export function framesBelow(entry: (...parameters: never[]) => unknown, count: number) {
  const holder: { stack?: NodeJS.CallSite[] } = {};
  const [format, limit] = [Reflect.get(Error, "prepareStackTrace"), Error.stackTraceLimit];
  Error.prepareStackTrace = (_error, sites) => sites;
  Error.stackTraceLimit = count;
  try {
    Error.captureStackTrace(holder, entry);
    return Array.isArray(holder.stack) ? holder.stack : [];
  } finally {
    Error.prepareStackTrace = format;
    Error.stackTraceLimit = limit;
  }
}
