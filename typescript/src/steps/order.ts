// Makes a replay repeat the races that a timer or I/O has won (docs/internals/design/choices.md).
//
// The call that the handler makes after such a winner has *overtaken* those that were open. It is
// *unprompted* if no outcome has led to it. The handler need not make one, so a run also records
// that a call has *outlasted* a timer which started together with it.
//
// Invariants:
//   I1  The handler gets an outcome only after it has made the calls that have overtaken that one.
//   I2  Changed code may reorder its calls, so only unprompted calls of another build count.
//   I3  A run fails if it does not make an unprompted call that it must, or goes past it.
//   I4  The handler gets an outcome only after the timers that its call has outlasted.

import { isInternal } from "../deploys/marks.js";
import { cut } from "../errors.js";
import type { RecordedCall, TaskChoice } from "../generated/routes.js";
import { performance } from "../host.js";
import { randomId } from "../values.js";
import type { Attempt } from "./attempt.js";
import type { Call } from "./call.js";

const RIVAL_WITHIN = 60_000; // I/O that has won a race may never end in a later run
const OUTLASTED = "starling/computed-timer-"; // with this prefix, it binds the task to no build
const DELIVERED_WITHIN = 1000; // for the outcomes behind one that has waited for a timer

/** The first `began` of a call in an earlier run, and its index among all choices. */
interface Began {
  choice: TaskChoice;
  index: number;
}

export class Order {
  readonly #began = new Map<string, Began>();
  readonly #unmade: Map<string, Began>; // by this run, in their order
  readonly #records: Map<string, RecordedCall>;
  /** Call.outlasts, by the choice that has ended a try, or by the name of an open one. */
  readonly #outlasted = new Map<TaskChoice | string, number>();
  #held?: Call;
  #since = 0; // when the run last made progress, or had a timer to wait for
  #isLenient = false; // a call that the handler need not make has not come

