// Values as the node's JSON writes them (docs/reference/values.md), and in paths and queries.
//
// Invariants:
//   I1  No integer is rounded: one beyond 2^53 is a bigint in both directions.
//   I2  The keys of an object are written in the node's order, so equal values have equal texts.
//   I3  Half of a surrogate pair, which UTF-8 cannot express, is sent as U+FFFD.

import { createHash, randomUUID } from "node:crypto";
import { isArrayBuffer, isDate, isPromise, isUint8Array } from "node:util/types";
import { NumberInexact, TextNotUtf8, ValueTooDeep } from "./generated/errors.js";
import { dataKeysOf, memberOf } from "./instances.js";
import type { Fields } from "./options.js";

const FORMS = new Set(["$base64", "$base64-text", "$double", "$map"]);
const DEPTH_MAX = 64; // above the node's limit; it only ends a cycle
const SURROGATE = /[\ud800-\udfff]/;
const NOT_LITERAL = /[^ !#-[\]-\ud7ff\ue000-\uffff]/; // controls, `"`, `\` and surrogates
const LAYOUTS_MAX = 32;
const TOKEN = /\\.|"|-?\d[\d.eE+-]*/g; // a pattern for a whole string would overflow the stack
const BIG = randomUUID(); // a key that no stored value has
const WHOLE = randomUUID();

/** A part of a request whose JSON text exists already. */
export class Encoded {
  constructor(readonly text: string) {}
}

/** A double such as `2.0`, which JavaScript would write as an integer. */
class WholeDouble extends Encoded {}

/** The bytes of strings that are not UTF-8, which are written back as strings. */
const RAW_TEXTS = new WeakSet<object>();

/** A map with a key that is not UTF-8, and so cannot be the key of an object. */
class RawMap {
  constructor(readonly entries: [string | Uint8Array, unknown][]) {}
}

/** How to write the objects that have these keys. The records of a list mostly share one. */
interface Layout {
  keys: string[];
  /** In the node's order. `label` is the JSON text before the member's value. */
  members: { key: string; label: string }[];
}

/** The JSON text of a value. `undefined` is null, except that an object omits such a member. */
export function encode(value: unknown): string {
  return encodeValue(value, 0, []);
}

function encodeValue(value: unknown, depth: number, layouts: Layout[]): string {
  switch (typeof value) {
    case "string":
      return encodeText(value);
    case "number":
      return encodeNumber(value);
    case "boolean":
      return String(value);
    case "undefined":
      return "null";
    case "bigint":
      if (BigInt.asIntN(64, value) === value) return String(value);
      throw new NumberInexact(`${value} does not fit 64 bits`, { hint: "send it as a string" });
    case "object":
      return value === null ? "null" : encodeObject(value, depth + 1, layouts);
    default:
      throw new TypeError(`a ${typeof value} cannot be stored`);
  }
}

function encodeText(text: string): string {
  return NOT_LITERAL.test(text) ? JSON.stringify(wellFormed(text)) : `"${text}"`;
}

/** I3. Whatever is not a string is left to the check of its caller. */
export function wellFormed(text: string): string {
  if (typeof text !== "string" || !SURROGATE.test(text)) return text;
  return text.replace(/\p{Surrogate}/gu, "\ufffd");
}

function encodeNumber(number: number): string {
  if (!Number.isFinite(number)) return `{"$double":"${number}"}`;
  if (Object.is(number, -0)) return "-0.0";
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return String(number);
  if (Math.abs(number) > 2 ** 64) return number.toExponential();
  const message = `the number ${number} is beyond 2^53, so JavaScript may have rounded it`;
  throw new NumberInexact(message, { hint: "pass a bigint or a string" });
}

function encodeObject(value: object, depth: number, layouts: Layout[]): string {
  if (depth > DEPTH_MAX) throw new ValueTooDeep("a value is too deep, or contains itself");
  if (value instanceof Encoded) return value.text;
  if (isArrayBuffer(value)) return encode(new Uint8Array(value));
  if (value instanceof RawMap) return `{"$map":${encodeObject(value.entries, depth, layouts)}}`;
  if (isUint8Array(value)) {
    const form = RAW_TEXTS.has(value) ? "$base64-text" : "$base64";
    return `{"${form}":"${Buffer.from(value).toString("base64")}"}`;
  }
  if (Array.isArray(value) || (ArrayBuffer.isView(value) && Symbol.iterator in value)) {
    const items: string[] = [];
    for (const item of value as unknown[]) items.push(encodeValue(item, depth, layouts));
    return `[${items.join(",")}]`;
  }
  if (isDate(value) && isNaN(+value)) throw new TypeError("an invalid date cannot be stored");
  if (typeof (value as Fields).toJSON === "function") {
    return encodeValue((value as { toJSON(): unknown }).toJSON(), depth, layouts);
  }
  const tag = Object.prototype.toString.call(value);
  if (tag !== "[object Object]") {
    // A getter may have made it just now, and then nothing else handles its rejection.
    if (isPromise(value)) value.catch(() => undefined);
    const advice = isPromise(value) ? "await it" : "use a plain object or an array";
    throw new TypeError(`a value of the type ${tag.slice(8, -1)} cannot be stored; ${advice}`);
  }
  return encodeMembers(value, depth, layouts);
}

function encodeMembers(value: object, depth: number, layouts: Layout[]): string {
  let text = "";
  let form: string | undefined; // the whole text, while the only member has the name of a form
  for (const { key, label } of layoutOf(dataKeysOf(value), layouts).members) {
    const member = memberOf(value, key);
    if (member === undefined) continue;
    const own = encodeValue(member, depth, layouts);
    form = !text && FORMS.has(key) ? `{"$map":[["${key}",${own}]]}` : undefined;
    text += (text ? "," : "{") + label + own;
  }
  return form ?? (text ? `${text}}` : "{}");
}

/** `layouts` are the latest ones of this value, so that equal keys are sorted and quoted once. */
function layoutOf(keys: string[], layouts: Layout[]): Layout {
  for (const layout of layouts) {
    const known = layout.keys;
    if (known.length === keys.length && known.every((key, n) => key === keys[n])) return layout;
  }
  const hasSurrogates = keys.some((key) => SURROGATE.test(key));
  if (hasSurrogates && new Set(keys.map(wellFormed)).size < keys.length) {
    const hint = "cut texts between characters";
    throw new TextNotUtf8("two keys differ only in halves of surrogate pairs", { hint });
  }
  const sorted = keys.toSorted(hasSurrogates ? byBytes : undefined);
  const layout = { keys, members: sorted.map((key) => ({ key, label: `${encodeText(key)}:` })) };
  if (layouts.unshift(layout) > LAYOUTS_MAX) layouts.pop();
  return layout;
}

function byBytes(one: string, other: string): number {
  return Buffer.compare(Buffer.from(one), Buffer.from(other));
}

/** Only a text with a number that JSON.parse() may have rounded is read a second time. */
export function decode(text: string): unknown {
  const seen = { mayBeRounded: false };
  const value = revived(JSON.parse(text), seen);
  return seen.mayBeRounded ? decodeExactly(text, false) : value;
}

function decodeExactly(text: string, keepsDoubles: boolean): unknown {
  let isInText = false;
  const exact = text.replace(TOKEN, (token) => {
    if (token === '"') isInText = !isInText;
    if (isInText) return token;
    if (keepsDoubles && /[.eE]/.test(token) && Number.isInteger(Number(token))) {
      return `{"${WHOLE}":"${token}"}`;
    }
    const isBig = /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token));
    return isBig ? `{"${BIG}":"${token}"}` : token;
  });
  return revived(JSON.parse(exact), {});
}

