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
  readonly #started = new Map<Timeout, Timer>();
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
    this.#started.set(timeout, { ms, due: performance.now() + ms });
  }

  hasFiredSince(time: number): boolean {
    this.#prune();
    return this.#lastFired >= time;
  }

  #prune(): void {
    for (const [timeout, { due }] of this.#started) {
      const isOwn = ownTimers.has(timeout);
      if (isOwn || timeout._destroyed) this.#started.delete(timeout);
      const hasFired = timeout._destroyed && timeout._idleTimeout >= 0; // clearing makes it -1
      if (hasFired && !isOwn) this.#lastFired = Math.max(this.#lastFired, due);
    }
    this.#pruneAt = Math.max(PRUNE_FROM, 2 * this.#started.size);
  }
}
