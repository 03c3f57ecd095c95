// One run of a durable agent, and the form in which its steps are stored.

import { AsyncLocalStorage } from "node:async_hooks";
import { isArrayBuffer, isUint8Array } from "node:util/types";
import { type Work, WORK } from "../deploys/marks.js";
import { Invalid } from "../errors.js";
import { dataKeysOf, memberOf } from "../instances.js";
import type { Fields } from "../options.js";
import type { StepContext } from "../steps/executor.js";
import type { Task } from "../task.js";
import { digestOf, isPlain } from "../values.js";

const [BYTES, LINK] = ["starling/bytes", "starling/url"];
const RANDOM = new Set(["approvalId", "signature"]); // the SDK makes these anew in each run

export interface Run {
  task: Task;
  /** The id of the agent. */
  label: string;
  /** It is unique in the task, and the same in each replay. */
  name: string;
  /** The step of the newest response. Providers may repeat the ids of calls in the next one. */
  request?: string;
  budgets: string[];
  stream: boolean;
  /** The caller's signal and timeouts. The SDK would look at them outside steps, unrecorded. */
  signals: { caller?: AbortSignal; total?: AbortSignal; turn?: AbortSignal };
  /** The SDK would give this error of a tool to the model, so the run throws it afterwards. */
  failure?: { error: unknown };
}

/** The step of one call of a tool. */
export interface ToolStep {
  readonly task: Task;
  /** The name of the step. Begin the names of the tool's own steps and waits with it. */
  readonly name: string;
  /** An idempotency key, which differs for each call, and is the same in each try. */
  readonly key: string;
}

export const enclosingTool = new AsyncLocalStorage<{ step: ToolStep; budgets: string[] }>();

/** Returns the step of the calling tool. */
export function toolStep(): ToolStep {
  const { step } = enclosingTool.getStore() ?? {};
  if (step) return step;
  throw new Invalid("toolStep() is called outside the tool of a durable agent", {
    hint: "run the agent with durable(task, agent).generate()",
  });
}

/** A step stores JSON text, because a stored map sorts its keys and has few levels. */
export function packed(value: unknown, check = (json: unknown) => json): string {
  return JSON.stringify(value, function (this: Fields, key: string, json: unknown) {
    const original = this[key];
    if (original instanceof URL) return { [LINK]: original.href };
    const bytes = isArrayBuffer(original) ? new Uint8Array(original) : original;
    return isUint8Array(bytes) ? { [BYTES]: Buffer.from(bytes).toString("base64") } : check(json);
  });
}

/** Refuses a value of which JSON would keep less than it shows, as the result of any step does. */
export function whole(value: unknown): unknown {
  if (typeof value !== "object" || !value || Array.isArray(value)) return value;
  if (ArrayBuffer.isView(value) && Symbol.iterator in value) return [...(value as Int8Array)];
  const type = Object.prototype.toString.call(value).slice(8, -1);
  if (type !== "Object") {
    throw new TypeError(`a value of the type ${type} cannot be stored; use objects and arrays`);
  }
  if (isPlain(value)) return value;
  return Object.fromEntries(dataKeysOf(value).map((key) => [key, memberOf(value, key)]));
}

export function unpacked<T>(text: string): T {
  return JSON.parse(text, (_key, value: unknown) => {
    const { [BYTES]: bytes, [LINK]: link } = Object(value) as Record<string, string | undefined>;
    if (bytes !== undefined) return new Uint8Array(Buffer.from(bytes, "base64"));
    return link === undefined ? value : new URL(link);
  }) as T;
}

export function digestOfInput(input: unknown): string {
  const stable = (key: string, value: unknown): unknown => (RANDOM.has(key) ? undefined : value);
  return digestOf(JSON.stringify(JSON.parse(packed(input ?? null), stable)));
}

/**
 * The function of a step of the run. An abort ends the run only by failing such a step, so a replay
 * ends at the same place. `given` is the SDK's signal for this call.
 */
export function stepFunction(
  run: Run, work: Work, given: AbortSignal | undefined,
  body: (context: StepContext) => Promise<string>,
): (context: StepContext) => Promise<string> {
  const own = ({ key, signal: step }: StepContext): Promise<string> => {
    const all = [step, given, ...Object.values(run.signals)].flatMap((each) => each ?? []);
    const signal = AbortSignal.any(all);
    signal.throwIfAborted();
    return body({ key, signal });
  };
  return Object.assign(own, { [WORK]: work });
}
