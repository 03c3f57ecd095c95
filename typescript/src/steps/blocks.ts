// The blocks of task.lock() and task.reserve(). Each begins with a wait, and ends with a choice.
//
// Invariants:
//   I1  A run that is suspended or stopped ends no block. It only reports what it has settled.
//   I2  A block that threw ends only if the handler goes on, so the next attempt resumes it.
//   I3  No new call begins in a block that an earlier run has ended. It first waits again, as
//       NAME/again-N.
//   I4  No new call builds on a call of its block that ran before another task held the lock, nor
//       begins under another key than the one that the task has locked.

import { AmountInvalid, IdDiffers, Invalid, TimedOut } from "../errors.js";
import type { NewWait } from "../generated/routes.js";
import { setImmediate } from "../host.js";
import type { Fields } from "../options.js";
import { type Guard, runIn, type Scope } from "../scope.js";
import { onAbort, Turns } from "../timing.js";
import { shellWord } from "./failures.js";
import type { StepLog } from "./step_log.js";

const CALLS_LISTED = 48; // so many names fit into a choice

/** A lock that the task holds. */
export interface HeldLock {
  readonly key: string;
  /**
   * The fencing token, which rises with each run that works under the lock. Read it in the function
   * of a step, and pass it to systems that can check it. Elsewhere, reading it throws `Invalid`.
   */
  readonly fence: number;
}

/** A reservation that all runs of the task share. */
export interface Hold {
  readonly id: string;
  /** The reserved amount, as a decimal text. */
  readonly amount: string;
  /**
   * Sets what was really spent. The rest is free again when the block ends. It also counts in a
   * stopped run, as in the `finally` clause of a step's function.
   */
  settle(spent: number | string): void;
}

abstract class Block implements Guard {
  protected readonly calls = new Set<string>();
  /** The scope of the block's own waits, which pass no guard once it is open. */
  protected scope: Scope;
  /** The opening that it has reached. */
  protected number = 0;
  /** The choice with which its first replayed call began. */
  protected oldest = Infinity;
  protected isInside = false;
  readonly #reopening = new Turns(1);

  constructor(protected readonly log: StepLog, protected readonly request: NewWait) {
    this.scope = log.scope;
  }

  async run<T>(body: () => T | PromiseLike<T>): Promise<T> {
    const { log, request, scope } = this;
    if (scope.step?.call.isInFunction) {
      throw new Invalid(`the block "${request.name}" is inside a step, which may run again ` +
        "after the block has ended", { hint: "put the block around the step" });
    }
    await this.wait(request.name);
    request.name = log.holding.nameOf(request.name);
    this.scope = log.attempt.scope;
    this.isInside = true;
    this.onAcquired();
    this.#passOpenings();
    let hasThrown = true;
    try {
      const value = await runIn({ ...scope, guards: [...(scope.guards ?? []), this] }, body);
      hasThrown = false;
      return value;
    } finally {
      this.#passOpenings(true);
      this.isInside = false;
      await this.#end(hasThrown, this.onLeft());
    }
  }

  /** I3 */
  async admit(name: string, kind: string): Promise<void> {
    const { log } = this;
    this.calls.add(name);
    if (log.recorded.has(name) || log.attempt.choices.willFail(name)) {
      const isBlock = kind === "lock" || kind === "reservation";
      if (!isBlock) this.oldest = Math.min(this.oldest, this.began(name));
      return;
    }
    await this.#reopening.run(async () => {
      this.#passOpenings();
      while (this.isInside && this.hasEnded && !this.#hasOutlivedBlock(name)) {
        await this.wait(this.nameOf(this.number + 1));
        this.number++;
        // The call may belong to a branch that the handler has left behind.
        if (!this.isInside) return this.#end(false);
        this.onAcquired();
        this.#passOpenings();
      }
      if (this.isInside && !this.hasEnded) await this.checkContinuity?.();
    });
  }

  /** The block has reached an opening, which an earlier run may have ended. */
  protected abstract onAcquired(): void;
  /** Returns what the block has spent. */
  protected abstract onLeft(): string | undefined;
  /** I4 */
  protected checkContinuity?(): Promise<void>;

  protected async wait(name: string, signal?: AbortSignal): Promise<void> {
    await this.log.wait({ ...this.request, name }, { read: () => null, scope: this.scope, signal });
  }

  protected nameOf(number = this.number): string {
    return number ? `${this.request.name}/again-${number}` : this.request.name;
  }

  protected detailsOf(number = this.number): Fields {
    return Object(this.log.recorded.get(this.nameOf(number))?.details) as Fields;
  }

  protected get hasEnded(): boolean {
    return this.log.attempt.choices.latest("released", this.nameOf()) !== undefined;
  }

  protected began(name: string): number {
    return this.log.attempt.choices.latest("began", name)?.number ?? -1;
  }

  /** Goes to the last recorded opening. A try of one that failed is replayed by admit(). */
  #passOpenings(passesFailures = false): void {
    const { log } = this;
    while (this.hasEnded && log.recorded.has(this.nameOf(this.number + 1))) {
      if (log.attempt.choices.willFail(this.nameOf(this.number + 1)) && !passesFailures) return;
      this.number++;
      this.onAcquired();
    }
  }

  /** Whether the handler ended the block while this call was open. */
  #hasOutlivedBlock(name: string): boolean {
    const wasOpen = this.began(name) >= 0 && !this.log.attempt.choices.failuresOf(name);
    return wasOpen && this.began(this.nameOf(this.number + 1)) < 0;
  }

  async #end(hasThrown: boolean, spent?: string): Promise<void> {
    const [{ log, calls }, name] = [this, this.nameOf()];
    const { choices, delivery } = log.attempt;
    if (delivery.isOver || this.hasEnded) return; // I1
    if (hasThrown && spent !== undefined) {
      const value = { ...(choices.latest("settled", name)?.value as object), spent };
      log.note("settled", name, { value }, true);
    }
    // With these, the retry of a step in another branch does not reopen this block.
    const listed = calls.size && calls.size <= CALLS_LISTED ? [...calls].sort() : undefined;
    log.note("released", name, { value: { spent, raised: hasThrown || undefined, calls: listed } });
    if (!hasThrown) await log.flush(this.scope); // I2
  }
}

