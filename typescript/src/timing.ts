// Pauses, timers and conditions.

import { setMaxListeners } from "node:events";
import { uptime } from "node:os";
import { clearTimeout, performance, setImmediate, setTimeout, shared } from "./host.js";

export const LAST_PAUSE = 250;
const TIMER_MAX = 2 ** 31 - 1; // Node.js fires a longer timer at once

/** The timers of the package, which are no work of the handler in whose scope they start. */
export const ownTimers = shared("ownTimers", () => new WeakSet<object>());

/** Unlike the pause of Node.js, it throws the signal's own reason. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  const ends: (() => void)[] = [];
  await new Promise<void>((wake) => ends.push(after(ms, wake), onAbort(signal, wake)));
  for (const end of ends) end();
  signal?.throwIfAborted();
}

/** Pauses that double from 10 ms up to LAST_PAUSE. */
export function backoffOf(failures: number): number {
  return Math.min(10 * 2 ** failures, LAST_PAUSE);
}

/**
 * Calls the function after any time, but only when the event loop has read what arrived while it
 * was blocked. Returns a function that cancels the timer.
 */
export function after(ms: number, action: () => void, keepsAlive = true): () => void {
  let timer: NodeJS.Timeout | undefined;
  const fire = () => setImmediate(() => timer && action());
  const arm = (left: number): void => {
    const next = left > TIMER_MAX ? () => arm(left - TIMER_MAX) : fire;
    timer = setTimeout(next, Math.max(1, Math.min(left, TIMER_MAX)));
    ownTimers.add(timer);
    if (!keepsAlive) timer.unref();
  };
  arm(ms);
  return () => {
    clearTimeout(timer);
    timer = undefined;
  };
}

/** Calls the function when the signal is aborted. Returns a function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  try {
    if (signal) setMaxListeners(0, signal); // any number of calls may share it
  } catch {
    // The signal is that of jsdom or a polyfill, which has no such limit.
  }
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

/** Lets code wait for a state, whose owner calls notify() after each change. */
export class Condition {
  #waiting: (() => void)[] = [];

  notify(): void {
    if (this.#waiting.length) for (const wake of this.#waiting.splice(0)) wake();
  }

  /** Returns false if the time has passed first. */
  async until(holds: () => boolean, ms = Infinity, keepsAlive = true): Promise<boolean> {
    if (holds()) return true;
    let isOver = false;
    const cancel = ms === Infinity ? undefined : after(ms, () => {
      isOver = true;
      this.notify();
    }, keepsAlive);
    while (!holds() && !isOver) await new Promise<void>((wake) => this.#waiting.push(wake));
    cancel?.();
    return holds();
  }
}

/** Admits a limited number of callers at a time, in the order of their arrival. */
export class Turns {
  readonly #line: (() => void)[] = [];

  constructor(private free: number) {}

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.free) this.free--;
    else await new Promise<void>((wake) => this.#line.push(wake));
    try {
      return await work();
    } finally {
      const next = this.#line.shift();
      if (next) next();
      else this.free++;
    }
  }
}
