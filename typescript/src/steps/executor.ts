// Runs the functions of one run's steps, and stores their results.

import { runningSteps } from "../client/session.js";
import {
  CallChanged, Invalid, isRetryLater, isSignal, reasonOf, RETRY_LATER, StarlingError, StepFailed,
  StepsFull, TimedOut,
  ValueTooLong,
} from "../errors.js";
import { performance } from "../host.js";
import { validated } from "../options.js";
import { runIn, type Scope, type StepScope } from "../scope.js";
import { after } from "../timing.js";
import { decode, encode, Encoded } from "../values.js";
import { type Call, type Result, RunOver } from "./call.js";
import type { StepLog, Try } from "./step_log.js";

const JSON_MAX = 6 * 16 * 1024 * 1024; // a node may close the connection instead of refusing more
const LEFTOVER = 3_600_000; // as long as a node remembers the id of a write
const BACKOFF_MAX = 60_000; // the pauses double up to this, unless the first one is longer

/** What the function of a step receives. */
export interface StepContext {
  /** The idempotency key of the step, as `task.stepKey()` returns it. */
  readonly key: string;
  /** It is aborted when the step is given up or exceeds its `runLimit`, or the run is stopped. */
  readonly signal: AbortSignal;
}

export type StepFunction<T> = (context: StepContext) => T | PromiseLike<T>;

export class Executor {
  /** The results that the node has not confirmed, as JSON. */
  readonly sent = new Map<string, string>();

  constructor(private readonly log: StepLog) {}

  /** Sets the outcome of the step. */
  async execute(
    call: Call, run: StepFunction<unknown>, scope: Scope, options: Try<unknown>,
  ): Promise<void> {
    const { attempt, attempt: { delivery } } = this.log;
    const { runLimit } = options;
    // An earlier try may ignore its signal, and the two must not work at the same time.
    const isAlone = () => ![...delivery.running].some((x) => x !== call && x.name === call.name);
    delivery.running.add(call);
    if (this.log.attempt.choices.failuresOf(call.name) && !isAlone()) {
      await delivery.changed.until(() => isAlone() || !delivery.isOpen(call) || delivery.isOver);
      if (!delivery.isOpen(call) || delivery.isOver) return delivery.release(call);
    }
    const cancelLimit = runLimit && after(runLimit, () => this.#timeOut(call, runLimit));
    call.hasRun = true;
    let hasReturned = false;
    try {
      // The node may already have the result of a try that was aborted too late.
      const earlier = this.sent.get(call.name);
      const value = earlier ? decode(earlier) : await this.#run(call, run, scope);
      hasReturned = true;
      if (cancelLimit) cancelLimit();
      // A function that has seen its signal may have returned early. But the compensation of a
      // cancelled task must learn of the effect, and no run replays that result.
      if (attempt.stopped === "cancelled") this.sent.set(call.name, encode(value));
      if (call.aborted) return;
      delivery.returned(call);
      call.outcome = await this.#store(call, value, options);
    } catch (thrown) {
      if (cancelLimit) cancelLimit();
      if (call.aborted || thrown instanceof RunOver) return;
      if (call.retries) await this.#endNested(call, thrown);
      if (!hasReturned) delivery.returned(call);
      call.thrown = { value: thrown };
      call.outcome = thrown instanceof Error ? thrown : new Error(reasonOf(thrown));
      call.isUnfit = hasReturned && !isOfNode(thrown);
    } finally {
      delivery.release(call);
    }
  }

  async #run(call: Call, run: StepFunction<unknown>, outer: Scope): Promise<unknown> {
    const { attempt, attempt: { choices, epoch } } = this.log;
    const [key, failures] = [choices.keyOf(call.name), choices.failuresOf(call.name)];
    let endsAt = Infinity;
    const headers = (): string => {
      if (performance.now() > endsAt) return "";
      return `Starling-Step: ${encodeURIComponent(`${epoch};${failures};${key}`)}\r\n`;
    };
    const prepare = choices.knows(call.name) ? attempt.awaitReceipts : undefined;
    const step: StepScope = { call, key, headers, prepare, names: new Map() };
    const context = { key, get signal() { return call.controller.signal; } };
    call.isInFunction = true;
    runningSteps.add(call);
    try {
      const scope = { ...outer, source: key, offers: new Map(), step };
      const value = await runIn(scope, () => run(context));
      if (!call.aborted) endsAt = 0;
      return value;
    } finally {
      // After a failure the next try makes the same calls, so leftover code keeps its ids.
      endsAt = Math.min(endsAt, performance.now() + LEFTOVER);
      call.isInFunction = false;
      runningSteps.delete(call);
      step.prepare = undefined;
    }
  }

