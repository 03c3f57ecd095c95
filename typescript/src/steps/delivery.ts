// The order in which the calls of one run begin, and in which the handler gets their outcomes.
//
//     fresh ──> running (a step) | listening (a wait) ──> ended ──> delivered
//       ^── dormant: an earlier run gave the call up, and this one has not aborted it yet
//
// A handler has *settled* when the event loop has run all its promise callbacks. Each time, the
// delivery does the first of these that applies: it begins the fresh calls, delivers the call with
// the earliest recorded choice, delivers the outcome that happened first, or lets the run rest.
//
// Invariants:
//   I1  The handler settles between any two deliveries, and before a call begins.
//   I2  Nothing is delivered while calls begin, because one of them may have ended earlier.
//   I3  A step's function starts only with a slot, and after all urgent choices are stored.
//   I4  The delivery waits for a call that the handler has not made only as order.ts says.

import { runningSteps } from "../client/session.js";
import { setImmediate, wallClock } from "../host.js";
import { after, Condition, pause } from "../timing.js";
import type { Attempt } from "./attempt.js";
import type { Call, Result } from "./call.js";
import type { Choices } from "./choices.js";

const PATIENCE = 10_000; // by which a given-up call may outlast the run that gave it up
const LOOK = 100;
const UNWINDING = 1000; // for a handler to fail, before its aborts are sent

type Queue = { order: number; call: Call }[];

export class Delivery {
  /** The calls whose outcome the handler has neither got nor given up. */
  readonly open = new Map<string, Call>();
  readonly fresh = new Set<Call>();
  readonly listening = new Map<string, Call>();
  readonly dormant = new Set<Call>();
  /** The steps and saves that need the slot. */
  readonly running = new Set<Call>();
  /** For the end of a call, of a step's function, or of the run. */
  readonly changed = new Condition();
  /** The branches of the handler that wait to be handed over. */
  handovers = 0;
  isOver = false;
  /** The last outcome was a failure. */
  mayBeFailing = false;
  /** While a call is held, the index of the last choice that may be replayed before it. */
  lastReplayable = (): number => Infinity;
  readonly #replays: Queue = [];
  readonly #outcomes: Queue = [];
  #blocks = 0;
  #isSettling = false;
  #isFlushing = false;
  #isPrompted = true; // the handler has started or got an outcome since it last settled

  constructor(private readonly attempt: Attempt, private readonly choices: Choices) {}

  /** Whether calls begin, or an outcome can be delivered. */
  get isActive(): boolean {
    return this.isBlocked || this.fresh.size > 0 || this.#deliverable() !== undefined;
  }

  get isBlocked(): boolean {
    return this.#blocks > 0;
  }

  isOpen(call: Call): boolean {
    return this.open.get(call.name) === call;
  }

