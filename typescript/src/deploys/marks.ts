// Digests of what a call does, by which a later run recognizes it under another name.
//
// Those of waits equal the Python client's, so either can continue the other's task. That of a
// step covers its function's text, because JavaScript cannot read the values that it captures.

import type { NewWait, TaskStepKind } from "../generated/routes.js";
import type { Fields } from "../options.js";
import type { Mark } from "../steps/call.js";
import { digestOf, encode } from "../values.js";

const ASKED_BYTES = 15 * 1024; // the value of a choice has at most 16 KiB
const LANGUAGE = "js:";

/** A call that the handler is making. `changed` may give it the name of a record. */
export interface Wanted {
  name: string;
  kind: TaskStepKind;
  /** The skill in an automatic name. */
  label: string;
  mark: Mark & { work: string };
}

export function wantedOf(name: string, what: NewWait | ((context: never) => unknown)): Wanted {
  const label = labelOf(name);
  if (typeof what === "function") {
    return { name, kind: "step", label, mark: { work: workOf(what) } };
  }
  const [parts, asked] = outlineOf(what);
  const work = parts.length ? digestOf(encode(parts)) : "";
  const fits = asked && Buffer.byteLength(encode(asked)) <= ASKED_BYTES;
  return { name, kind: what.kind, label, mark: { work, asked: fits ? asked : undefined } };
}

export function labelOf(name: string): string {
  return /^(.+)-[0-9a-f]{16}-\d+$/s.exec(name)?.[1] ?? "";
}

/** False if one of the digests is missing, or comes from another language. */
export function differ(work: string, other: string): boolean {
  const language = (digest: string): string => digest.slice(0, digest.indexOf(":") + 1);
  return Boolean(work && other) && language(work) === language(other) && work !== other;
}

function workOf(run: (context: never) => unknown): string {
  const text = Function.prototype.toString.call(run);
  // A bound function has no text of its own.
  return text.endsWith("[native code] }") ? "" : LANGUAGE + digestOf(text.replace(/\s+/g, ""));
}

/** The parts of a wait's digest, and those that messages quote. */
function outlineOf(wait: NewWait): [unknown[], Fields?] {
  const { kind, duration_ms: ms = 1 } = wait;
  const said = Object(wait.task ?? wait.question ?? wait.vote ?? wait.reservation) as Fields;
  const { question, options, to } = said;
  // An odd duration probably comes from a clock.
  const duration = ms % 100 ? undefined : { ms };
  switch (kind) {
    case "subtask":
      return [[said.skill, said.payload]];
    case "event":
      return [[kind, [...(wait.types ?? [])].sort(), wait.subject], duration];
    case "lock":
      return [[kind, wait.key]];
    case "human":
      return [[kind, question, options, said.details, to, said.default], { question, options, to }];
    case "vote": {
      const human = Object(said.human) as Fields;
      const rules = [said.rule, said.roles, said.weight, said.margin, said.min_confidence];
      const parts = [kind, question, options, said.data, [...(said.electors as string[])].sort()];
      return [[...parts, ...rules, human.to, human.default], { question, options }];
    }
    case "reservation": {
      const { limit, amount, unit } = said;
      return [[kind, limit, normalized(amount as string), unit], { limit, amount }];
    }
    default:
      return [[], duration];
  }
}

/** As Python's Decimal.normalize() writes an amount: 600 is 6E+2. */
function normalized(amount: string): string {
  return /^[1-9]\d*0$/.test(amount) ? Number(amount).toExponential().toUpperCase() : amount;
}
