// The data of a wait that a later run must repeat: a question, an amount or the key of a lock.
//
// The digests equal the Python client's, so either can continue the other's task.

import type { NewWait, TaskStepKind } from "../generated/routes.js";
import type { Fields } from "../options.js";
import { digestOf, encode } from "../values.js";
import type { Build } from "./build.js";

const ASKED_BYTES = 15 * 1024; // the value of a choice has at most 16 KiB

/** The value of a `began` choice (docs/internals/design/deploys.md). */
export interface Mark {
  work?: string;
  /** The part of that data which messages quote. */
  asked?: Fields;
  repeatable?: boolean;
  /** A digest of a step's code, if that is known, or of any other call's data, for `replay`. */
  code?: string;
}

/** A call that the handler is making. */
export interface Wanted {
  name: string;
  kind: TaskStepKind;
  mark: Mark;
}

/** Whether a client makes the call by itself, such as the pause between two tries. */
export function isInternal(name: string, kind: TaskStepKind): boolean {
  const isDerived = /\/(retry|again|within)(-\d+)?$/.test(name);
  return name.startsWith("starling/") || (isDerived && /sleep|lock|reservation/.test(kind));
}

/** What a step of this package does for the application, which its own function does not show. */
export interface Work {
  /** The application's function. */
  run?: unknown;
  data: string;
  /** A result that `replay` may invent. */
  sample: unknown;
}

/** The member of a step's function with its Work. A bundle has its own copy of this module. */
export const WORK = Symbol.for("starling.work");

export function workOf(run: unknown): Work | undefined {
  return Reflect.get(Object(run), WORK) as Work | undefined;
}

export function markOfStep(
  build: Build, run: unknown, { returns, repeatable }: { returns?: unknown; repeatable?: boolean },
): Mark {
  const work = workOf(run);
  if (!work) return { code: build.digestOfFunction(run, returns ? "returns" : ""), repeatable };
  const code = work.run ? build.digestOfFunction(work.run) : "none";
  return { code: code && digestOf(code + work.data), repeatable };
}

export function markOf(wait: NewWait): Mark {
  const [parts, asked] = outlineOf(wait) ?? [];
  if (!parts) {
    const { types, subject, duration_ms, task } = wait;
    return { code: digestOf(encode([types, subject, duration_ms, task?.skill, task?.payload])) };
  }
  const fits = Buffer.byteLength(encode(asked)) <= ASKED_BYTES;
  return { work: digestOf(encode([wait.kind, ...parts])), asked: fits ? asked : undefined };
}

export function differenceOf(old: Mark, now: Mark): string | undefined {
  if (!old.work || !now.work || old.work === now.work) return undefined;
  const [was, is] = [old.asked ?? {}, now.asked ?? {}];
  const key = Object.keys(was).find((each) => encode(was[each]) !== encode(is[each]));
  return key && now.asked ? `its ${key} was ${encode(was[key])}, and now is ${encode(is[key])}` :
    "it asks for something else than the recorded one";
}

function outlineOf(wait: NewWait): [parts: unknown[], asked: Fields] | undefined {
  const said = Object(wait.question ?? wait.vote ?? wait.reservation) as Fields;
  const { question, options, to, limit, amount } = said;
  switch (wait.kind) {
    case "lock":
      return [[wait.key], { key: wait.key }];
    case "human":
      return [[question, options, said.details, to, said.default], { question, options, to }];
    case "vote": {
      const human = Object(said.human) as Fields;
      const rules = [said.rule, said.roles, said.weight, said.margin, said.min_confidence];
      const parts = [question, options, said.data, [...(said.electors as string[])].sort()];
      return [[...parts, ...rules, human.to, human.default], { question, options }];
    }
    case "reservation":
      return [[limit, normalized(amount as string), said.unit], { limit, amount }];
    default:
      return undefined;
  }
}

/** As Python's Decimal.normalize() writes an amount: 600 is 6E+2. */
function normalized(amount: string): string {
  return /^[1-9]\d*0$/.test(amount) ? Number(amount).toExponential().toUpperCase() : amount;
}
