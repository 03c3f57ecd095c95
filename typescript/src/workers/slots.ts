// The slots of a skill.
//
// A node lends the slot of a waiting handler to another task, which may still run when the wait
// ends, and a node that has restarted knows no earlier run. So the client counts too.

import type { Attempt } from "../steps/attempt.js";
import { Condition } from "../timing.js";

/** Runs that return from a wait go first. */
export class Slots {
  /** The runs that have given up their slot. */
  lent = 0;
  readonly changed = new Condition();
  readonly #working = new Set<Attempt>();
  readonly #returning: Attempt[] = [];

  constructor(readonly size: number) {}

  /** Returns false if the run was stopped, or the time has passed. */
  async take(run: Attempt, ms: number): Promise<boolean> {
    const tryTake = (): boolean => {
      if (!run.stopped && !this.#returning.length && this.#hasRoom()) this.#working.add(run);
      return this.#working.has(run) || run.stopped !== "";
    };
    return (await this.changed.until(tryTake, ms)) && !run.stopped;
  }

  tryReturn(run: Attempt): boolean {
    if ((this.#returning[0] ?? run) !== run || !this.#hasRoom()) return false;
    this.#endLoan(run);
    this.#working.add(run);
    return true;
  }

  async takeBack(run: Attempt): Promise<void> {
    this.#returning.push(run);
    await this.changed.until(() => !run.isLent || run.delivery.isOver || this.tryReturn(run));
    this.#returning.splice(this.#returning.indexOf(run), 1);
    this.changed.notify();
  }

  lend(run: Attempt): void {
    this.release(run);
    this.lent++;
    run.isLent = true;
  }

  release(run: Attempt): void {
    this.#endLoan(run);
    this.#working.delete(run);
    this.changed.notify();
  }

  #hasRoom(): boolean {
    if (this.#working.size < this.size) return true;
    return [...this.#working].filter((run) => !run.offers).length < this.size;
  }

  #endLoan(run: Attempt): void {
    if (run.isLent) this.lent--;
    run.isLent = false;
  }
}