/** Replaces the forms in a parsed value, in place. A reviver would cost more than the parsing. */
function revived(value: unknown, seen: { mayBeRounded?: boolean }): unknown {
  if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
    seen.mayBeRounded = true;
  }
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) value[index] = revived(value[index], seen);
    return value;
  }
  const [members, keys] = [value as Fields, Object.keys(value)];
  for (const key of keys) {
    const member = members[key];
    const own = revived(member, seen);
    if (own !== member) members[key] = own;
  }
  return keys.length === 1 ? valueOfForm(keys[0] as string, members) : value;
}

function rawText(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(bytes);
  RAW_TEXTS.add(copy);
  return copy;
}

function valueOfForm(form: string, value: Fields): unknown {
  const content = value[form];
  switch (form) {
    case BIG:
      return BigInt(content as string);
    case WHOLE:
      return new WholeDouble(content as string);
    case "$base64":
      return new Uint8Array(Buffer.from(content as string, "base64"));
    case "$base64-text":
      return rawText(Buffer.from(content as string, "base64"));
    case "$double":
      return Number(content);
    case "$map": {
      const entries = content as RawMap["entries"];
      const hasRawKey = entries.some(([key]) => typeof key !== "string");
      return hasRawKey ? new RawMap(entries) : Object.fromEntries(entries);
    }
    default:
      return value;
  }
}

