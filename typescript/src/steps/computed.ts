// The values that a validator computes, such as a random default, are the same in every run.
//
// The first run stores them as the result of a further step. A constant text is left out, because
// it may be a secret of the worker.

import { isDeepStrictEqual } from "node:util";
import { digestOf, encode, isPlain } from "../values.js";
import type { StepLog } from "./step_log.js";

const TIME = /^\d{4}-\d\d|\d\d:\d\d|^\d{10,13}$/;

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
  const recorded = new Map(await log.step<typeof computed>(step, () => computed, {}));
  return mapLeaves(output, (leaf, path) => {
    if (!recorded.has(path)) return leaf;
    return leaf instanceof Date ? new Date(recorded.get(path) as number) : recorded.get(path);
  }) as T;
}

/** The texts, numbers, booleans and times of a value, by their paths. */
function leavesOf(value: unknown): Map<string, unknown> {
  const leaves = new Map<string, unknown>();
  mapLeaves(value, (leaf, path) => {
    const own = leaf instanceof Date ? leaf.getTime() : leaf;
    if (["string", "number", "bigint", "boolean"].includes(typeof own)) leaves.set(path, own);
  });
  return leaves;
}

function mapLeaves(
  value: unknown, change: (leaf: unknown, path: string) => unknown, path = "",
): unknown {
  const below = (x: unknown, key: unknown) => mapLeaves(x, change, `${path}/${encode(key)}`);
  if (Array.isArray(value)) return value.map(below);
  if (!isPlain(value)) return change(value, path);
  return Object.fromEntries(Object.entries(value).map(([key, x]) => [key, below(x, key)]));
}
