// The timers that a handler has started outside its steps.
//
// As Python reads the timers of its event loop, this reads those of Node.js, which has no public
// list of them. An async hook would slow down each `await` of the host, and a wrapper of the global
// function would miss node:timers. So the package notices an assignment in the constructor of
// every timer. Bun and Deno have other timers, so none is known there.

import { clearTimeout, performance, setTimeout, shared } from "../host.js";
import { scopes } from "../scope.js";
import { ownTimers } from "../timing.js";

const PRUNE_FROM = 64;

interface Timeout extends NodeJS.Timeout {
  _idleTimeout: number;
  _destroyed: boolean;
}

export interface Timer {
  ms: number;
  /** On the clock of performance.now(). */
  due: number;
  /** Equal for the timers and calls that the handler starts together. */
  turn: number;
}

export function watchTimers(): void {
  shared("timersWatched", () => {
    if (process.versions.bun ?? process.versions.deno) return false;
    const sample = setTimeout(String, 1);
    clearTimeout(sample);
    if (typeof sample !== "object" || !Object.hasOwn(sample, "_repeat")) return false;
    return Reflect.defineProperty(Object.getPrototypeOf(sample) as object, "_repeat", {
      configurable: true,
      set(this: Timeout, value: unknown) {
        const member = { value, writable: true, enumerable: true, configurable: true };
        Object.defineProperty(this, "_repeat", member);
        const scope = value === null ? scopes.getStore() : undefined; // an interval never ends
        // The attempt may be that of an older copy of the package.
        if (scope && !scope.step) scope.attempt?.timers?.add(this);
      },
    });
  });
}

export class Timers {
  /** How often the handler has settled. */
  turn = 0;
  readonly #started = new Map<Timeout, Timer>();
  readonly #fired = new Map<number, number>();
  #lastFired = -Infinity;
  #pruneAt = PRUNE_FROM;

  /** Those that keep the process alive. Libraries unref the timers of their idle connections. */
  get pending(): Timer[] {
    this.#prune();
    return [...this.#started].flatMap(([timeout, timer]) => (timeout.hasRef() ? [timer] : []));
  }

  add(timeout: Timeout): void {
    if (this.#started.size >= this.#pruneAt) this.#prune();
    const ms = timeout._idleTimeout;
    this.#started.set(timeout, { ms, due: performance.now() + ms, turn: this.turn });
  }

  /** The length of the longest timer of each turn that has fired since the last call. */
  takeFired(): Map<number, number> | undefined {
    if (this.#started.size) this.#prune();
    if (!this.#fired.size) return undefined;
    const fired = new Map(this.#fired);
    this.#fired.clear();
    return fired;
  }

  /** The chosen timers that are due before this time stand still until then. */
  postpone(until: number, isChosen: (timer: Timer, hasRef: boolean) => boolean): void {
    const now = performance.now();
    for (const [timeout, timer] of this.#started) {
      if (timer.due >= until || !isChosen(timer, timeout.hasRef())) continue;
      timer.due = until + Math.max(timer.due - now, 0);
      timeout._idleTimeout = Math.ceil(timer.due - now);
      timeout.refresh();
      timeout._idleTimeout = timer.ms; // its owner may refresh it too
    }
  }

  hasFiredSince(time: number): boolean {
    this.#prune();
    return this.#lastFired >= time;
  }

  #prune(): void {
    for (const [timeout, { due, ms, turn }] of this.#started) {
      const isOwn = ownTimers.has(timeout);
      if (isOwn || timeout._destroyed) this.#started.delete(timeout);
      const hasFired = timeout._destroyed && timeout._idleTimeout >= 0; // clearing makes it -1
      if (!hasFired || isOwn) continue;
      this.#lastFired = Math.max(this.#lastFired, due);
      if (timeout.hasRef()) this.#fired.set(turn, Math.max(this.#fired.get(turn) ?? 0, ms));
    }
    this.#pruneAt = Math.max(PRUNE_FROM, 2 * this.#started.size);
  }
}
