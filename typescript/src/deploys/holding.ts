// Holds a call that would leave the recorded path (path.ts), and then stops the run.
//
//     held ──the other branches have settled──> stopping ──running steps have ended──> stopped
//       └── a branch makes the twin, or `changed` applies ──┴──> the call goes ahead
//
// Invariants:
//   I1  Held calls are decided in their order, so that "reuse" pairs them with their records.
//   I2  A run with a held call is not suspended, because no wait may ever resume it.
//   I3  A stopping run begins no new call outside its running steps.
//   I4  Other branches get only the outcomes that were recorded before that of a held call's twin.

import { cut } from "../errors.js";
import type { Scope } from "../scope.js";
import type { Call } from "../steps/call.js";
import type { StepLog } from "../steps/step_log.js";
import { pause, Turns } from "../timing.js";
import { encode } from "../values.js";
import type { Wanted } from "./marks.js";
import type { Stop } from "./path.js";

const LOOK = 10;
const QUIET = 250; // milliseconds without a replayed call, after which other branches have settled
const STEPS_WITHIN = 300_000; // for running steps to end; one of them may wait for the held call

export class Holding {
  readonly #turns = new Turns(1); // I1
  readonly #held: Scope[] = [];
  #isStopping = false;

  constructor(private readonly log: StepLog) {}

  /** Returns if the call may be made. It may then have the name of its record. */
  async follow(call: Wanted, scope: Scope): Promise<void> {
    const { path, attempt: { delivery } } = this.log;
    const isNew = path.isNew(call);
    const { name } = call;
    if (!isNew) {
      const stop = path.claim(call);
      if (stop) await this.stop(stop, scope);
      if (call.name !== name) this.#withdraw(name, call);
      return;
    }
    if (this.#twinOf(call) ?? (this.#isStopping && !scope.step)) {
      await this.#hold(scope, () => this.#decide(call));
      delivery.held.delete(call);
      delivery.poke();
    }
    if (call.name === name) path.admit(call);
  }

  /** Returns if this build has made the record that it cannot use. */
  async stopIfDeploy(name: string, reason: string, advice: string, scope: Scope): Promise<void> {
    const stop = this.log.path.stopAt(name, reason, advice);
    if (stop) await this.stop(stop, scope);
  }

  /** The node has refused a call of this step, because of the receipt of other code. */
  stopInside(step: Call, refusal: Error, scope: Scope): void {
    const advice = `changed: {${encode(step.name)}: "reuse"}, or "repeat" to do it again`;
    this.log.attempt.delivery.remove(step);
    void this.stop({ reason: refusal.message, call: step.name, key: step.name, advice }, scope);
  }

  stop(stop: Stop, scope: Scope): Promise<void> {
    return this.#hold(scope, () => this.#stopIf(() => true, stop));
  }

  async #hold(scope: Scope, decide: () => Promise<void>): Promise<void> {
    const { attempt } = this.log;
    attempt.pins++; // I2
    this.#held.push(scope);
    await this.#turns.run(decide);
    this.#held.splice(this.#held.indexOf(scope), 1);
    attempt.pins--;
    if (attempt.delivery.isOver) await this.log.freeze(scope);
  }

  #twinOf(call: Wanted) {
    const { path, attempt: { choices, delivery } } = this.log;
    const twin = path.twinOf(call);
    if (twin) delivery.held.set(call, choices.indexOfOutcome(twin.name)); // I4
    return twin;
  }

  async #decide(call: Wanted): Promise<void> {
    const { path, attempt: { delivery } } = this.log;
    let [claims, since] = [path.claims, performance.now()];
    for (let twin; !delivery.isOver && (twin = this.#twinOf(call));) {
      if (claims !== path.claims) [claims, since] = [path.claims, performance.now()];
      // Timers outside steps are invisible, so other branches get some time.
      const hasSettled = performance.now() - since >= QUIET && !delivery.isReplaying;
      if (!path.isGone(twin) && !hasSettled) {
        delivery.poke();
        await pause(LOOK);
        continue;
      }
      const [held, stop] = [twin, path.resolve(call, twin)];
      if (!stop) return;
      await this.#stopIf(() => path.twinOf(call) === held, stop);
    }
  }

  async #stopIf(stillHolds: () => boolean, stop: Stop): Promise<void> {
    const { path, attempt, attempt: { choices, delivery } } = this.log;
    const until = performance.now() + STEPS_WITHIN;
    this.#isStopping = true;
    while (!delivery.isOver && stillHolds() && this.#hasWorkingSteps()) {
      if (performance.now() > until) break;
      // A running step needs an outcome.
      if ([...delivery.open.values()].some((call) => call.isNested)) delivery.held.clear();
      delivery.poke();
      await pause(LOOK);
    }
    this.#isStopping = stillHolds();
    if (!this.#isStopping || delivery.isOver) return;
    // If this fails, a later run makes these choices again.
    if (choices.unsent().length) {
      await delivery.blocked(() => attempt.store("begin", {})).catch(String);
    }
    const next = `roll back, or deploy ${stop.advice}`;
    const { call, key, reason } = stop;
    const diverged = { build: path.build.digest, call, recorded: [key], next: cut(next) };
    attempt.warn(`it is stopped: ${reason}; ${next}`);
    attempt.stop("diverged", { action: "decline", fields: { reason: cut(reason), diverged } });
  }

  /** A step around a held call or an open wait cannot end by itself. */
  #hasWorkingSteps(): boolean {
    const { open, running, listening, dormant } = this.log.attempt.delivery;
    const beginning = [...open.values()].filter((x) => x.kind === "step" && !x.outcome);
    const working = new Set([...running, ...beginning.filter((call) => !dormant.has(call))]);
    const waiting = [...listening.values()].map((call) => call.inside);
    for (let step of [...waiting, ...this.#held.map((scope) => scope.step?.call)]) {
      for (; step; step = step.inside) working.delete(step);
    }
    return working.size > 0;
  }

  /** No code would read the answer to a question that has been replaced. */
  #withdraw(name: string, { kind }: Wanted): void {
    const { recorded, attempt: { choices } } = this.log;
    if (kind !== "reservation") {
      const isOpen = choices.isOpen(name) && !recorded.has(name);
      if (isOpen) choices.note("gave_up", name, { open_ms: 0, kind }, true);
    } else if (recorded.has(name) && !choices.latest("released", name)) {
      // The new block settles what the old one has spent.
      choices.note("released", name, { value: { spent: "0" } }, true);
    }
  }
}