  async #store(call: Call, result: unknown, { returns }: Try<unknown>): Promise<Result> {
    const { name } = call;
    const text = encodeResult(name, result);
    if (returns) await validated(returns, decode(text), `the result of "${name}"`);
    const step: Result = { name, kind: "step", value: decode(text) };
    this.sent.set(name, text);
    try {
      const fields = { name, value: new Encoded(text), took_ms: call.openMs };
      await this.log.attempt.store("step", fields);
    } catch (error) {
      if (error instanceof StarlingError && error.changed === "no") this.sent.delete(name);
      throw error;
    }
    this.sent.delete(name);
    this.log.recorded.set(name, step);
    return step;
  }

  #timeOut(call: Call, runLimit: number): void {
    if (call.aborted || !call.isInFunction) return;
    const message = `the step "${call.name}" exceeded its runLimit of ${runLimit} ms`;
    const error = new TimedOut(message, { changed: "unknown" });
    const { attempt } = this.log;
    this.log.abandonNested(call, error);
    attempt.abortFunction(call, error);
    attempt.delivery.ended(call, error);
  }

  /** A failed try ends only with the calls inside it, because the next try uses their names. */
  async #endNested(step: Call, reason: unknown): Promise<void> {
    const log = this.log;
    const { delivery } = log.attempt;
    step.abort(reason);
    for (const call of log.nestedIn(step)) {
      if (call.kind !== "step") log.abandon(call, reason, false);
    }
    await delivery.changed.until(() => delivery.isOver || !log.nestedIn(step).length);
  }
}

function encodeResult(name: string, result: unknown): string {
  try {
    const text = encode(result);
    if (text.length <= JSON_MAX) return text;
    const hint = "store the data elsewhere, and return a reference to it";
    throw new ValueTooLong("it exceeds the limit of 16 MiB", { hint });
  } catch (error) {
    if (error instanceof Error) error.message = `the result of "${name}": ${error.message}`;
    throw error;
  }
}

/** Whether the node, and not the value, is why a result was not stored. */
function isOfNode(error: unknown): boolean {
  const isOfValue = error instanceof Invalid || error instanceof StepsFull;
  return error instanceof StarlingError && !isOfValue;
}

/**
 * Each try is an ordinary try of the step's name, and each pause is a sleep of the task. A later
 * run replays both, so it continues with the attempts that are left.
 */
export async function retried<T>(
  log: StepLog, name: string, attempts: number, backoff: number, once: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (let [count, left] = [1, attempts]; ; count++) {
    try {
      return await once();
    } catch (cause) {
      const failure = log.failures.get(cause);
      if (!failure?.number || failure.isUnfit || isSignal(cause)) throw cause;
      if (cause instanceof CallChanged) throw cause; // the node has stopped the task
      const isFree = isRetryLater(cause);
      if (!isFree && --left === 0) {
        const times = attempts === 1 ? "once" : `${attempts} times`;
        const message = `the step "${name}" failed ${times}: ${reasonOf(cause)}`;
        const error = new StepFailed(message, { changed: "unknown", cause });
        log.failures.set(error, { names: failure.names, isFinal: true });
        throw error;
      }
      if (!backoff && !isFree) continue;
      const duration_ms = !backoff ? RETRY_LATER :
        Math.min(backoff * 2 ** (count - 1), Math.max(backoff, BACKOFF_MAX));
      const pause = `${log.holding.nameOf(name)}/retry-${failure.number}`;
      await log.wait({ name: pause, kind: "sleep", duration_ms }, { read: () => null, signal });
    }
  }
}
