// The values that a validator computes, such as a random default, are the same in every run.
//
// The first run stores them as the result of a further step. A constant text is left out, because
// it may be a secret of the worker. The output is copied only where a record differs from it.

import { isDeepStrictEqual } from "node:util";
import { isDate } from "node:util/types";
import { digestOf, encode, isPlain, wellFormed } from "../values.js";
import type { StepLog } from "./step_log.js";

const TIME = /^\d{4}-\d\d|\d\d:\d\d|^\d{10,13}$/;

type Leaf = string | number | bigint | boolean;

/** A node would change the type of a bigint, and may refuse a large number, so those are texts. */
type Recorded = [path: string, leaf: Leaf, type?: "bigint" | "number"];

/** `read` has made `output` from the `stored` value of the call `name`, and can do it again. */
export async function stabilized<T>(
  log: StepLog, name: string, stored: unknown, output: T, read: () => T | Promise<T>,
): Promise<T> {
  if (!log.attempt.assignment.key || isDeepStrictEqual(stored, output)) return output;
  const [given, again] = [leavesOf(stored), leavesOf(await read())];
  // Two readings of a clock can be equal.
  const computed = [...leavesOf(output)].filter(([path, leaf]) =>
    !Object.is(again.get(path), leaf) ||
    (!given.has(path) && (typeof leaf !== "string" || TIME.test(leaf))));
  const step = `starling/computed-${digestOf(log.holding.nameOf(name))}`;
  if (!computed.length && !log.recorded.has(step)) return output;
  const records = await log.step<Recorded[]>(step, () => computed.map(recordOf), {});
  const recorded = new Map(records.map(([path, leaf, type]) =>
    [path, type === "bigint" ? BigInt(leaf) : type ? Number(leaf) : leaf]));
  return mapLeaves(output, (leaf, path) => {
    const [own, first] = [isDate(leaf) ? leaf.getTime() : leaf, recorded.get(path)];
    const isSame = Object.is(first, typeof own === "string" ? wellFormed(own) : own);
    if (first === undefined || isSame) return leaf;
    return isDate(leaf) ? new Date(first as number) : first;
  }) as T;
}

function recordOf([path, leaf]: [string, Leaf]): Recorded {
  if (typeof leaf === "bigint") return [path, String(leaf), "bigint"];
  const isLarge = typeof leaf === "number" && Math.abs(leaf) > Number.MAX_SAFE_INTEGER;
  return isLarge ? [path, String(leaf), "number"] : [path, leaf];
}

/** The texts, numbers, booleans and times of a value, by their paths. */
function leavesOf(value: unknown): Map<string, Leaf> {
  const leaves = new Map<string, Leaf>();
  mapLeaves(value, (leaf, path) => {
    const own = isDate(leaf) ? leaf.getTime() : leaf;
    const isLeaf = ["string", "number", "bigint", "boolean"].includes(typeof own);
    if (isLeaf) leaves.set(path, own as Leaf);
    return leaf;
  });
  return leaves;
}

/** `outer` are the objects around the value, to which it may refer. */
function mapLeaves(
  value: unknown, change: (leaf: unknown, path: string) => unknown, path = "",
  outer: unknown[] = [],
): unknown {
  const isList = Array.isArray(value);
  if (!isList && !isPlain(value)) return change(value, path);
  if (outer.includes(value)) return value;
  const members: [string | number, unknown][] =
    isList ? [...value.entries()] : Object.entries(value);
  const changed = members.flatMap(([key, old]) => {
    const now = mapLeaves(old, change, `${path}/${encode(key)}`, [...outer, value]);
    return Object.is(now, old) ? [] : [[key, now] as const];
  });
  if (!changed.length) return value;
  const changes = Object.fromEntries(changed);
  return isList ? Object.assign([...(value as unknown[])], changes) : { ...value, ...changes };
}
