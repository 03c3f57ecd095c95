// The steps and waits of a task, as one run of its handler calls them.
//
// Invariants:
//   I1  The handler gets an outcome only in the form that a later run gets, and a result only
//       after it is recorded.
//   I2  A run uses a name once. It may reuse the name if the handler got no result under it, or if
//       the enclosing step has failed.
//   I3  A stopped run makes no choice, and none of its calls settles.

import { AsyncResource } from "node:async_hooks";
import { isDeepStrictEqual } from "node:util";
import { Holding } from "../deploys/holding.js";
import { markOf, markOfStep, type Wanted } from "../deploys/marks.js";
import {
  cut, isSignal, NeedsKey, reasonOf, StepMalformed, StepRepeated, ValueMismatch,
} from "../errors.js";
import type { Assignment, NewWait, TaskChoice } from "../generated/routes.js";
import { type Schema, validated } from "../options.js";
import { type Scope, scopes } from "../scope.js";
import { never, onAbort, pause, Turns } from "../timing.js";
import { asStored, copyOf, encode } from "../values.js";
import type { Attempt } from "./attempt.js";
import { Call, type Result, RunOver } from "./call.js";
import { type ChoiceFields, firstFitting } from "./choices.js";
import { stabilized } from "./computed.js";
import { Executor, type StepFunction } from "./executor.js";
import { type Failure, Failures, misledReport } from "./failures.js";
import { lineageOf, missingClass, replayedError, storedError } from "./stored_errors.js";

const ESCAPED_BYTES = 400;

export interface Try<T> {
  returns?: Schema<T>;
  signal?: AbortSignal;
  runLimit?: number;
  retries?: boolean;
  repeatable?: boolean;
}

export interface Waiting<T> {
  /** Makes the handler's value from the outcome. If it throws, the wait has failed. */
  read: (result: Result) => T | Promise<T>;
  signal?: AbortSignal;
  scope?: Scope;
  /** If `read` uses a validator, what it would return without. */
  unchecked?: (result: Result) => unknown;
}

export class StepLog {
  readonly recorded: Map<string, Result>;
  readonly failures = new Failures();
  readonly holding: Holding;
  readonly executor = new Executor(this);
  /** The latest saved value. */
  saved: unknown;
  readonly #used = new Set<string>();
  readonly #opened = new Set<string>(); // the names of waits
  readonly #saving = new Turns(1); // the last call must win
  #saves: unknown[]; // what the mesh may have as the saved value
  #hasEnded = false; // the handler

  constructor(readonly attempt: Attempt) {
    const { steps = [], saved } = attempt.assignment;
    this.recorded = new Map(steps.map((step) => [step.name, step]));
    this.saved = saved ?? undefined;
    this.#saves = [copyOf(saved ?? null)];
    this.holding = new Holding(this);
  }

  /** The scope of the calling code. That of another task, or of none, counts as the handler's. */
  get scope(): Scope {
    const scope = scopes.getStore();
    return scope?.attempt === this.attempt ? scope : this.attempt.scope;
  }

