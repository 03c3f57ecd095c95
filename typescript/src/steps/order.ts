// Makes a replay repeat the races that a timer or I/O has won (docs/internals/design/choices.md).
//
// Such a winner leaves no choice, but the call that the handler then makes does. That call has
// *overtaken* those that were open. It is *unprompted* if no outcome has led to it.
//
// Invariants:
//   I1  The handler gets an outcome only after it has made the calls that have overtaken that one.
//   I2  Changed code may reorder its calls, so only unprompted calls of another build count.
//   I3  A run fails if it does not make an unprompted call that it must, or goes past it.

import { isInternal } from "../deploys/marks.js";
import { cut } from "../errors.js";
import type { RecordedCall, TaskChoice } from "../generated/routes.js";
import { performance } from "../host.js";
import type { Attempt } from "./attempt.js";
import type { Call } from "./call.js";

const RIVAL_WITHIN = 60_000; // I/O that has won a race may never end in a later run

/** The first `began` of a call in an earlier run, and its index among all choices. */
interface Began {
  choice: TaskChoice;
  index: number;
}

export class Order {
  readonly #began = new Map<string, Began>();
  readonly #unmade: Map<string, Began>; // by this run, in their order
  readonly #records: Map<string, RecordedCall>;
  #held?: Call;
  #since = 0; // when the run last made progress, or had a timer to wait for
  #isLenient = false; // a call that the handler need not make has not come

  constructor(private readonly attempt: Attempt) {
    for (const [index, choice] of attempt.choices.all.entries()) {
      const { how, name, kind = "step" } = choice;
      if (how !== "began" || isInternal(name, kind) || this.#began.has(name)) continue;
      this.#began.set(name, { choice, index });
    }
    this.#unmade = new Map(this.#began);
    this.#records = new Map(attempt.assignment.replay?.path.map((each) => [each.name, each]));
  }

  /** The handler makes a call, which is recorded under this name. */
  onCall(name: string): void {
    const [{ choices, timers }, held, own] = [this.attempt, this.#held, this.#unmade.get(name)];
    if (!own) return;
    this.#unmade.delete(name);
    this.#since = performance.now();
    if (!held || own.index < choices.indexOfOutcome(held.name)) return;
    // A timer may have won against the held outcome, which had come first in the earlier run.
    const missing = timers.hasFiredSince(held.since) && this.#overtakerOf(held);
    if (missing) this.#fail(held, missing, `has gone on to "${cut(name, 60)}" after a timer`);
  }

  /** Whether the outcome that is next must still wait. */
  holds(call: Call): boolean {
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
