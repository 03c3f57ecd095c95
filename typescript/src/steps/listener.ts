// The requests that await the open waits of a run.

import { WaitUnknown } from "../errors.js";
import type { Attempt } from "./attempt.js";
import type { Call } from "./call.js";

const NAMES_MAX = 1000; // in one request

interface Awaiting {
  calls: Call[];
  isIdle: boolean;
  controller: AbortController;
}

export class Listener {
  readonly #requests = new Set<Awaiting>();

  constructor(private readonly attempt: Attempt) {}

  /** Makes the requests agree with the open waits. `isIdle` lets the node lend the slot. */
  update(isIdle: boolean): void {
    const missing = new Set(this.attempt.delivery.listening.values());
    const isRight = (x: Awaiting) => x.isIdle === isIdle && x.calls.every((y) => missing.has(y));
    let kept = [...this.#requests].filter(isRight);
    // Each request has a connection, so small ones are merged with the new waits.
    if (kept.reduce((count, each) => count + each.calls.length, 0) < missing.size) {
      kept = kept.filter((each) => each.calls.length > NAMES_MAX / 2);
    }
    this.cancel(kept);
    for (const call of kept.flatMap((each) => each.calls)) missing.delete(call);
    for (const calls = [...missing]; calls.length;) {
      const controller = new AbortController();
      void this.#await({ calls: calls.splice(0, NAMES_MAX), isIdle, controller });
    }
  }

  cancel(except: Awaiting[] = []): void {
    for (const request of this.#requests) {
      if (except.includes(request)) continue;
      this.#requests.delete(request);
      request.controller.abort();
    }
  }

  async #await(request: Awaiting): Promise<void> {
    const { delivery } = this.attempt;
    const fields = { names: request.calls.map((call) => call.name), idle: request.isIdle };
    this.#requests.add(request);
    const report = await this.attempt.request("await", fields, request.controller.signal)
      .catch((error: Error) => error);
    if (!this.#requests.delete(request)) return;
    const steps = new Map(report instanceof Error ? [] : report.steps.map((x) => [x.name, x]));
    for (const call of request.calls) {
      const outcome = report instanceof Error ? report : steps.get(call.name);
      if (outcome instanceof WaitUnknown) delivery.begin(call);
      else if (outcome) delivery.ended(call, outcome);
    }
    delivery.poke();
  }
}
