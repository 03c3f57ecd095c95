// An error as a stored value, from which every run makes an equal copy.
//
// JavaScript cannot find a class by its name, so a copy has its class only if that is built in,
// comes from this package, or is listed in the skill's `errors`. The first run gets the copy too,
// so that a handler which depends on more does not only fail after a restart.

import {
  cut, Decline, errorClasses, Reject, Retry, StarlingError, withoutSecrets,
} from "../errors.js";
import { classNameOf } from "../host.js";
import type { Fields } from "../options.js";
import { decode, encode, isPlain } from "../values.js";

/** A class of errors. Its constructor is never called. */
export type ErrorClass = abstract new (...parameters: never[]) => Error;

/** Classes by the names under which they are stored. */
export type ErrorClasses = Readonly<Record<string, ErrorClass>>;

const TEXT_BYTES = 4096;
const PARTS_BYTES = 10 * 1024; // with the text, this stays below the 16 KiB of a choice
const LEVELS = 3;
const CREDENTIAL =
  /authoriz|cookie|secret|passw|credential|signature|(.key|token|auth|pwd|dsn)s?$/i;
const HAS_CREDENTIAL = new RegExp(
  /:\/\/[^/\s]*:[^/\s]*@|^(bearer|basic) \S+$|^[sr]k[-_]|PRIVATE KEY/.source +
  /|(key|token|secret|password|signature)=|(api.?key|token|secret|password)": ?"/.source, "i");
// Axios keeps a request in `config`, Got in `options`, and the AI SDK in `requestBodyValues`.
const REQUEST = /^_*(config|options|req(uest)?_?(info|options|config)?)$/i;
const REQUEST_BODY = /^_*req(uest)?_?(body|data|json|payload|params|content|headers)/i;

const OWN: ErrorClasses = {
  Error, TypeError, RangeError, SyntaxError, ReferenceError, URIError, AggregateError,
  Retry, Reject, Decline, StarlingError,
  ...Object.fromEntries(Object.values(errorClasses).map((Kind) => [Kind.name, Kind])),
};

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
  /** The name of the nearest class that was known. */
  kind?: string;
  members: Record<string, unknown>;
  /** Some libraries recognize their errors by a registered symbol. */
  symbols: string[];
  cause?: StoredError;
}

export function storedError(
  thrown: unknown, listed: ErrorClasses, room = PARTS_BYTES,
): StoredError {
  try {
    if (typeof thrown !== "object" || thrown === null) {
      return { type: "Error", message: cut(withoutSecrets(String(thrown)), TEXT_BYTES) };
    }
    const { name = "Error", message = "", cause } = thrown as Partial<Error>;
    const known = Object.entries({ ...OWN, ...listed });
    const [kind] = prototypesOf(thrown).flatMap((base) =>
      known.find(([, Kind]) => Kind.prototype === base)?.[0] ?? classNameOf(base) ?? []);
    const parts: Parts = { kind, members: {}, symbols: symbolsOf(thrown) };
    const hasRoom = room > PARTS_BYTES / 8;
    if (cause instanceof Error && hasRoom) parts.cause = storedError(cause, listed, room / 4);
    parts.members = fitting(thrown, room - Buffer.byteLength(encode(parts)));
    const text = cut(withoutSecrets(String(message)), room === PARTS_BYTES ? TEXT_BYTES : 256);
    return { type: cut(String(name)), message: text, javascript: encode(parts) };
  } catch {
    return { type: "Error", message: "an error that cannot be read" };
  }
}

