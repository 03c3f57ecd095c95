// Pauses, timers and conditions.

import { uptime } from "node:os";
import { setTimeout as delay } from "node:timers/promises";

export const LAST_PAUSE = 250;
const TIMER_MAX = 2 ** 31 - 1; // Node.js fires a longer timer at once

/** Unlike the pause of Node.js, it throws the signal's own reason. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => signal?.throwIfAborted());
}

/** Calls the function after any time. Returns a function that cancels the timer. */
export function after(ms: number, action: () => void, keepsAlive = true): () => void {
  let timer: NodeJS.Timeout;
  const arm = (left: number): void => {
    const next = left > TIMER_MAX ? () => arm(left - TIMER_MAX) : action;
    timer = setTimeout(next, Math.min(left, TIMER_MAX));
    if (!keepsAlive) timer.unref();
  };
  arm(ms);
  return () => clearTimeout(timer);
}

/** Calls the function when the signal is aborted. Returns a function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action();
  else signal?.addEventListener("abort", action, { once: true });
  return () => signal?.removeEventListener("abort", action);
}

/** The result of a call in a stopped run, which no `catch` of the handler may see. */
export function never(): Promise<never> {
  return new Promise(() => undefined);
}

/** Milliseconds on the clock that a node on this machine uses for leases. */
export function sinceBoot(): number {
  return process.platform === "linux" ? uptime() * 1000 : performance.now();
}

/** Pauses that double from 10 ms up to LAST_PAUSE. */
export class Backoff {
  next = 10;

  take(): number {
    const ms = this.next;
    this.next = Math.min(2 * ms, LAST_PAUSE);
    return ms;
  }
}

/** Lets code wait for a state, whose owner calls notify() after each change. */
export class Condition {
  #waiting: (() => void)[] = [];

  notify(): void {
    if (this.#waiting.length) for (const wake of this.#waiting.splice(0)) wake();
  }

  /** Returns false if the time has passed first. */
  async until(holds: () => boolean, ms = Infinity, keepsAlive = true): Promise<boolean> {
    if (holds()) return true;
    const time = { isOver: false };
    const cancel = ms === Infinity ? undefined : after(ms, () => {
      time.isOver = true;
      this.notify();
    }, keepsAlive);
    while (!holds() && !time.isOver) await new Promise<void>((wake) => this.#waiting.push(wake));
    cancel?.();
    return holds();
  }
}

/** Admits a limited number of callers at a time, in the order of their arrival. */
export class Turns {
  #free: number;
  readonly #line: (() => void)[] = [];

  constructor(size: number) {
    this.#free = size;
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free) this.#free--;
    else await new Promise<void>((wake) => this.#line.push(wake));
    try {
      return await work();
    } finally {
      const next = this.#line.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