  /** Whether another award of the task has exactly the history that this run has made. */
  continuesAs(award: Assignment): boolean {
    const { assignment, choices, isSaving } = this.attempt;
    const { sent } = this.executor;
    const steps = new Map((award.steps ?? []).map((step) => [step.name, step]));
    const isOwn = ({ name, kind, value }: Result): boolean => this.recorded.has(name) ||
      (kind === "step" ? sent.get(name) === encode(value) : this.#opened.has(name));
    return !isSaving &&
      [...this.recorded.keys()].every((name) => steps.has(name)) &&
      [...steps.values()].every(isOwn) &&
      this.#saves.some((each) => isDeepStrictEqual(each, award.saved ?? null)) &&
      (assignment.feedback ?? []).length === (award.feedback ?? []).length &&
      choices.continueAs(award);
  }

  /** One try of a step. */
  step<T>(name: string, run: StepFunction<unknown>, options: Try<T>): Promise<T> {
    const { scope } = this;
    const { returns, signal } = options;
    const mark = markOfStep(this.attempt.worker.build, run, options);
    // The delivery starts the function, which must see the caller's other AsyncLocalStorages too.
    const caller = new AsyncResource("starling.step");
    const read = ({ value }: Result) => validated(returns, value, `the result of "${name}"`);
    return this.attempt.loose.make({ name }, async () => {
      const call = await this.#admit({ name, kind: "step", mark }, scope, signal);
      call.retries = options.retries === true;
      call.start = () =>
        void caller.runInAsyncScope(() => this.executor.execute(call, run, scope, options));
      await this.#outcomeOf(call, scope, signal);
      if (!call.hasRun && !(call.outcome instanceof Error)) this.attempt.output?.replayed(call);
      const unchecked = returns && ((result: Result) => result.value);
      return this.#take(call, name, { read, unchecked }, () => this.step(name, run, options));
    }, signal);
  }

  wait<T>(fields: NewWait, waiting: Waiting<T>): Promise<T> {
    const { read, signal, scope = this.scope } = waiting;
    const request = asStored(fields) as NewWait;
    return this.attempt.loose.make(request, async () => {
      const call = await this.#admit({ ...request, mark: markOf(request) }, scope, signal);
      const { name } = call;
      call.fields = { ...request, name };
      this.#opened.add(name);
      await this.#outcomeOf(call, scope, signal);
      // A value that has ended an earlier life of the task is passed over if it is still unfit.
      const wasUnfit = this.attempt.assignment.replay?.unfit.includes(name);
      while (wasUnfit && (await this.#isUnfit(call, read))) {
        this.recorded.delete(name);
        this.note("rejected", name);
        call.outcome = undefined;
        await this.#park(call, signal, () => this.attempt.delivery.begin(call));
      }
      return this.#take(call, fields.name, waiting, () => this.wait(fields, waiting));
    }, signal);
  }

  async save(state: unknown): Promise<void> {
    const { attempt, attempt: { delivery }, scope } = this;
    const [value, work] = [asStored(state), new Call("", "step")];
    if (!scope.step) attempt.suspension.onCall({ saved: value });
    await this.check("task.save()", scope);
    await attempt.resume();
    delivery.running.add(work);
    await this.unlessOver(scope, this.#saving.run(async () => {
      this.#saves.push(value);
      await attempt.store("save", { value });
      [this.saved, this.#saves] = [copyOf(value) ?? undefined, [value]];
      attempt.output?.forgetSaved();
    }).finally(() => {
      attempt.isSaving = false;
      delivery.release(work);
    }));
    // Otherwise the next run would start from the top, or repeat the enclosing step.
    if (!attempt.choices.hasReadSaved || scope.step?.call.isInFunction) return;
    delivery.handovers++;
    for (; attempt.handsOver() && !delivery.isOver; await pause(10)) delivery.poke();
    delivery.handovers--;
    if (attempt.stopped) await this.freeze(scope);
  }

  /** Returns when no step runs. If the handler has failed, they get `grace` milliseconds. */
  async close(grace?: number): Promise<void> {
    const { attempt, attempt: { choices, delivery } } = this;
    const left = [...delivery.open.values()].filter((call) => !call.isNested);
    const isIdle = (): boolean => !delivery.running.size;
    this.#hasEnded = true;
    if (grace !== undefined) choices.dropUnsent();
    for (const call of left) delivery.remove(call);
    if (grace) await delivery.changed.until(() => isIdle() || delivery.isOver, grace);
    attempt.end();
    for (const call of [...delivery.running]) {
      attempt.abortFunction(call, new DOMException("the handler has ended", "AbortError"));
    }
    for (const call of delivery.open.values()) attempt.freeze(call.inside);
    await delivery.changed.until(isIdle);
    if (grace === undefined) return;
    choices.dropUnsent();
    for (const call of left) { // otherwise it would look like a step that has succeeded
      const hasFailed = call.outcome instanceof Error && !(call.outcome instanceof RunOver);
      if (call.kind === "step" && hasFailed && !call.choice) {
        this.#noteFailure(call, call.outcome, []);
      }
    }
  }

  /** Makes a choice, which the next request carries. */
  note(how: TaskChoice["how"], name: string, fields?: ChoiceFields, keep?: boolean): void {
    if (this.attempt.stopped) return;
    this.attempt.choices.note(how, name, fields, keep);
    if (how !== "got") this.attempt.delivery.poke();
  }

  /** Stores the choices now. Meanwhile no outcome is delivered. */
  async flush(scope: Scope): Promise<void> {
    const { attempt } = this;
    await this.unlessOver(scope, attempt.delivery.blocked(() => attempt.store("begin", {})));
    await attempt.resume();
  }

  /** I3 */
  freeze(scope: Scope): Promise<never> {
    this.attempt.freeze(scope.step?.call);
    return never();
  }

  unlessOver<T>(scope: Scope, request: Promise<T>): Promise<T> {
    return request.catch((error: unknown) => {
      if (error instanceof RunOver) return this.freeze(scope);
      throw error;
    });
  }

  /** Throws if the code cannot make a durable call, and never settles in a stopped run. */
  check(what: string, scope: Scope): Promise<never> | undefined {
    const { assignment: { id, key }, delivery, stopped } = this.attempt;
    const step = scope.step?.call;
    if (stopped) return this.freeze(scope);
    if (step?.aborted) throw step.aborted.reason;
    if (this.#hasEnded && (delivery.isOver || !step?.isInFunction)) {
      // A branch that the handler has left behind has nobody to catch an error.
      this.attempt.warn(`${what} is not made, because the handler has ended; await each call`);
      return this.freeze(scope);
    }
    if (!key) {
      const message = `${what} is refused: task ${id} was offered without a quorum or a key`;
      const error = new NeedsKey(message, { hint: "offer the task with an id" });
      this.failures.set(error, { names: [], isFinal: true });
      throw error;
    }
    return undefined;
  }

  /** Gives the call up. Without `isChoice`, a later try of the enclosing step makes it again. */
  abandon(call: Call, reason: unknown, isChoice = true): void {
    const { attempt, attempt: { choices, delivery } } = this;
    if (delivery.isOver || !delivery.isOpen(call)) return;
    this.abandonNested(call, reason);
    delivery.remove(call);
    attempt.abortFunction(call, reason);
    this.#used.delete(call.name);
    if (call.kind === "step") this.failures.set(reason, this.#failureOf(call, reason));
    const age = { open_ms: call.openMs, value: { run_ms: Math.round(attempt.age) } };
    if (call.choice) {
      if (call.choice.how === "gave_up") choices.passTry(call.name);
    } else if (call.kind === "step") {
      this.note("gave_up", call.name, age);
    } else if (isChoice) {
      this.recorded.delete(call.name); // the node frees an event
      this.note("gave_up", call.name, { ...age, kind: call.kind });
    }
    delivery.poke();
    void attempt.resume().then(
      () => attempt.stopped ? attempt.freeze(call.inside) : call.reject?.(reason),
    );
  }

  abandonNested(step: Call, reason: unknown): void {
    for (const call of this.nestedIn(step)) this.abandon(call, reason);
  }

  nestedIn(step: Call): Call[] {
    return [...this.attempt.delivery.open.values()].filter((call) => call.inside === step);
  }

  async #admit(wanted: Wanted, scope: Scope, signal?: AbortSignal): Promise<Call> {
    const { choices, delivery } = this.attempt;
    const what = `the ${wanted.kind === "step" ? "step" : "wait"} "${wanted.name}"`;
    checkName(wanted.name);
    if (!scope.step) this.attempt.suspension.onCall(wanted.name);
    await this.check(what, scope);
    signal?.throwIfAborted();
    const name = await this.holding.follow(wanted, scope);
    const [{ kind, mark }, step] = [wanted, scope.step?.call];
    if (choices.awaitsStrikes(name)) await this.flush(scope);
    if (choices.failuresOf(name)) this.#checkNextTry(name);
    if (step) choices.nest(name, step.name);
    else if (scope.guards && !this.#used.has(name)) await passGuards(scope, { name, kind });
    if (delivery.isOver) await this.freeze(scope);
    const earlier = this.recorded.get(name)?.kind ?? kind;
    let problem = this.#isTaken(name, step) ? "this run has already used the name" : "";
    if (!problem && earlier !== kind && !choices.willFail(name)) {
      problem = `an earlier run recorded the kind ${earlier}, not ${kind}, under the name`;
    }
    if (problem) {
      await this.holding.stopIfShared(wanted, scope);
      const hint = "give each step and wait its own name, such as `turn-${n}`";
      throw new StepRepeated(`${problem} "${name}"`, { hint });
    }
    this.#used.add(name);
    choices.hasReplayed ||= choices.earlier.has(name);
    return Object.assign(new Call(name, kind, step), { mark });
  }

  /** A handler that tries a step again, where it once went on to a fallback, would do both. */
  #checkNextTry(name: string): void {
    const { attempt, attempt: { choices, delivery } } = this;
    const fallback = choices.nextTry(name) ? undefined : choices.missedFallback(name);
    // While another branch has open calls, the missing one may still be made.
    if (fallback && [...delivery.open.values()].every((call) => call.isInFunction)) {
      attempt.stop("lost", misledReport(name, fallback, "called that step again"));
    }
  }

  /** A replay does not enter a recorded step, but the names of its calls are still used. */
  #isTaken(name: string, step?: Call): boolean {
    if (this.#used.has(name)) return true;
    const owner = this.attempt.choices.latest("began", name)?.inside;
    if (!owner || !this.#used.has(owner) || !this.recorded.has(owner)) return false;
    return step ? step.name !== owner : !this.holding.owesCalls;
  }

  /** Returns when the call is delivered. */
  #outcomeOf(call: Call, scope: Scope, signal?: AbortSignal): Promise<void> {
    const { choices, delivery } = this.attempt;
    const [result, choice] = [this.recorded.get(call.name), choices.nextTry(call.name)];
    this.attempt.order.onCall(call, choice);
    delivery.open.set(call.name, call);
    return this.#park(call, signal, () => {
      if (choice?.how === "gave_up") return this.#keepPending(call, choice, scope);
      const { errors } = this.attempt.worker;
      call.outcome = choice?.how === "failed" ? replayedError(choice.value, errors) : result;
      if (choice && call.outcome) { // a requeue may have removed the result
        call.choice = choice;
        call.isUnfit = choice.how === "failed" && "unfit" in Object(choice.value);
        return delivery.replay(call, choices.indexOfOutcome(call.name));
      }
      // Only the node knows whether the result of a wait belongs to an earlier try.
      if (result && (call.kind === "step" || !choices.wasTried(call.name))) {
        return delivery.ended(call, result);
      }
      call.outcome = undefined;
      this.recorded.delete(call.name);
      delivery.begin(call);
    });
  }

  async #park(call: Call, signal: AbortSignal | undefined, open: () => void): Promise<void> {
    const delivered = new Promise<void>((resolve, reject) => {
      call.deliver = resolve;
      call.reject = reject;
    });
    if (this.attempt.delivery.isOver) this.attempt.freeze(call.inside);
    else open();
    if (!signal) return delivered;
    return delivered.finally(onAbort(signal, () => {
      this.attempt.suspension.onAbort();
      this.abandon(call, signal.reason);
    }));
  }

  #keepPending(call: Call, choice: TaskChoice, scope: Scope): void {
    const { choices, delivery } = this.attempt;
    // A timeout may also span earlier calls, which replay at once. The run's age bounds it.
    const ms = (choice.value as { run_ms?: number } | undefined)?.run_ms ?? choice.open_ms ?? 0;
    call.choice = choice;
    delivery.keepPending(call, ms, () => {
      const result = call.kind === "step" && this.recorded.get(call.name);
      choices.strikeTry(call.name);
      call.choice = undefined;
      if (result) return delivery.ended(call, result);
      passGuards(scope, call).then(
        () => delivery.begin(call), (x: Error) => delivery.ended(call, x),
      );
    });
  }

  async #isUnfit({ outcome, choice }: Call, read: (result: Result) => unknown): Promise<boolean> {
    if (!outcome || outcome instanceof Error || choice) return false;
    const reading = this.attempt.delivery.blocked(async () => await read(outcome));
    return (await reading.catch((error: unknown) => error)) instanceof ValueMismatch;
  }

  /** Gives the handler the outcome of its call `given`, unless a deploy makes that run `anew`. */
  async #take<T>(
    call: Call, given: string, { read, unchecked }: Waiting<T>, anew: () => Promise<T>,
  ): Promise<T> {
    const { name, outcome = new Error("a call was delivered without an outcome") } = call;
    const { choices, delivery } = this.attempt;
    const { scope } = this;
    const isDropped = async (why: string): Promise<boolean> =>
      name !== await this.holding.differs({ name: given, kind: call.kind }, `type: ${why}`, scope);
    delivery.remove(call);
    if (call.choice) choices.passTry(name);
    if (outcome instanceof Error) {
      this.#used.delete(name);
      // Without the class, the handler would take another branch than the recorded one.
      const missing = missingClass(call.choice?.value, this.attempt.worker.errors);
      if (missing && await isDropped(`its error needs errors: { ${missing} }`)) return anew();
      return this.#fail(call, outcome, scope);
    }
    this.recorded.set(name, outcome);
    // The handler may change the value, and another try of the enclosing step gets it again.
    const own = call.inside ? { ...outcome, value: copyOf(outcome.value) } : outcome;
    let value: T;
    try {
      value = await delivery.blocked(async () => read(own));
    } catch (error) {
      const wasUsed = call.kind === "step" ? !call.hasRun : call.choice?.how === "got";
      if (wasUsed && error instanceof ValueMismatch && await isDropped(error.message)) {
        return anew();
      }
      call.isUnfit = call.kind === "step";
      if (!call.isUnfit && !call.choice) this.#used.delete(name);
      return this.#fail(call, error, scope);
    }
    const concurrent = delivery.open.size > call.depth || undefined;
    if (!call.choice) this.note("got", name, { concurrent });
    return unchecked ? stabilized(this, name, await unchecked(own), value, () => read(own)) : value;
  }

  /** Throws the copy of the error. */
  async #fail(call: Call, error: unknown, scope: Scope): Promise<never> {
    const { attempt, attempt: { choices } } = this;
    const cause = call.thrown ? call.thrown.value : error;
    const misled = call.choice ? undefined : this.failures.misled(cause, choices);
    if (misled) attempt.stop("lost", misled);
    if (attempt.stopped) await this.freeze(scope);
    attempt.delivery.mayBeFailing = true;
    const failure = this.#failureOf(call, cause);
    const copy = call.choice ? error : this.#noteFailure(call, cause, failure.names.slice(0, -1));
    if (attempt.stopped) await this.freeze(scope);
    failure.number = call.choice?.failures ?? choices.failuresOf(call.name);
    this.failures.set(copy, failure);
    throw copy;
  }

  /** Frees the names of the calls inside a step that has failed. */
  #failureOf(call: Call, error: unknown): Failure {
    const { choices, delivery } = this.attempt;
    if (!call.choice) this.holding.noteFailure(call.name);
    const nested = call.choice ? new Set<string>() : choices.rewind(call.name);
    for (const name of nested) if (!delivery.open.has(name)) this.#used.delete(name);
    const inner = this.failures.behind(error).filter((x) => nested.has(x.names.at(-1) ?? ""));
    const names = [...inner.flatMap((each) => each.names), call.name];
    return { names, isUnfit: call.isUnfit, isFinal: call.isUnfit || inner.some((x) => x.isFinal) };
  }

  /** Returns the copy that later runs get. */
  #noteFailure(call: Call, error: unknown, escaped: string[]): Error {
    const { errors, build } = this.attempt.worker;
    const value = storedError(error, errors);
    const copy = replayedError(value, errors);
    const [lost] = Object.entries(errors)
      .find(([, Kind]) => error instanceof Kind && !(copy instanceof Kind)) ?? [];
    if (lost) { // the class has its own `instanceof`, as ZodError does
      this.attempt.refuse(call.name, `a copy of the error of "${call.name}" is no ${lost}; ` +
        `catch it in the step, and return a value: ${reasonOf(error)}`);
    }
    if (error instanceof Error) copy.stack = error.stack;
    if (escaped.length) value.escaped = firstFitting(escaped, ESCAPED_BYTES);
    if (call.isUnfit) value.unfit = true;
    const retries = (call.retries && !call.isUnfit && !isSignal(error)) || undefined;
    this.note("failed", call.name, { open_ms: call.openMs, value, retries });
    const unlisted = lineageOf(error).filter((name) => !lineageOf(copy).includes(name));
    for (const name of unlisted.filter((each) => build.testedClasses.delete(each))) {
      this.attempt.warn(`the error of "${call.name}" is no instance of ${name} for the handler, ` +
        `which gets a copy; add errors: { ${name} } to the options of the skill`);
    }
    return copy;
  }
}

async function passGuards(scope: Scope, { name, kind }: Omit<Wanted, "mark">): Promise<void> {
  for (const guard of scope.step ? [] : (scope.guards ?? [])) await guard.admit(name, kind);
}

export function checkName(name: unknown, most = 256): void {
  if (typeof name !== "string") throw new TypeError("the name of a step or wait must be a string");
  const size = Buffer.byteLength(name);
  if (size > 0 && size <= most) return;
  const message = `invalid step name "${cut(name, 60)}": ${size} bytes, expected 1 to ${most}`;
  throw new StepMalformed(message, { hint: "use a short name, such as turn-3" });
}