/**
 * The value to send for a key that the `page` of entries had. A number that is still in its place
 * stays a double, or the node would take `2` for a change of `2.0`.
 */
export function rewritten(key: string, value: unknown, page: string): unknown {
  if (!/\d(\.0|e\+?\d+)[,}\]]/.test(page)) return value;
  const { items } = decodeExactly(page, true) as { items?: { key: string; value: unknown }[] };
  return withDoubles(value, items?.find((entry) => entry.key === key)?.value);
}

function withDoubles(value: unknown, stored: unknown): unknown {
  if (stored instanceof WholeDouble) return Object.is(value, Number(stored.text)) ? stored : value;
  if (Array.isArray(value) && Array.isArray(stored)) {
    return value.map((item, index) => withDoubles(item, stored[index]));
  }
  if (!isPlain(value) || !isPlain(stored)) return value;
  const members = Object.entries(value).map(([name, x]) => [name, withDoubles(x, stored[name])]);
  return Object.fromEntries(members);
}

/** A copy of the value as a node returns it. */
export function asStored(value: unknown): unknown {
  return decode(encode(value));
}

/** A deep copy of a stored value. Under Jest, structuredClone() would make it in another realm. */
export function copyOf<T>(value: T): T {
  if (Array.isArray(value)) return value.map(copyOf) as T;
  if (isUint8Array(value) && RAW_TEXTS.has(value)) return rawText(value) as T;
  if (isUint8Array(value)) return new Uint8Array(value) as T;
  if (value instanceof RawMap) return new RawMap(copyOf(value.entries)) as T;
  if (!isPlain(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, x]) => [key, copyOf(x)])) as T;
}

/** It also accepts the objects of another realm, as under Jest. */
export function isPlain(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null) return false;
  return Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

export function digestOf(text: string, length = 16): string {
  return createHash("sha256").update(text).digest("hex").slice(0, length);
}

/** 32 random hexadecimal digits. */
export function randomId(): string {
  return randomUUID().replaceAll("-", "");
}

/** A path whose parts are percent-encoded, so that a slash in a name stays in the name. */
export function pathOf(...parts: string[]): string {
  return `/v1/${parts.map(segmentOf).join("/")}`;
}

export function segmentOf(name: unknown): string {
  if (typeof name === "string") return encodeURIComponent(wellFormed(name));
  throw new TypeError(`a key, name or id must be a string, but got the type ${typeof name}`);
}

/** A query with the fields that are not undefined. */
export function queryOf(fields: object): string {
  const pairs = Object.entries(fields).flatMap(([name, value]: [string, unknown]) => {
    if (isPlain(value)) {
      throw new TypeError(`${name} must not be an object; pass options as the last argument`);
    }
    const values: unknown[] = value === undefined ? [] : Array.isArray(value) ? value : [value];
    const text = values.map((each) => (typeof each === "string" ? each : encode(each))).join(",");
    return values.length ? [`${segmentOf(name)}=${segmentOf(text)}`] : [];
  });
  return pairs.length ? `?${pairs.join("&")}` : "";
}