/** A worker in another language stores only the type and the message in a form that counts here. */
export function replayedError(value: unknown, listed: ErrorClasses): Error {
  const { type = "Error", message = "", javascript } = (value ?? {}) as Partial<StoredError>;
  const parts = javascript ? (decode(javascript) as Parts) : undefined;
  const Kind = classOf(parts ? (parts.kind ?? "Error") : type, listed) ?? Error;
  const cause = parts?.cause && { cause: replayedError(parts.cause, listed) };
  const error = new Error(message, cause);
  Object.setPrototypeOf(error, Kind.prototype as object);
  const define = (key: PropertyKey, value: unknown, enumerable: boolean): void => {
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
  };
  define("name", type, false);
  for (const [key, member] of Object.entries(parts?.members ?? {})) define(key, member, true);
  if (error instanceof AggregateError && Array.isArray(error.errors)) {
    error.errors = error.errors.map((each: unknown) => {
      const { name, message } = Object(each) as Partial<Error>; // as plain() stores an error
      return name && message !== undefined ? replayedError({ type: name, message }, listed) : each;
    });
  }
  for (const key of parts?.symbols ?? []) define(Symbol.for(key), true, false);
  return error;
}

/** The class of a stored error, if the skill no longer lists it. */
export function missingClass(value: unknown, listed: ErrorClasses): string | undefined {
  const { javascript } = Object(value) as Partial<StoredError>;
  const kind = javascript && (decode(javascript) as Parts).kind;
  return kind && !classOf(kind, listed) ? kind : undefined;
}

function classOf(name: string, listed: ErrorClasses): ErrorClass | undefined {
  return [listed, OWN].find((each) => Object.hasOwn(each, name))?.[name];
}

/** The names of the object's class and of its bases. */
export function lineageOf(thrown: unknown): string[] {
  return prototypesOf(thrown).map((base) => base.constructor.name);
}

function prototypesOf(value: unknown): object[] {
  const base = Object.getPrototypeOf(Object(value)) as object | null;
  return base && base !== Object.prototype ? [base, ...prototypesOf(base)] : [];
}

function symbolsOf(thrown: object): string[] {
  const marked =
    Object.getOwnPropertySymbols(thrown).filter((x) => Reflect.get(thrown, x) === true);
  return marked.flatMap((symbol) => Symbol.keyFor(symbol) ?? []);
}

/**
 * The members that can be stored, also those of getters, which may read private fields. If there
 * is not room for all, the smallest ones.
 */
function fitting(thrown: object, room: number): Fields {
  const keys = [thrown, ...prototypesOf(thrown)].flatMap((x) => Object.getOwnPropertyNames(x));
  const sized = [...new Set(keys)].flatMap((key) => {
    try {
      if (["name", "message", "stack", "cause"].includes(key)) return [];
      const value = member(key, Reflect.get(thrown, key), LEVELS);
      if (value === undefined) return [];
      return [{ key, value, size: Buffer.byteLength(encode([key, value])) }];
    } catch {
      return [];
    }
  });
  const kept = sized.sort((a, b) => a.size - b.size).filter(({ size }) => (room -= size) >= 0);
  return Object.fromEntries(kept.map(({ key, value }) => [key, value]));
}

/**
 * Errors of HTTP clients carry their requests, of which only the method and the URL are stored.
 * Whatever looks like a credential is left out, but a count of tokens is none.
 */
function member(key: string, value: unknown, levels: number): unknown {
  if (value === null || ["number", "boolean"].includes(typeof value)) return value;
  if (CREDENTIAL.test(key) || REQUEST_BODY.test(key)) return undefined;
  if (!REQUEST.test(key) || Array.isArray(value)) return plain(value, levels);
  const { method, url } = Object(value) as Fields;
  return isPlain(value) ? plain({ method, url }, levels) : undefined;
}

function plain(value: unknown, levels: number): unknown {
  if (typeof value === "string") {
    return HAS_CREDENTIAL.test(value) ? undefined : withoutSecrets(value);
  }
  if (typeof value === "function" || typeof value === "symbol") return undefined;
  if (typeof value !== "object" || value === null) return value;
  if (!levels) return undefined;
  if (Array.isArray(value)) return value.map((item) => plain(item, levels - 1));
  if (value instanceof Error) return plain({ name: value.name, message: value.message }, levels);
  if (!isPlain(value)) return undefined;
  const members = Object.entries(value).map(([key, x]) => [key, member(key, x, levels - 1)]);
  return Object.fromEntries(members.filter(([, x]) => x !== undefined));
}
