// The checks of what callers pass: durations, options and schemas.

import { isDate, isGeneratorFunction } from "node:util/types";
import { Invalid, ValueMismatch } from "./generated/errors.js";

/** Milliseconds, or a text such as "1500ms", "30s", "1h30m" or "7d". */
export type Duration = number | string;

/** The members of a request, or of any other object. */
export type Fields = Record<string, unknown>;

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

type Validated<T> =
  | { readonly value: T; readonly issues?: undefined }
  | { readonly issues: readonly Issue[] };

/** A validator that implements Standard Schema, as those of Zod, Valibot and ArkType do. */
export interface Schema<Output = unknown, Input = unknown> {
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** The option of every call that can be abandoned. */
export interface Abortable {
  /** Ends the call, which then throws the signal's reason. */
  signal?: AbortSignal;
}

/** The option of every call that returns a stored value. */
export interface Returns<T> {
  /** Checks the value. The call throws `ValueMismatch` if it does not fit. */
  returns?: Schema<T>;
}

/** A response whose `value` has the type that the caller expects. */
export type Valued<Response, T> = Omit<Response, "value"> & { value: T };

const UNITS: Record<string, number> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 };
const PART = /(\d+(?:\.\d+)?)(ms|s|m|h|d)/g;
const DURATIONS =
  /^(timeout|ttl|keep|within|bidWithin|runLimit|retryFor|estimate|maxAge|backoff.*)$/;
// A call without one of these reaches more than was meant, as with `seen?.version`.
const CONDITIONS = ["ifVersion", "subject", "to", "when", "where"];

export function milliseconds(option: string, duration: Duration): number;
export function milliseconds(option: string, duration?: Duration): number | undefined;
export function milliseconds(option: string, duration?: Duration): number | undefined {
  if (duration === undefined) return undefined;
  let total = typeof duration === "number" ? duration : NaN;
  if (typeof duration === "string" && duration && !duration.replace(PART, "")) {
    total = 0;
    for (const [, count, unit = ""] of duration.matchAll(PART)) {
      total += Number(count) * (UNITS[unit] ?? NaN);
    }
  }
  if (total >= 0 && total <= Number.MAX_SAFE_INTEGER) return Math.abs(Math.round(total));
  const forms = 'use milliseconds, or a text such as "30s" or "1h30m"';
  throw new Invalid(`invalid ${option}: ${String(duration)}; ${forms}`, { field: option });
}

/** For the fields in which a node takes zero for "no limit". */
export function limitOf(option: string, duration?: Duration): number | undefined {
  return duration === undefined ? undefined : Math.max(1, milliseconds(option, duration));
}

/** For the fields that take a duration as text. */
export function textOfDuration(option: string, duration?: Duration): string | undefined {
  return duration === undefined ? undefined : `${milliseconds(option, duration)}ms`;
}

/** Refuses an option that would otherwise be ignored. */
export function checkOptions(call: string, options: unknown, known: readonly string[]): void {
  if (typeof options !== "object" || options === null) {
    throw new TypeError(`${call}() takes its options as an object, but got ${String(options)}`);
  }
  for (const [field, value] of Object.entries(options)) {
    const refusal = (problem: string, hint?: string) =>
      new Invalid(`the option ${field} of ${call}() ${problem}`, { hint, field });
    // Beside `after`, `when` is a choice with a default.
    const isChoice = field === "when" && known.includes("after");
    if (CONDITIONS.includes(field) && !isChoice && (value ?? null) === null) {
      throw refusal(`is ${value}; give it a value, or omit it`);
    } else if (value === undefined) {
      continue;
    } else if (!known.includes(field)) {
      throw refusal("is not supported", `use ${[...known, "mesh.call()"].join(", ")}`);
    } else if ((field === "returns" || field === "input") && !("~standard" in Object(value))) {
      throw refusal("must implement Standard Schema, as Zod does");
    } else if ((field === "id" && value === "") || (isDate(value) && isNaN(+value))) {
      throw refusal(value ? "is an invalid date" : "is empty");
    }
  }
}

/**
 * Checks the options, and returns those in `sent` as fields of the HTTP API: `orderKey` becomes
 * `order_key`, and `runLimit` becomes `run_limit_ms`. The caller deals with those in `own`.
 */
export function fieldsOf(
  call: string, options: object, sent: readonly string[], own: readonly string[] = ["signal"],
): Fields {
  checkOptions(call, options, sent.concat(own));
  const given = Object.entries(options).filter(([name]) => sent.includes(name));
  return Object.fromEntries(given.map(([name, value]: [string, Duration]) => {
    const field = name.replace(/[A-Z]/g, "_$&").toLowerCase();
    if (DURATIONS.test(name)) return [`${field}_ms`, limitOf(name, value)];
    return [field, name === "amount" || name === "priority" ? withoutMinusZero(value) : value];
  }));
}

/** Arithmetic can give -0, which is sent as a double, and so is no whole number for a node. */
export function withoutMinusZero<T>(number: T): T | 0 {
  return number === 0 ? 0 : number;
}

/** Refuses a missing argument, which would be sent as null or replaced by the node's default. */
export function checkGiven(call: string, required: Fields): void {
  for (const [name, value] of Object.entries(required)) {
    if (value === undefined) throw new TypeError(`${call}() needs ${name}, but got undefined`);
  }
}

/** A merge patch of null would replace the whole record. */
export function checkPatch(call: string, changes: unknown): void {
  if ((changes ?? null) !== null) return;
  throw new TypeError(`${call}() needs the fields to patch, but got ${String(changes)}`);
}

export function checkFunction(call: string, value: unknown): void {
  if (typeof value !== "function") {
    throw new TypeError(`${call} needs a function, but got a value of the type ${typeof value}`);
  }
  if (isGeneratorFunction(value)) throw new TypeError(`${call} would never run a generator`);
}

/** Checks the value of a response, unless the response says that it has none. */
export async function withValue<Response extends { value?: unknown; present?: boolean }, T>(
  call: string, response: Response, { returns }: Returns<T>,
): Promise<Valued<Response, T>> {
  const schema = response.present === false ? undefined : returns;
  return { ...response, value: await validated(schema, response.value, `the value of ${call}()`) };
}

/** The schema's output for a value. `what` names the value in the error. */
export async function validated<T>(
  schema: Schema<T> | undefined, value: unknown, what: string, changed: "no" | "yes" = "no",
): Promise<T> {
  if (!schema) return value as T;
  const result = await schema["~standard"].validate(value);
  if (!result.issues) return result.value;
  if (value === null) { // a missing value was stored as null
    const missing = await schema["~standard"].validate(undefined);
    if (!missing.issues) return missing.value;
  }
  const [issue] = result.issues;
  const keys = Array.from(issue?.path ?? [], (part) => typeof part === "object" ? part.key : part);
  const field = keys.map(String).join(".");
  const message = `${what} does not fit its schema${field && ` at ${field}`}: ${issue?.message}`;
  throw new ValueMismatch(message, { field, changed });
}
