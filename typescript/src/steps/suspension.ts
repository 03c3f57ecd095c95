// When a run is suspended, and what follows if its handler did not only wait.
//
// As in Python, a run only waits while it has an open wait and runs no step, and it looks at its
// timers first. Which promises its handler awaits plays no part. JavaScript cannot cancel a
// handler, so one that had other work beside its waits goes on later, which is proof of that work.
//
// Invariants:
//   I1  A handler that goes on wakes its task. The next run on this worker is not suspended early.
//   I2  If that run does not get as far, it is refused, since every run would lose that work.
//   I3  Work that `task.signal` has ended is only woken, and only if it was ended early.
//   I4  No run is suspended while a long timer of its handler is pending.

import { isDeepStrictEqual } from "node:util";
import type { Build } from "../deploys/build.js";
import { cut, isPassing, NoQuorum, reasonOf, Unknown } from "../errors.js";
import type { WokenTasks } from "../generated/routes.js";
import { nextTick, performance } from "../host.js";
import { LAST_PAUSE, pause } from "../timing.js";
import type { Attempt } from "./attempt.js";

/** The default of `suspendAfter`, and the least time that work outside steps gets. */
export const SUSPEND_AFTER = 10_000;
const TIMERS_WITHIN = 60_000; // a hand-over starts a timer again, so a longer one might never fire
// Further waiting runs of a skill are suspended early, because each has a connection.
const LENT_MAX = 64;
const REMEMBERED_MAX = 10_000; // woken tasks, which may go to other workers
const CHUNKS_MAX = 100; // then a loop that only emits beside a wait ends
const WAKES = 4; // a voter may not have the suspension yet

/** The name of a step or a wait, or the value of a save. */
type Identity = string | { saved: unknown };

/** How a suspended handler has gone on. */
interface Move {
  /** The sorted names of its waits, or none (I3). */
  waits: string[];
  /** The call that it has made, unless it has ended or aborted a wait. */
  call?: Identity;
}

const moves = new WeakMap<Build, Map<string, Move>>(); // by the id of the task

export class Suspension {
  readonly #moves: Map<string, Move>;
  readonly #earlier?: Move; // of the run that has woken the task
  #hasCaughtUp = false;
  #waits?: string[]; // once it is suspended, and until the handler goes on
  #isEarly = false;
  #isAborting = false;
  #isStored = false;
  #move?: Move;
  #chunks = 0;

