// The common part of an agent's handlers.
//
//     serving ──drain()──> draining: no new work ──close()──> closed: running work is stopped

import type { Session } from "../client/session.js";
import {
  cut, isPassing, isRetryLater, isSignal, reasonOf, Reject, Retry, RETRY_LATER, ScopeMissing,
  ValueMismatch, withCauses,
} from "../errors.js";
import { type Schema, validated } from "../options.js";
import { runIn, type Scope } from "../scope.js";
import { after, Condition } from "../timing.js";

const FAREWELL = 1000; // milliseconds that a stopping agent waits for a node that does not respond

/** What a handler of events, messages or votes receives beside its item. */
export interface HandlerContext {
  /** It is aborted when the handler's outcome can no longer be accepted. */
  readonly signal: AbortSignal;
}

/** The work on one event, message or vote. */
export class Job extends AbortController {
  constructor(readonly id: string) {
    super();
  }

  stop(why: string): void {
    this.abort(new DOMException(`the handler was stopped: ${why}`, "AbortError"));
  }
}

export type Outcome =
  | { end: "done"; value: unknown }
  | { end: "retry"; after: number; reason: string }
  | { end: "reject" | "failed"; reason: string };

/** Reads the stream of one handler. The node has accepted it with the event `accepted`. */
export class Serving<E = never, J extends Pick<Job, "stop"> = Job> {
  protected readonly jobs = new Set<J>();
  protected readonly changed = new Condition();
  protected isDraining = false;
  protected isClosed = false;
  /** The path and fields that tell the node that this handler stops cleanly. */
  protected farewell?: [string, object];
  readonly #closing = new AbortController();

  constructor(
    readonly name: string, protected readonly session: Session, private readonly target: string,
    private readonly accepted = "opened", protected readonly body?: Record<string, unknown>,
  ) {}

  get isIdle(): boolean {
    return this.jobs.size === 0;
  }

  /** Takes work until close(), also across restarts of the node. It throws the node's refusal. */
  async serve(onReady: () => void): Promise<void> {
    const { body } = this;
    const streaming = {
      signal: this.#closing.signal, onLost: () => this.onLost?.(), body, method: body && "POST",
    };
    const events = this.session.transport.events<{ event: string }>(() => this.target, streaming);
    try {
      for await (const item of events) {
        this.onEvent?.(item as E);
        if (item.event !== this.accepted) continue;
        onReady();
        if (this.isDraining) void this.#sayFarewell(); // a new stream knows nothing of the drain
      }
    } catch (error) {
      if (!streaming.signal.aborted) throw error;
    }
  }

  /** Takes no new work, and returns when the running work has ended or the time has passed. */
  async drain(ms: number): Promise<void> {
    this.isDraining = true;
    await this.#sayFarewell();
    await this.changed.until(() => !this.jobs.size || this.isClosed, ms);
  }

  /** Stops the running work, which the node gives to other workers. */
  async close(): Promise<void> {
    this.isClosed = this.isDraining = true;
    for (const job of this.jobs) job.stop("closed");
    this.changed.notify();
    await this.changed.until(() => !this.jobs.size, FAREWELL);
    this.#closing.abort();
  }

  protected onEvent?(item: E): void;
  protected onLost?(): void;

  protected begin(job: J, work: () => Promise<unknown>): void {
    this.jobs.add(job);
    void work().catch((error: unknown) => {
      if (!this.isClosed) this.log(`an outcome was not submitted: ${reasonOf(error)}`);
    }).finally(() => {
      this.jobs.delete(job);
      this.changed.notify();
    });
  }

  protected log(text: string): void {
    this.session.transport.log(`${this.name}: ${text}`);
  }

  /** Every way out of the handler becomes an outcome. */
  protected async outcomeOf(scope: Scope, handle: () => unknown): Promise<Outcome> {
    try {
      return { end: "done", value: await runIn(scope, handle) };
    } catch (error) {
      const reason = reasonOf(error);
      if (error instanceof Retry) return { end: "retry", after: error.after, reason };
      if (isRetryLater(error)) {
        this.log(`${scope.source} has to wait: ${reason}`);
        return { end: "retry", after: RETRY_LATER, reason };
      }
      if (!isSignal(error)) this.log(`the handler failed on ${scope.source}: ${stackOf(error)}`);
      return { end: error instanceof Reject ? "reject" : "failed", reason };
    }
  }

  /** Reports a handler's value. Another delivery would repeat its effects, and fail again. */
  protected async reportValue(report: (fields: object) => Promise<unknown>, fields: object) {
    await report(fields).catch((error: unknown) => {
      if (isPassing(error)) throw error;
      const reason = cut(`the handler's value cannot be stored: ${reasonOf(error)}`);
      this.log(reason);
      // Another worker may have the scope.
      return report({ end: error instanceof ScopeMissing ? "failed" : "reject", reason });
    });
  }

  async #sayFarewell(): Promise<void> {
    const [path, fields] = this.farewell ?? [];
    if (!path) return;
    const late = new AbortController();
    const cancelTimer = after(FAREWELL, () => late.abort(), false);
    const sending = { safe: true, signal: late.signal };
    // Without it, the node only takes the stop for a crash.
    await this.session.transport.call("POST", path, fields, sending).catch(() => undefined);
    cancelTimer();
  }
}

/** The schema's output for a handler's input. An input that does not fit is rejected. */
export async function inputOf<T>(schema: Schema<T> | undefined, data: unknown): Promise<T> {
  try {
    return await validated(schema, data, "the input");
  } catch (cause) {
    throw cause instanceof ValueMismatch ? new UnfitInput(cause.message, { cause }) : cause;
  }
}

export class UnfitInput extends Reject {}

export function stackOf(error: unknown): string {
  const errors = withCauses(error);
  const bytes = Math.floor((16 * 1024) / errors.length) - 16;
  return errors.map((each) => reasonOf(each instanceof Error ? (each.stack ?? each) : each, bytes))
    .join("\nCaused by: ");
}
