// Users' values as short text, and the differences between values.

import { Digits, isMap, member, parseJson, printJson, verbatim } from "../api/json";
import { shorten } from "./format";

/** A value on one line. A string has no quotes, unless it looks like another type. */
export function brief(value: unknown, length = 60): string {
  const plain =
    typeof value === "string" && /^(?!true$|false$|null$|[-+.\de]+$)[^\s"[{]/.test(value);
  return shorten(plain ? value : printJson(value), length);
}

function printsUnchanged(number: string): boolean {
  if (/^-?[1-9]\d*$/.test(number)) return BigInt.asIntN(64, BigInt(number)) === BigInt(number);
  const value = Number(number);
  return Number.isFinite(value) && [String(value), `${value}.0`].includes(number);
}

/**
 * Parses a value as the command line does (docs/reference/values.md), so 1.10 stays a string.
 * Throws if the text begins like JSON but is not valid.
 */
export function typedValue(text: string): unknown {
  const core = text.trim();
  return /^[{["]|^(true|false|null)$/.test(core) || printsUnchanged(core) ? verbatim(core) : text;
}

/** Parses a string that is the JSON of a map or a list. Any other value stays as it is. */
export function unwrapped(value: unknown): unknown {
  if (typeof value !== "string" || !/^\s*[{[]/.test(value)) return value;
  try {
    return parseJson(value, true);
  } catch {
    return value;
  }
}

export function same(left: unknown, right: unknown): boolean {
  return (left === undefined) === (right === undefined) && printJson(left) === printJson(right);
}

/** Whether a value that a person typed is this stored one, whose fields the node has sorted. */
export function isStoredAs(typed: unknown, stored: unknown): boolean {
  const equal = (left: unknown, right: unknown): boolean => {
    if (left instanceof Digits || right instanceof Digits)
      return typeof left?.valueOf() === "number" && left?.valueOf() === right?.valueOf();
    if (Array.isArray(left) && Array.isArray(right))
      return left.length === right.length && left.every((item, at) => equal(item, right[at]));
    if (!isMap(left) || !isMap(right)) return left === right;
    const names = [...Object.keys(left), ...Object.keys(right)];
    return names.every((name) => equal(member(left, name), member(right, name)));
  };
  return equal(parseJson(printJson(typed), true), stored);
}

/** The top-level fields in which the values differ; empty unless all values are maps. */
export function differingFields(values: unknown[]): string[] {
  if (!values.every(isMap)) return [];
  const names = new Set(values.flatMap((value) => Object.keys(value)));
  return [...names].filter((name) =>
    values.some((value) => !same(member(value, name), member(values[0], name))),
  );
}
