// The requests that await the open waits of a run.

import { WaitUnknown } from "../errors.js";
import type { Attempt } from "./attempt.js";
import type { Call } from "./call.js";

const NAMES_MAX = 1000; // in one request

export class Listener {
  #asked?: { calls: Call[]; isIdle: boolean; controller: AbortController };

  constructor(private readonly attempt: Attempt) {}

  /** Asks again if the open waits have changed. `isIdle` lets the node lend the slot. */
  update(isIdle: boolean): void {
    const [calls, asked] = [[...this.attempt.delivery.listening.values()], this.#asked];
    const isSame = asked?.isIdle === isIdle && asked.calls.length === calls.length;
    if (isSame && calls.every((call, index) => call === asked.calls[index])) return;
    this.cancel();
    if (!calls.length) return;
    const controller = new AbortController();
    this.#asked = { calls, isIdle, controller };
    for (let first = 0; first < calls.length; first += NAMES_MAX) {
      void this.#await(calls.slice(first, first + NAMES_MAX), isIdle, controller.signal);
    }
  }

  cancel(): void {
    this.#asked?.controller.abort();
    this.#asked = undefined;
  }

  async #await(calls: Call[], idle: boolean, signal: AbortSignal): Promise<void> {
    const { delivery } = this.attempt;
    const fields = { names: calls.map((call) => call.name), idle };
    const report = await this.attempt.request("await", fields, signal).catch((x: Error) => x);
    if (signal.aborted) return;
    this.cancel();
    const steps = new Map(report instanceof Error ? [] : report.steps.map((x) => [x.name, x]));
    for (const call of calls) {
      const outcome = report instanceof Error ? report : steps.get(call.name);
      if (outcome instanceof WaitUnknown) delivery.begin(call);
      else if (outcome) delivery.ended(call, outcome);
    }
    delivery.poke();
  }
}