export class LockBlock extends Block {
  readonly lock: HeldLock;

  constructor(
    log: StepLog, name: string, readonly lockedKey: string,
    private readonly limits: { timeout?: number; signal?: AbortSignal },
  ) {
    super(log, { name, kind: "lock", key: lockedKey });
    if (this.scope.guards?.some((x) => x instanceof LockBlock && x.#holds(lockedKey))) {
      const message = `the lock "${name}" would wait for ever: a block around it holds its key`;
      throw new Invalid(message, { hint: "lock each key once; locks are not reentrant" });
    }
    this.lock = {
      key: lockedKey,
      get fence() {
        const fence = log.scope.step?.call.isInFunction && log.attempt.locks.fence(lockedKey);
        if (fence) return fence;
        throw new Invalid(`the lock "${name}" has a fencing token only inside a step of its block`);
      },
    };
  }

  /** The function must not run beside the branch that has won a race against the lock. */
  hold<T>(body: (lock: HeldLock) => T | PromiseLike<T>): Promise<T> {
    const { log, log: { attempt: { loose } }, limits: { signal }, request: { name }, scope } = this;
    return this.run(() => (loose.enterLock(name, signal) ? log.freeze(scope) : body(this.lock)));
  }

  /** The timeout is a sleep of the task, so it outlasts the run. */
  protected override async wait(name: string): Promise<void> {
    const { log, limits: { timeout, signal }, scope } = this;
    if (timeout === undefined) return super.wait(name, signal);
    const [losers, within] = [new AbortController(), this.#timerName(log.holding.nameOf(name))];
    const forget = onAbort(signal, () => losers.abort(signal?.reason));
    const read = (): never => {
      throw new TimedOut(`the lock "${this.lockedKey}" was not free within ${timeout} ms`);
    };
    const sleep = { name: within, kind: "sleep", duration_ms: timeout } as const;
    const own = losers.signal;
    try {
      await Promise.race([super.wait(name, own), log.wait(sleep, { read, scope, signal: own })]);
    } catch (error) {
      // Each new sleep would reset the count of attempts, so the task must not be retried.
      if (error instanceof TimedOut) log.failures.set(error, { names: [within], isFinal: true });
      throw error;
    } finally {
      forget();
      losers.abort();
    }
  }

  /** A timeout that is not replayed, as after a requeue, makes way for a new wait. */
  #timerName(lock: string): string {
    const { choices } = this.log.attempt;
    let [name, number] = [`${lock}/within`, 1];
    while (choices.failuresOf(name) && !choices.nextTry(name)) name = `${lock}/within-${++number}`;
    if (number > 1 && !choices.nextTry(name) && choices.willFail(lock)) choices.strikeTry(lock);
    return name;
  }

  protected onAcquired(): void {
    if (!this.hasEnded) this.log.attempt.locks.enter(this.lockedKey, this);
  }

  /** No other run may begin a step under the lock while steps of this block go on. */
  protected onLeft(): undefined {
    const { delivery, locks } = this.log.attempt;
    const isQuiet = (): boolean => ![...delivery.open.values(), ...delivery.running]
      .some((call) => call.kind === "step" && this.calls.has(call.name));
    if (isQuiet()) locks.leave(this.lockedKey, this);
    else void delivery.changed.until(isQuiet).then(() => locks.leave(this.lockedKey, this));
  }

  protected override async checkContinuity(): Promise<void> {
    const { log, lockedKey, request: { name }, scope } = this;
    const { key: held = lockedKey, tenure } = this.detailsOf();
    let first = this.number;
    while (first && this.detailsOf(first - 1).tenure === tenure) first--;
    let cause =
      `another task has held the lock "${lockedKey}" since the earlier steps of its block`;
    if (held !== lockedKey) {
      cause = `the block now locks "${lockedKey}", but the task holds "${String(held)}"`;
    } else if (!first || this.oldest >= this.began(this.nameOf(first))) {
      return;
    }
    log.attempt.refuse(name, `lock_interrupted: ${cause}; to repeat the block and all later ` +
      `steps, requeue it with --from-step ${shellWord(name)}`);
    await log.freeze(scope);
  }

  #holds(key: string): boolean {
    return this.isInside && this.lockedKey === key;
  }
}