  /** Delivers a recorded outcome. `index` is that of its choice. */
  replay(call: Call, index: number): void {
    insert(this.#replays, index, call);
    this.poke();
  }

  /** Calls `revive` if changed code does not abort a given-up call again. */
  keepPending(call: Call, ms: number, revive: () => void): void {
    this.dormant.add(call);
    call.cancelTimer = after(ms + PATIENCE, () => {
      this.dormant.delete(call);
      revive();
    });
    this.poke();
  }

  begin(call: Call): void {
    if (!this.isOpen(call)) return;
    this.listening.delete(call.name);
    this.fresh.add(call);
    this.poke();
  }

  /** The node has accepted the call. */
  begun(call: Call): void {
    if (!this.isOpen(call) || this.isOver) return;
    if (call.kind !== "step") this.listening.set(call.name, call);
    else if (this.#mayStart(call)) call.start?.();
    else this.fresh.add(call);
  }

  /** The function of a step has ended. Later outcomes wait until its result is stored. */
  returned(call: Call): void {
    insert(this.#outcomes, wallClock(), call);
  }

  ended(call: Call, outcome: Result | Error): void {
    if (!this.isOpen(call)) return;
    this.listening.delete(call.name);
    call.outcome = outcome;
    const at = outcome instanceof Error ? 0 : (outcome.at_ms ?? 0);
    insert(this.#outcomes, at || wallClock(), call);
    this.poke();
  }

  /** Returns whether the call was open. */
  remove(call: Call): boolean {
    if (!this.isOpen(call)) return false;
    this.open.delete(call.name);
    this.listening.delete(call.name);
    this.fresh.delete(call);
    this.dormant.delete(call);
    call.cancelTimer?.();
    this.changed.notify();
    if (this.open.size) this.poke();
    return true;
  }

  /** The step or save no longer needs the slot. */
  release(call: Call): void {
    if (!this.running.delete(call)) return;
    runningSteps.delete(call);
    this.changed.notify();
    this.poke();
  }

  /** During the work, no call begins and no outcome is delivered. */
  async blocked<T>(work: () => Promise<T>): Promise<T> {
    this.#blocks++;
    try {
      return await work();
    } finally {
      this.#blocks--;
      this.poke();
    }
  }

  end(): void {
    this.isOver = true;
    for (const call of this.dormant) call.cancelTimer?.();
    this.changed.notify();
  }

  /** Something has changed, so the delivery looks again when the handler has settled. */
  poke(): void {
    if (this.#isSettling || this.isOver) return;
    this.#isSettling = true;
    setImmediate(this.#settle);
  }

  readonly #settle = (): void => {
    this.#isSettling = false;
    if (!this.isOver) this.attempt.loose.checkRivals();
    if (!this.isOver) this.attempt.order.onSettled();
    if (this.isOver || this.#blocks) return;
    const isPrompted = this.#isPrompted;
    this.#isPrompted = false;
    if (this.fresh.size && this.#beginFresh(isPrompted)) return;
    const queue = this.#deliverable();
    const next = queue?.[0]?.call;
    if (next && this.attempt.order.holds(next)) {
      if (this.isOver) return;
      next.cancelTimer?.();
      next.cancelTimer = after(LOOK, () => this.poke());
    } else if (queue && this.attempt.hasSlot()) {
      this.#isPrompted = true;
      queue.shift()?.call.deliver?.();
      this.poke();
      return;
    }
    if (!this.#isFlushing && this.choices.unsent().some((x) => x !== "began" && x !== "got")) {
      void this.#flush();
    }
    this.attempt.rest();
  };

  /** I3 */
  #mayStart(step: Call): boolean {
    return (step.isNested || !this.attempt.handsOver()) && this.attempt.hasSlot();
  }

  #beginFresh(isPrompted: boolean): boolean {
    const calls = [...this.fresh].filter((call) => call.kind !== "step" || this.#mayStart(call));
    if (!calls.length) return false;
    // A timer or I/O may have won a race against an open call, which a replay has to know.
    const overtakes = !isPrompted && this.open.size > calls.length + (calls[0]?.depth ?? 0);
    for (const call of calls) {
      this.fresh.delete(call);
      const kind = call.kind === "step" ? undefined : call.kind;
      const value = overtakes ? { ...call.mark, unprompted: true } : call.mark;
      this.choices.note("began", call.name, { kind, inside: call.inside?.name, value });
    }
    this.mayBeFailing = false;
    // The node must know whether a step is repeatable before it stores a receipt for it.
    const arePlain = calls.every((x) => x.kind === "step" && x.mark?.repeatable === undefined);
    if (arePlain && !overtakes && !this.choices.areUrgent && this.attempt.isCurrent()) {
      for (const call of calls) this.begun(call);
      if (this.open.size > calls.length) this.poke();
    } else {
      void this.blocked(() => this.attempt.begin(calls));
    }
    return true;
  }

  /** Sends failures and aborts although the handler makes no further call. */
  async #flush(): Promise<void> {
    this.#isFlushing = true;
    const unsent = this.choices.unsent();
    const mayUnwind = unsent.includes("gave_up") && (this.mayBeFailing || !this.open.size);
    try {
      if (mayUnwind || unsent.includes("released")) await pause(UNWINDING, this.attempt.ended);
      if (this.choices.unsent().length) await this.attempt.store("begin", {});
      this.poke();
    } catch {
      // The run is over, or its next call gets the same refusal.
    }
    this.#isFlushing = false;
  }

  /** No outcome overtakes that of a held call, which would change the winner of a race. */
  #deliverable(): Queue | undefined {
    for (const queue of [this.#replays, this.#outcomes]) {
      while (queue[0] && !this.isOpen(queue[0].call)) queue.shift();
    }
    const [[replay], last] = [this.#replays, this.lastReplayable()];
    if (replay) return replay.order <= last ? this.#replays : undefined;
    return this.#outcomes[0]?.call.outcome && last === Infinity ? this.#outcomes : undefined;
  }
}

function insert(queue: Queue, order: number, call: Call): void {
  queue.splice(queue.findLastIndex((each) => each.order <= order) + 1, 0, { order, call });
}
