// The task that a skill's handler receives, with its steps, waits and subtasks.

import { randomUUID } from "node:crypto";

import {
  answerOf, type HumanAnswer, motionOf, type QuestionOptions, type VoteOptions,
} from "./client/decisions.js";
import { type Event, eventOf } from "./client/events.js";
import {
  type OfferOptions, resultOf, type Skill, termsOf, type WithoutPayload,
} from "./client/offers.js";
import { Invalid } from "./errors.js";
import type * as api from "./generated/routes.js";
import {
  type Abortable, checkFunction, checkOptions, type Duration, fieldsOf, limitOf, milliseconds,
  type Returns, validated,
} from "./options.js";
import { countIn, traceOf } from "./scope.js";
import { decimalOf, type HeldLock, type Hold, HoldBlock, LockBlock } from "./steps/blocks.js";
import type { Result } from "./steps/call.js";
import { retried, type StepFunction } from "./steps/executor.js";
import { RunOutput } from "./steps/output.js";
import { checkName, type StepLog } from "./steps/step_log.js";
import type { Stored } from "./stored.js";
import { digestOf, encode, wellFormed } from "./values.js";

const SKILL_IN_NAME = 48; // characters of a skill in the automatic name of a subtask
const TOOLS = "starling/tools";

export interface StepOptions<T> extends Returns<T>, Abortable {
  /** How often the step is tried, in all runs together, before it throws `StepFailed`. */
  attempts?: number;
  /** The pause before the second try, by default a second. The pauses double up to a minute. */
  backoff?: Duration;
  /** After this time, a try fails with `TimedOut`, and its function's signal is aborted. */
  runLimit?: Duration;
  /**
   * The step may run again, as a model request may. Another agent can start a task afresh while it
   * has only such steps. The default is that of the skill.
   */
  repeatable?: boolean;
}

export interface WaitEventOptions<T> extends Returns<T>, Abortable {
  /** Only events with this subject. */
  subject?: string;
  /** How long to wait. The default is no limit. */
  timeout?: Duration;
  /** Ignores earlier events. The first run that makes the call fixes the value. */
  since?: Date;
}

export interface SubtaskOptions<T> extends OfferOptions, Returns<T>, Abortable {
  /**
   * The name of the wait. The default is made of the skill, a hash of the payload, and the count of
   * equal calls. Pass a name if the payload, or the order of equal calls, can differ between runs.
   */
  name?: string;
}

export interface LockOptions extends Abortable {
  /** How long to wait for the lock, at least a second. The default is no limit. */
  timeout?: Duration;
}

/** One request to a model, with the tokens that the provider reports. */
export interface Usage {
  inputTokens?: number;
  outputTokens?: number;
  /** The part of the input that came from the provider's cache. */
  cachedTokens?: number;
  took?: Duration;
}

export interface ReserveOptions {
  /** How long to wait for the amount. The default is no limit. With 0, the task does not queue. */
  timeout?: Duration;
}

type Body<Held, T> = (held: Held) => T | PromiseLike<T>;

/**
 * A task that this agent is running.
 *
 * Every run starts the handler from the top. The steps, waits and subtasks that an earlier run has
 * recorded return their results at once. They are found by name, so they may run concurrently, and
 * their outcomes arrive in the same order in every run.
 *
 * A handler that only waits gives up its slot, and is suspended after the skill's `suspendAfter`.
 * The calls of a suspended or stopped run never settle, so no `catch` or `finally` sees that.
 * Aborting the `signal` of a call gives it up, as the loser of a `Promise.race` needs.
 */
export class Task {
  /** The id that the mesh has given it. */
  readonly id: string;
  /** The `id` of its offer. */
  readonly key: string;
  readonly skill: string;
  /** Who offered it. */
  readonly agent: string;
  /** 1 for the first. Suspensions do not count. */
  readonly attempt: number;
  /** The results of the tasks in the offer's `after`, by their ids. */
  readonly inputs: Readonly<Record<string, unknown>>;
  /** The reasons for which the offer's `check` has rejected results, oldest first. */
  readonly feedback: readonly string[];
  /** The bid with which this worker has won. */
  readonly bid: api.Bid | undefined;
  readonly #log: StepLog;
  readonly #names = new Map<string, number>(); // the uses of each automatic name
  readonly #beforeSave: Set<string>; // the automatic names from before the last save
  #binding?: Promise<unknown>;

  /** @internal */
  constructor(log: StepLog) {
    const { assignment } = log.attempt;
    this.#log = log;
    this.id = assignment.id;
    this.key = assignment.key;
    this.skill = assignment.skill;
    this.agent = assignment.agent;
    this.attempt = assignment.attempt;
    this.inputs = assignment.inputs ?? {};
    this.feedback = assignment.feedback ?? [];
    this.bid = assignment.bid ?? undefined;
    const early = assignment.replay?.path.filter((call) => call.before_save) ?? [];
    this.#beforeSave = new Set(early.map((call) => call.name.replace(/-\d+$/, "")));
  }