export class HoldBlock extends Block {
  readonly hold = { id: "", amount: "", settle: (spent: number | string) => this.#settle(spent) };
  #spent?: string;
  #forgetStop?: () => void;

  constructor(
    log: StepLog, name: string, limit: string, amount: number | string, timeout?: number,
  ) {
    const reservation = { limit, amount: decimalOf(amount), agent: log.attempt.worker.agent };
    super(log, { name, kind: "reservation", reservation, duration_ms: timeout });
  }

  protected onAcquired(): void {
    const { id, amount } = this.detailsOf();
    Object.assign(this.hold, { id, amount: String(amount) });
  }

  protected onLeft(): string | undefined {
    this.#forgetStop?.();
    const settled = this.log.attempt.choices.latest("settled", this.nameOf())?.value;
    const { spent, step = "" } = Object(settled) as { spent?: string; step?: string };
    return this.#spent ?? (this.log.recorded.has(step) ? spent : undefined);
  }

  #settle(amount: number | string): void {
    const [spent, step] = [decimalOf(amount), this.log.scope.step?.call];
    const name = this.request.name;
    const { attempt } = this.log;
    // An aborted step may end after its block, which a stopped run has not released.
    if (!this.isInside && !attempt.stopped) {
      throw new Invalid(`the block of the reservation "${name}" has ended`);
    }
    if (Number(this.#spent) > 0 && Number(this.#spent) !== Number(spent)) {
      throw new IdDiffers(`the reservation "${name}" is already settled with ${this.#spent}`);
    }
    const isNew = this.#spent !== spent;
    this.#spent = spent;
    if (attempt.stopped) return isNew ? this.#reportStopped(true) : undefined;
    // A replay skips a step's call of settle(), so its amount is stored with the step's result.
    const value = { spent, step: step?.name };
    if (step?.isInFunction) this.log.note("settled", this.nameOf(), { value }, true);
    if (!isNew) return;
    this.#forgetStop?.();
    this.#forgetStop = onAbort(attempt.signal, () => this.#reportStopped(false));
    if (step?.isInFunction) return;
    setImmediate(() => { // the block goes on, so the amount is stored in case the worker dies
      if (!this.isInside || this.hasEnded) return;
      this.log.note("settled", this.nameOf(), { value: { spent: this.#spent } }, true);
    });
  }

  #reportStopped(afterStop: boolean): void {
    const { id, limit } = this.detailsOf();
    const fields = { limit, id, spent: this.#spent, after_stop: afterStop };
    if (!this.hasEnded) this.log.attempt.spend("settle", fields).catch(() => undefined);
  }
}

/** Rounds up to six places as the node does. A number keeps 15 digits, so 0.1 + 0.2 is 0.3. */
export function decimalOf(amount: number | string): string {
  const isTiny = typeof amount === "number" && amount > 0 && amount < 1e-6;
  const text = typeof amount === "number" ? (isTiny ? 1e-6 : amount).toPrecision(15) : amount;
  const [, whole, fraction = ""] = /^(\d+)(?:\.(\d*))?$/.exec(text) ?? [];
  if (whole === undefined || Number(text) > 1e12) {
    throw new AmountInvalid(`invalid amount: ${amount}`, { hint: "use a decimal from 0 to 10^12" });
  }
  const places = fraction.padEnd(6, "0");
  const micros = BigInt(whole + places.slice(0, 6)) + (/[1-9]/.test(places.slice(6)) ? 1n : 0n);
  return String(micros).padStart(7, "0").replace(/\d{6}$/, ".$&").replace(/\.?0*$/, "");
}
