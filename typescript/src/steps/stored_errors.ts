// An error as a stored value, from which every run makes an equal copy.
//
// JavaScript cannot find a class by its name, so a copy has its class only if that is built in,
// comes from this package, or is listed in the skill's `errors`. The first run gets the copy too,
// so that a handler which depends on more does not only fail after a restart.

import { cut, Decline, Reject, Retry } from "../errors.js";
import { errorClasses } from "../generated/errors.js";
import { decode, encode } from "../values.js";

/** A class of errors. Its constructor is never called. */
export type ErrorClass = abstract new (...parameters: never[]) => Error;

const TEXT_BYTES = 4096;
const PARTS_BYTES = 10 * 1024; // with the text, this stays below the 16 KiB of a choice
const LEVELS = 2;
const CREDENTIAL = /authoriz|cookie|secret|passw|credential|(api.?key|token|auth|pwd|dsn)$/i;
const HAS_CREDENTIAL = /:\/\/[^/\s]*:[^/\s]*@|^(bearer|basic) \S+$|(key|token|secret|password)=/i;

const OWN: ErrorClass[] = [
  Error, TypeError, RangeError, SyntaxError, ReferenceError, URIError, AggregateError,
  Retry, Reject, Decline, ...Object.values(errorClasses),
];

export interface StoredError {
  type: string;
  message: string;
  /** The parts as JSON text, because a stored value has few levels. */
  javascript?: string;
  /** The nested calls that it has come from. */
  escaped?: string[];
  unfit?: boolean;
}

interface Parts {
  classes: string[];
  members: Record<string, unknown>;
  /** Some libraries recognize their errors by a registered symbol. */
  symbols: string[];
  cause?: StoredError;
}

export function storedError(thrown: unknown, room = PARTS_BYTES): StoredError {
  try {
    if (typeof thrown !== "object" || thrown === null) {
      return { type: "Error", message: cut(String(thrown), TEXT_BYTES) };
    }
    const { name = "Error", message = "", cause } = thrown as Partial<Error>;
    const parts: Parts = { classes: lineageOf(thrown), members: {}, symbols: symbolsOf(thrown) };
    const hasRoom = room > PARTS_BYTES / 8;
    if (cause instanceof Error && hasRoom) parts.cause = storedError(cause, room / 4);
    parts.members = fitting(thrown, room - Buffer.byteLength(encode(parts)));
    const text = cut(String(message), room === PARTS_BYTES ? TEXT_BYTES : 256);
    return { type: cut(String(name)), message: text, javascript: encode(parts) };
  } catch {
    return { type: "Error", message: "an error that cannot be read" };
  }
}

/** A worker in another language stores only the type and the message in a form that counts here. */
export function replayedError(value: unknown, listed: readonly ErrorClass[]): Error {
  const { type = "Error", message = "", javascript } = (value ?? {}) as Partial<StoredError>;
  const parts = javascript ? (decode(javascript) as Parts) : undefined;
  const known = [...listed, ...OWN];
  const kinds = (parts?.classes ?? [type]).map((name) => known.find((x) => x.name === name));
  const cause = parts?.cause && { cause: replayedError(parts.cause, listed) };
  const error = new Error(message, cause);
  Object.setPrototypeOf(error, (kinds.find(Boolean) ?? Error).prototype as object);
  const define = (key: PropertyKey, value: unknown, enumerable: boolean): void => {
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
  };
  define("name", type, false);
  for (const [key, member] of Object.entries(parts?.members ?? {})) define(key, member, true);
  for (const key of parts?.symbols ?? []) define(Symbol.for(key), true, false);
  return error;
}

/** The names of the object's class and of its bases. */
export function lineageOf(thrown: unknown): string[] {
  const names: string[] = [];
  let base = Object.getPrototypeOf(Object(thrown)) as object | null;
  for (; base && base !== Object.prototype; base = Object.getPrototypeOf(base) as object | null) {
    names.push(base.constructor.name);
  }
  return names;
}

function symbolsOf(thrown: object): string[] {
  const marked =
    Object.getOwnPropertySymbols(thrown).filter((x) => Reflect.get(thrown, x) === true);
  return marked.flatMap((symbol) => Symbol.keyFor(symbol) ?? []);
}

/** The members that can be stored. If there is not room for all, the smallest ones. */
function fitting(thrown: object, room: number): Record<string, unknown> {
  const sized = membersOf(thrown, LEVELS).flatMap(([key, value]) => {
    try {
      const isOwn = !["name", "message", "stack", "cause"].includes(key);
      return isOwn ? [{ key, value, size: Buffer.byteLength(encode([key, value])) }] : [];
    } catch {
      return [];
    }
  });
  const kept = sized.sort((a, b) => a.size - b.size).filter(({ size }) => (room -= size) >= 0);
  return Object.fromEntries(kept.map(({ key, value }) => [key, value]));
}

/** Errors of HTTP clients carry their requests, so this leaves out what looks like a credential. */
function membersOf(object: object, levels: number): [string, unknown][] {
  const members = Object.entries(object).filter(([key]) => !CREDENTIAL.test(key));
  return members.map(([key, value]) => [key, plain(value, levels)] as [string, unknown])
    .filter(([, value]) => value !== undefined);
}

function plain(value: unknown, levels: number): unknown {
  if (typeof value === "string") return HAS_CREDENTIAL.test(value) ? undefined : value;
  if (typeof value === "function" || typeof value === "symbol") return undefined;
  if (typeof value !== "object" || value === null) return value;
  if (!levels) return undefined;
  if (Array.isArray(value)) return value.map((item) => plain(item, levels - 1));
  return lineageOf(value).length ? undefined : Object.fromEntries(membersOf(value, levels - 1));
}