  /** It is aborted when the run is suspended, cancelled, replaced or over its run limit. */
  get signal(): AbortSignal {
    return this.#log.attempt.signal;
  }

  /** The latest value of `save()`, from this run or an earlier one. */
  get saved(): unknown {
    const { attempt: { choices }, holding } = this.#log;
    if (!choices.hasReadSaved) holding.noteSavedRead();
    choices.hasReadSaved = true;
    return this.#log.saved;
  }

  /**
   * Runs a function and records its result, or returns the result of an earlier run.
   *
   * The function runs again if the worker dies before the result is recorded, so give outside
   * systems the step's key as an idempotency key. Every run gets the result as it is stored: a
   * `Date` becomes a string, and `undefined` becomes null. Every run also gets a copy of what the
   * function throws (see the skill's `errors`), and that leaves the name free for another try.
   *
   * @param name 1 to 256 bytes, which no other step or wait of the task has.
   */
  step<T>(
    name: string, run: StepFunction<unknown>, options: StepOptions<T> & Required<Returns<T>>,
  ): Promise<T>;
  step<T>(name: string, run: StepFunction<T>, options?: StepOptions<T>): Promise<Stored<T>>;
  step(name: string, run: StepFunction<unknown>, options: StepOptions<unknown> = {}) {
    return this.#log.attempt.loose.hand(() => this.#step(name, run, options));
  }

  async #step(name: string, run: StepFunction<unknown>, options: StepOptions<unknown>) {
    const known = ["returns", "attempts", "backoff", "runLimit", "repeatable", "signal"];
    checkOptions("task.step", options, known);
    checkFunction(`the step "${name}"`, run);
    name = wellFormed(name);
    const { attempts, returns, repeatable, signal } = options;
    if (repeatable !== undefined && typeof repeatable !== "boolean") {
      throw new Invalid("the option repeatable is true or false", { field: "repeatable" });
    }
    const [runLimit, retries] = [limitOf("runLimit", options.runLimit), attempts !== undefined];
    const each = { returns, signal, runLimit, retries, repeatable };
    const once = () => this.#log.step(name, run, each);
    if (attempts === undefined && options.backoff === undefined) return once();
    if (attempts === undefined || !Number.isInteger(attempts) || attempts < 1) {
      const message = `the step "${name}" needs a whole number of attempts, and got ${attempts}`;
      throw new Invalid(message, { field: "attempts" });
    }
    checkName(name, 240); // the names of its pauses are longer
    const backoff = milliseconds("backoff", options.backoff ?? 1000);
    return retried(this.#log, name, attempts, backoff, once, signal);
  }

  /** The idempotency key of a step. Only a deliberate restart of the step changes it. */
  stepKey(name: string): string {
    const { attempt, holding } = this.#log;
    name = wellFormed(name);
    holding.keysRead.add(name);
    return attempt.choices.keyOf(holding.nameOf(name));
  }