  constructor(private readonly attempt: Attempt) {
    for (const [index, choice] of attempt.choices.all.entries()) {
      const { how, name, kind = "step" } = choice;
      this.#readOutlasted(choice);
      if (how !== "began" || isInternal(name, kind) || this.#began.has(name)) continue;
      this.#began.set(name, { choice, index });
    }
    this.#unmade = new Map(this.#began);
    this.#records = new Map(attempt.assignment.replay?.path.map((each) => [each.name, each]));
  }

  /** The handler makes a call, which replays this choice if it has one. */
  onCall(call: Call, choice?: TaskChoice): void {
    const [{ choices, timers }, { name }] = [this.attempt, call];
    const [held, own] = [this.#held, this.#unmade.get(name)];
    this.#noteOutlasted(); // no timer that has fired before this call concerns it
    call.turn = timers.turn;
    call.outlasts = this.#outlasted.get(choice ?? name) ?? 0;
    if (!choice) this.#outlasted.delete(name);
    if (!own) return;
    this.#unmade.delete(name);
    this.#since = performance.now();
    if (!held || own.index < choices.indexOfOutcome(held.name)) return;
    // A timer may have won against the held outcome, which had come first in the earlier run.
    const missing = timers.hasFiredSince(held.since) && this.#overtakerOf(held);
    if (missing) this.#fail(held, missing, `has gone on to "${cut(name, 60)}" after a timer`);
  }

  onSettled(): void {
    this.#noteOutlasted();
    this.attempt.timers.turn++;
  }

  /** Whether the outcome that is next must still wait. */
  holds(call: Call): boolean {
    if (call.outlasts && this.#awaitsTimer(call)) return true;
    const { endsAt, suspension, timers } = this.attempt;
    const [missing, now] = [this.#overtakerOf(call), performance.now()];
    if (missing && (call !== this.#held || timers.pending.length)) this.#since = now;
    this.#held = missing && call;
    if (!missing) return false;
    const isRequired = this.#isRequired(missing);
    const patience = Math.max(suspension.outsideWithin, isRequired ? RIVAL_WITHIN : 0);
    if (now - this.#since < Math.min(patience, (endsAt - this.#since) / 2)) return true;
    if (isRequired) this.#fail(call, missing, "has not made that call");
    this.#isLenient = true;
    return isRequired || this.holds(call);
  }

  /** The record is an urgent `began` of a sleep, on which no failure is built. */
  #noteOutlasted(): void {
    const { choices, delivery, timers } = this.attempt;
    const fired = timers.takeFired();
    for (const call of fired ? delivery.open.values() : []) {
      const ms = fired?.get(call.turn) ?? 0;
      if (call.choice || call.inside || ms <= call.outlasts) continue;
      call.outlasts = ms;
      const value = { call: call.name, ms, unprompted: true };
      choices.note("began", OUTLASTED + randomId(), { kind: "sleep", value, concurrent: true });
    }
  }

  #readOutlasted(choice: TaskChoice): void {
    const { how, name } = choice;
    if (name.startsWith(OUTLASTED)) {
      const { call, ms } = choice.value as { call: string; ms: number };
      if (this.#began.has(call)) this.#outlasted.set(call, ms); // unless that try is struck
    } else if (this.#outlasted.has(name) && how !== "began") {
      this.#outlasted.set(choice, this.#outlasted.get(name) ?? 0);
      this.#outlasted.delete(name);
    }
  }

  /** I4. Later outcomes wait too, so the timers that these have beaten must not fire meanwhile. */
  #awaitsTimer({ turn, outlasts }: Call): boolean {
    const { delivery, timers } = this.attempt;
    const overdue = performance.now() - DELIVERED_WITHIN; // its owner has refreshed such a timer
    const awaited =
      timers.pending.filter((x) => x.turn === turn && x.ms <= outlasts && x.due > overdue);
    if (!awaited.length) return false;
    const least = new Map<number, number>();
    for (const each of delivery.open.values()) {
      least.set(each.turn, Math.min(least.get(each.turn) ?? Infinity, each.outlasts));
    }
    least.set(turn, outlasts);
    const due = awaited.reduce((last, each) => Math.max(last, each.due), 0);
    timers.postpone(due + DELIVERED_WITHIN, (timer, hasRef) =>
      timer.ms > (least.get(timer.turn) ?? (hasRef ? 0 : Infinity)));
    return true;
  }

  /** A call that began while this one was open, and that this run has yet to make. */
  #overtakerOf({ name }: Call): TaskChoice | undefined {
    const own = this.#began.get(name);
    if (!own) return undefined;
    const end = this.attempt.choices.indexOfOutcome(name);
    for (const { choice, index } of this.#unmade.values()) {
      if (index >= end) break;
      const isBeside = index > own.index && (choice.inside ?? "") === (own.choice.inside ?? "");
      if (isBeside && this.#isExpected(choice)) return choice;
    }
    return undefined;
  }

  #isExpected(choice: TaskChoice): boolean {
    const { left = true, before_save, has_result, owed } = this.#records.get(choice.name) ?? {};
    const wasDropped = has_result && !owed;
    if (!left || wasDropped || (before_save && this.attempt.choices.hasReadSaved)) return false;
    if (this.#isLenient) return this.#isRequired(choice);
    return isUnprompted(choice) || this.#isOfThisBuild(choice); // I2
  }

  #isRequired(choice: TaskChoice): boolean {
    const { owed, unless_saved } = this.#records.get(choice.name) ?? {};
    const isOwed = owed && !(unless_saved && this.attempt.choices.hasReadSaved);
    // The next try of a step may take another course than the one that has failed.
    return isUnprompted(choice) && (isOwed || (!choice.inside && this.#isOfThisBuild(choice)));
  }

  #isOfThisBuild({ name }: TaskChoice): boolean {
    return this.#records.get(name)?.build === this.attempt.worker.build.digest;
  }

  /** I3. The next attempt may have faster I/O, so this does not dead-letter the task. */
  #fail({ name }: Call, missing: TaskChoice, deed: string): void {
    const reason = cut(`an earlier run made "${cut(missing.name, 60)}" before it got ` +
      `"${cut(name, 60)}", but this run ${deed}, so a race may have another winner; put timers ` +
      "and I/O into steps, or use task.sleep");
    this.attempt.stop("lost", { action: "fail", fields: { reason } });
  }
}

function isUnprompted({ value }: TaskChoice): boolean {
  return "unprompted" in Object(value);
}