  constructor(private readonly attempt: Attempt) {
    const { assignment: { id }, worker: { build } } = attempt;
    moves.set(build, (this.#moves = moves.get(build) ?? new Map<string, Move>()));
    this.#earlier = this.#moves.get(id);
    this.#moves.delete(id);
  }

  /** The time that work outside steps gets, whatever the load. An earlier suspension is early. */
  get outsideWithin(): number {
    return Math.max(this.attempt.worker.suspendAfter, SUSPEND_AFTER);
  }

  /** After this time, a run that only waits is suspended. */
  get patience(): number {
    const { loose, worker: { slots, suspendAfter } } = this.attempt;
    if (this.#earlier || loose.limitedWait !== undefined) return this.outsideWithin;
    return slots.lent > LENT_MAX ? 0 : suspendAfter;
  }

  /** The time for which a run that only waits may stay for its timers. */
  get timersWithin(): number {
    return Math.max(this.outsideWithin, TIMERS_WITHIN);
  }

  /**
   * I4. Nothing shows whether a timer limits a wait or is left over, so the run stays until it has
   * fired, and is refused if that is after `until`. A loop of short timers must not keep it for
   * ever, so those only prevent an early suspension.
   */
  staysForTimer([name = ""]: string[], isEarly: boolean, until: number): boolean {
    const { attempt, attempt: { timers: { pending } } } = this;
    const long = pending.filter(({ ms }) => ms > this.outsideWithin);
    const late = long.find(({ due }) => Math.max(due, performance.now()) > until);
    if (late) {
      attempt.refuse(name, `a timer of ${Math.round(late.ms)} ms is pending beside the wait ` +
        `"${cut(name, 60)}", and a suspension would lose it; use the wait's timeout or ` +
        "task.sleep, or clear a timer that is left over");
    }
    return (isEarly ? pending : long).length > 0;
  }

  /** Suspends the run on its open waits, or refuses it. `fields` name them to the node. */
  begin(names: string[], fields: Record<string, unknown>, isEarly: boolean): void {
    const { attempt, attempt: { loose: { limitedWait } } } = this;
    const waits = names.toSorted();
    if (limitedWait !== undefined) {
      return attempt.refuse(limitedWait, `AbortSignal.timeout limits "${cut(limitedWait, 60)}", ` +
        "and would start again after each suspension; pass a timeout, or race against task.sleep");
    }
    if (!this.#hasCaughtUp && isDeepStrictEqual(waits, this.#earlier?.waits)) { // I2
      const [name = ""] = waits;
      return attempt.refuse(name, `a timer or I/O beside the wait "${cut(name, 60)}" outlasts ` +
        "suspendAfter, and would start again in each run; use the wait's timeout or task.sleep, " +
        "or put that work into a step");
    }
    [this.#waits, this.#isEarly, this.#isAborting] = [waits, isEarly, true];
    attempt.stop("suspended", { action: "suspend", fields });
    void Promise.resolve().then(() => nextTick(() => (this.#isAborting = false)));
  }

  /** The node has accepted the report of the run. */
  onStored(): void {
    this.#isStored = true;
    void this.#wake();
  }

  /** The handler makes a step, a wait or a save. */
  onCall(call: Identity): void {
    this.#hasCaughtUp ||= isDeepStrictEqual(call, this.#earlier?.call);
    this.#goOn(this.#isAborting, call);
  }

  /** A chunk may only report progress, so a suspended handler goes on to show what follows it. */
  dropsChunk(): boolean {
    return this.#waits !== undefined && this.#chunks++ < CHUNKS_MAX;
  }

  /** The signal of an open call is aborted. */
  onAbort(): void {
    if (!this.#isAborting) this.#goOn(false);
  }

  /** The handler has returned or thrown. */
  onEnd(error?: unknown): void {
    if (!this.#waits) return;
    const reason: unknown = this.attempt.signal.reason;
    this.#goOn(this.#isAborting || error === reason || (Object(error) as Error).cause === reason);
  }

  #goOn(wasAborted: boolean, call?: Identity): void {
    if (!this.#waits || (wasAborted && !this.#isEarly)) return; // I3
    this.#move = { waits: wasAborted ? [] : this.#waits, call };
    this.#waits = undefined;
    void this.#wake();
  }

  /** I1. It needs both the move and the stored suspension, which come in either order. */
  async #wake(): Promise<void> {
    const { attempt, attempt: { assignment: { id }, path, worker: { transport } } } = this;
    if (!this.#move || !this.#isStored) return;
    const what = "its handler has gone on after the suspension, because of a timer or I/O";
    this.#moves.set(id, this.#move);
    const [oldest = ""] = this.#moves.keys();
    if (this.#moves.size > REMEMBERED_MAX) this.#moves.delete(oldest);
    for (let left = WAKES; left && this.#moves.has(id) && !transport.isClosed;) {
      try {
        const woken = await transport.call<WokenTasks>("POST", `${path}/wake`, {}, { safe: true });
        if (woken.items.length) return attempt.warn(`${what}, so it runs again`);
        left--;
      } catch (error) {
        if (!isPassing(error, NoQuorum, Unknown)) {
          return attempt.warn(`${what}, but the worker cannot wake the task (${reasonOf(error)})` +
            `; if it still waits, run: starling task wake ${id}`);
        }
      }
      await pause(LAST_PAUSE);
    }
  }
}