  /** Waits for up to 366 days. The first run that makes the call fixes the time to wake up. */
  sleep(name: string, duration: Duration, options: Abortable = {}): Promise<void> {
    return this.#wait(options, () => undefined, () => {
      checkOptions("task.sleep", options, ["signal"]);
      return { name, kind: "sleep", duration_ms: milliseconds("duration", duration) };
    });
  }

  /**
   * Returns the oldest stored event of these types that the task has not taken yet, or waits for
   * one. It returns undefined after the `timeout`.
   */
  waitEvent<T = unknown>(
    name: string, type: string | readonly string[], options: WaitEventOptions<T> = {},
  ): Promise<Event<T> | undefined> {
    const read = async ({ details, value }: Result, { returns }: Returns<T>) => {
      if (!details) return undefined;
      const { attributes, published_ms, ...own } =
        details as { attributes?: object; published_ms: number };
      const event = eventOf({ time: new Date(published_ms).toISOString(), ...attributes, ...own });
      const data = await validated(returns, value, `the data of event ${event.id}`, "yes");
      return { ...event, data };
    };
    return this.#wait(options, read, () => {
      checkOptions("task.waitEvent", options, ["subject", "timeout", "since", "returns", "signal"]);
      const { subject, timeout, since } = options;
      if (subject === "") throw new Invalid(`the wait "${name}" has an empty subject`);
      const times = { duration_ms: milliseconds("timeout", timeout), since_ms: since?.toJSON() };
      return { name, kind: "event", types: [type].flat(), subject, ...times };
    });
  }

  /**
   * Puts a question into the human inbox, once for all runs, and waits until it has ended. Without
   * options, any value is an answer. The question is withdrawn when the task ends.
   */
  askHuman<const T = unknown>(
    name: string, question: string, options: readonly (T & string)[] = [],
    more: QuestionOptions<T> = {},
  ): Promise<HumanAnswer<T>> {
    const read = ({ details, value }: Result, how: Returns<T>) =>
      answerOf({ ...(details as object), answer: value }, how);
    return this.#wait(more, read, () => {
      const sent = ["default", "within", "to", "details"];
      const fields = fieldsOf("task.askHuman", more, sent, ["returns", "signal"]);
      const { agent } = this.#signature();
      return { name, kind: "human", question: { ...fields, question, options, agent } };
    });
  }

  /** Holds a vote, once for all runs. The winning option is in `decided`, or that is null. */
  decide(
    name: string, question: string, options: readonly string[], more: VoteOptions,
  ): Promise<api.Decision> {
    return this.#wait(more, ({ value }) => value as api.Decision, () => {
      const vote = { ...motionOf("task.decide", question, options, more), ...this.#signature() };
      return { name, kind: "vote", vote };
    });
  }

  /**
   * Offers a subtask, once for all runs, and returns its result. The subtask is cancelled when the
   * call is aborted or this task ends. In a handler that has read `saved`, a call that equals one
   * from before the last save needs a `name`.
   *
   * @throws DeadLettered if the subtask fails permanently, and TaskCancelled if it is cancelled.
   */
  offer<T = unknown>(
    skill: WithoutPayload<T>, payload?: undefined, options?: SubtaskOptions<T>,
  ): Promise<T>;
  offer<T = unknown, Payload = unknown>(
    skill: string | Skill<Payload, T>, payload: NoInfer<Payload>, options?: SubtaskOptions<T>,
  ): Promise<T>;
  offer<T>(skill: string | Skill<never>, payload?: unknown, options: SubtaskOptions<T> = {}) {
    const read = ({ details, value }: Result, how: Returns<T>) => {
      const name = typeof skill === "string" ? skill : skill.name;
      return resultOf({ ...(details as api.Task), skill: name, result: value }, how);
    };
    return this.#wait(options, read, () => {
      const terms = termsOf("task.offer", skill, payload, options, ["name", "returns"]);
      const { name = this.automaticName(terms.skill, terms.payload) } = options;
      return { name, kind: "subtask", task: { ...terms, ...this.#signature() } };
    });
  }

  /**
   * Holds a lock while a function runs. The task keeps the lock while it is suspended, and when an
   * attempt fails inside the function. Other tasks wait in the order of their requests.
   *
   * `timeout` and `signal` end only the wait for the lock. A lock that loses a `Promise.race`, and
   * whose signal is not aborted, dead-letters the task.
   *
   * @param key What to lock, in 1 to 200 bytes.
   * @throws TimedOut after the `timeout`. Later runs get the same error.
   */
  lock<T>(
    name: string, key: string, body: Body<HeldLock, T>, options: LockOptions = {},
  ): Promise<T> {
    return this.#log.attempt.loose.hand(() => this.#lock(name, key, body, options));
  }

  async #lock<T>(name: string, key: string, body: Body<HeldLock, T>, options: LockOptions) {
    checkFunction("task.lock()", body);
    checkOptions("task.lock", options, ["timeout", "signal"]);
    const timeout = milliseconds("timeout", options.timeout);
    if (timeout !== undefined && timeout < 1000) { // even a free lock takes a round trip
      const hint = "wait for a lock for at least 1 second";
      throw new Invalid(`invalid timeout: ${options.timeout}`, { hint, field: "timeout" });
    }
    const waiting = { timeout, signal: options.signal };
    return new LockBlock(this.#log, wellFormed(name), wellFormed(key), waiting).hold(body);
  }

  /**
   * Reserves an amount of a limit, once for all runs, while a function runs. While others only hold
   * the amount, the task waits its turn. Unless the function calls `hold.settle()`, the whole
   * amount counts as spent.
   *
   * @throws LimitReached if the amount is spent, the time has passed, or the holds in the way
   *   cannot end while this task waits.
   */
  reserve<T>(
    name: string, limit: string, amount: number | string, body: Body<Hold, T>,
    options: ReserveOptions = {},
  ): Promise<T> {
    return this.#log.attempt.loose.hand(async () => {
      checkFunction("task.reserve()", body);
      checkOptions("task.reserve", options, ["timeout"]);
      const timeout = milliseconds("timeout", options.timeout);
      const block = new HoldBlock(this.#log, wellFormed(name), limit, amount, timeout);
      return block.run(() => body(block.hold));
    });
  }

  /**
   * Call this in a step, before work whose cost is only known afterwards.
   *
   * @throws LimitReached if the whole limit is spent.
   */
  async checkLimit(limit: string): Promise<void> {
    this.#requireStep("task.checkLimit()");
    await this.#log.attempt.spend("charge", { limit });
  }

  /**
   * Adds what a step has spent to a limit, even beyond it. Each call counts once, also if the step
   * then fails or the run was stopped.
   */
  async charge(limit: string, amount: number | string): Promise<void> {
    this.#requireStep("task.charge()");
    const fields = { limit, amount: decimalOf(amount), id: randomUUID() };
    if (Number(fields.amount)) await this.#log.attempt.spend("charge", fields);
  }

  /**
   * Adds one request to a model to the task's cost. Call this in the step that made it. It counts
   * even if the step then fails, or the run is discarded.
   */
  async reportUsage(model: string, usage: Usage): Promise<void> {
    this.#requireStep("task.reportUsage()");
    checkOptions("task.reportUsage()", usage,
      ["inputTokens", "outputTokens", "cachedTokens", "took"]);
    await this.#log.attempt.spend("usage", {
      model, id: randomUUID(), took_ms: milliseconds("took", usage.took ?? 0),
      input_tokens: usage.inputTokens, output_tokens: usage.outputTokens,
      cached_tokens: usage.cachedTokens,
    });
  }

  #requireStep(method: string): void {
    if (this.#log.scope.step?.call.isInFunction) return;
    const hint = "call it in the function of the step that spends the amount";
    throw new Invalid(`${method} is outside a step, so each run would repeat it`, { hint });
  }

  /**
   * Adds a chunk of up to 64 KiB to the output, which `mesh.output()` reads. It does not wait for a
   * disk. The chunks of a step are stored with its result, and are void if it fails.
   */
  async emit(data: unknown): Promise<void> {
    const { attempt, scope } = this.#log;
    if (attempt.suspension.dropsChunk()) return;
    const stopped = this.#log.check("task.emit()", scope);
    if (stopped) await stopped;
    let step = scope.step?.call;
    while (step?.outcome && !(step.outcome instanceof Error)) step = step.inside; // it has ended
    await (attempt.output ??= new RunOutput(attempt)).add(data, step);
  }

  /** Replaces `saved`, and returns when a quorum has stored the value. */
  save(state: unknown): Promise<void> {
    for (const stem of this.#names.keys()) this.#beforeSave.add(stem);
    return this.#log.save(state);
  }

  /** Shows people a note. Returns false if this attempt's result is no longer needed. */
  async progress(note: string): Promise<boolean> {
    const { path, epoch, worker: { transport } } = this.#log.attempt;
    const report =
      transport.call<api.Report>("POST", `${path}/progress`, { note, epoch }, { safe: true });
    return (await report).counts;
  }

  /** `request` checks the call's arguments, and its errors reject the promise. */
  #wait<T, R>(
    options: Returns<R> & Abortable, read: (result: Result, how: Returns<R>) => T | Promise<T>,
    request: () => api.NewWait,
  ): Promise<T> {
    return this.#log.attempt.loose.hand(async () => this.#log.wait(request(), {
      read: (result) => read(result, options),
      unchecked: options.returns && ((result) => read(result, {})),
      signal: options.signal,
    }));
  }

  #signature(): { agent: string; trace?: string } {
    return { agent: this.#log.attempt.worker.agent, trace: traceOf(this.#log.scope) };
  }

  /**
   * Records that a tool may have begun, because an interrupted step leaves no record. A fresh start
   * would ask the model again, and the calls of its new answer would have other keys.
   *
   * @internal
   */
  async beforeTool(): Promise<void> {
    const { attempt, executor: { sent }, recorded } = this.#log;
    if (recorded.has(TOOLS)) return;
    sent.set(TOOLS, "null");
    await (this.#binding ??= attempt.store("step", { name: TOOLS, value: null, took_ms: 0 })
      .finally(() => (this.#binding = undefined)));
    sent.delete(TOOLS);
    recorded.set(TOOLS, { name: TOOLS, kind: "step", value: null });
  }

  /**
   * Stored tasks depend on the form of the name, which is that of the Python client.
   *
   * @internal
   */
  automaticName(skill: string, payload: unknown, what = `task.offer("${skill}")`): string {
    const { attempt, failures, scope: { step } } = this.#log;
    const digest = digestOf(encode(step ? [skill, payload, step.call.name] : [skill, payload]));
    const stem = `${Array.from(skill).slice(0, SKILL_IN_NAME).join("")}-${digest}`;
    if (attempt.choices.hasReadSaved && !step && this.#beforeSave.has(stem)) {
      // A run that resumes from the save could not tell whether this call is the earlier one.
      const message = `${what} equals a call from before the last save, so it needs a name`;
      const error = new Invalid(message, { hint: "pass { name: `page-${n}` }", field: "name" });
      failures.set(error, { names: [], isFinal: true });
      throw error;
    }
    return `${stem}-${countIn(step?.names ?? this.#names, stem)}`;
  }
}
