// Leases, acts and claims, which the node renews while their stream is open.
//
// Invariants:
//   I1  The signal of a function is aborted before another client can get its lock.
//   I2  A lock is released only when its function has ended, or has outlasted a stopped run.
//   I3  Once the function has run, no error of the lock says that nothing changed.

import {
  ConnectionLost, isPassing, LeaseLost, NodeUnreachable, NoQuorum, NotApplied, NotReady,
  StarlingError, TimedOut, TooManyConnections, Unknown,
} from "../errors.js";
import type { ActStream, ClaimStream, HoldStream } from "../generated/routes.js";
import { performance } from "../host.js";
import type { Fields } from "../options.js";
import { scopes } from "../scope.js";
import { after, Condition, LAST_PAUSE, onAbort, pause, sinceBoot } from "../timing.js";
import type { Connection } from "../transport/connection.js";
import type { Peer } from "../transport/peer.js";
import { pathOf, queryOf } from "../values.js";
import type { Session } from "./session.js";

const ABSENCES = [ConnectionLost, NodeUnreachable, NotReady, TooManyConnections];
const LATE = "its node is down or paused, or no quorum responded in time";

type Item = HoldStream | ActStream | ClaimStream;

/** What the function of a lease, an act or a claim receives. */
export interface Held {
  /** The fencing token, which rises with each holder. Pass it to systems that can check it. */
  readonly fence: number;
  /** It is aborted when the lock is lost, the call's signal is aborted, or the task's run stops. */
  readonly signal: AbortSignal;
}

export interface HoldRequest {
  /** The name of the lease. */
  name: string;
  method: "GET" | "POST";
  path: string;
  fields: Fields;
  /** How long to wait for another holder, if the route can. */
  wait?: number;
  signal?: AbortSignal;
  /** The path whose DELETE ends the lock, if releasing the lease does not. */
  releasePath?: string;
}

export class Holding<Grant> {
  #fence = 0;
  #grant?: Grant;
  #failure?: Error; // the refusal, or the loss
  #until = Infinity;
  #isCutOff = false; // from the remote node that has renewed it
  #isEnding = false; // so the end of the lease is no loss
  #stream?: { peer: Peer; connection: Connection };
  #cancelExpiry?: () => void;
  readonly #changed = new Condition();
  readonly #streaming = new AbortController();
  readonly #working = new AbortController();

  constructor(private readonly session: Session, private readonly request: HoldRequest) {}

  /** Runs the function under the lock. `conclude` runs after it, unless the lock was lost. */
  async run<T>(
    work: (held: Held, grant: Grant) => T | PromiseLike<T>,
    conclude?: (thrown?: { error: unknown }) => Promise<void>,
  ): Promise<T> {
    const scoped = scopes.getStore()?.attempt;
    const attempt = scoped?.delivery.isOver ? undefined : scoped;
    const { signal } = this.#working;
    const ends = [this.request.signal, attempt?.signal].map((outer) =>
      onAbort(outer, () => this.#working.abort(outer?.reason)));
    // I2. The calls of a stopped run never settle, so its function may never end.
    const giveUp = (): void => this.#fail(new TimedOut("the run of its task has stopped"));
    ends.push(onAbort(attempt?.signal, () => ends.push(after(this.session.grace, giveUp, false))));
    if (attempt) attempt.pins++; // a suspension would leave the function behind
    try {
      const grant = await this.#acquire();
      const [outcome] = await Promise.allSettled([
        (async () => work({ fence: this.#fence, signal }, grant))(),
      ]);
      await this.#end(() =>
        conclude?.(outcome.status === "rejected" ? { error: outcome.reason } : undefined));
      if (outcome.status === "rejected") throw outcome.reason;
      return outcome.value;
    } finally {
      for (const end of ends) end();
      await this.#release();
      if (attempt) attempt.pins--;
      attempt?.delivery.poke();
    }
  }

  async #end(conclude: () => Promise<void> | undefined): Promise<void> {
    try {
      // After a blocked event loop, a renewal is still unread, or the timer is about to fire.
      while (!this.#failure && sinceBoot() >= this.#until) await pause(1);
      if (this.#failure) throw this.#failure;
      this.#isEnding = true;
      await conclude();
    } catch (error) {
      if (error instanceof StarlingError) { // I3
        if (error.changed === "no") error.changed = "unknown";
        error.message += ` (the function has run under ${this.request.name})`;
      }
      throw error;
    }
  }

  async #acquire(): Promise<Grant> {
    const { session, request: { method, path, fields, wait = 0 } } = this;
    const { signal } = this.#working;
    signal.throwIfAborted();
    session.checkCall(method, path);
    await scopes.getStore()?.step?.prepare?.();
    // An act or a claim takes a write as well as a lease.
    const timeout = Math.max(session.transport.timeout, Number(fields.timeout_ms ?? 0));
    this.#expireIn(wait + 2 * timeout + LAST_PAUSE);
    const forget = onAbort(signal, () => this.#changed.notify());
    void this.#keep(session.headers());
    await this.#changed.until(() => Boolean(this.#grant ?? this.#failure) || signal.aborted);
    forget();
    signal.throwIfAborted(); // also after a refusal
    return this.#grant as Grant;
  }

  /** Resumes the stream with the fencing token when the node is gone. */
  async #keep(headers: string): Promise<void> {
    const { session: { transport }, request: { method, path, fields, wait } } = this;
    const [began, { signal }] = [performance.now(), this.#streaming];
    const onOpen = (peer: Peer, connection: Connection) => (this.#stream = { peer, connection });
    while (!signal.aborted) {
      const wait_ms = wait && Math.max(0, Math.round(wait - (performance.now() - began)));
      const all = { ...fields, wait_ms, fence: this.#fence || undefined };
      try {
        const [target, body] = method === "GET" ? [path + queryOf(all)] : [path, all];
        const streaming = { method, body, headers, signal, onOpen };
        for await (const item of transport.stream<Item>(target, streaming)) {
          if (item.event === "held") this.#renew(item.data);
          if (item.event === "over") throw this.#overError(item.data);
        }
      } catch (error) {
        if (!this.#mayResumeAfter(error)) this.#fail(error as Error);
      }
      const wasCutOff = this.#isCutOff;
      this.#isCutOff = transport.isRemote && this.#fence > 0;
      if (!signal.aborted && (wasCutOff || !this.#isCutOff)) await pause(LAST_PAUSE);
    }
  }

  #mayResumeAfter(error: unknown): boolean {
    const { isClosed, isRemote } = this.session.transport;
    if (isClosed) return false;
    if (ABSENCES.some((kind) => error instanceof kind)) return true;
    if (!this.#fence || !isRemote) return false;
    return error instanceof LeaseLost ? this.#isCutOff : isPassing(error, NoQuorum, Unknown);
  }

  #overError(current: { fence: number; holder?: string }): Error {
    if (this.#fence) return new NotApplied("it was released, or it expired before its renewal");
    const message = `lease ${this.request.name}: ${current.holder || "another agent"} holds it`;
    return new NotApplied(message, { hint: "wait for it with a longer timeout", current });
  }

  #renew(held: { fence: number; until_boot_ms: number }): void {
    [this.#fence, this.#isCutOff] = [held.fence, false];
    this.#expireIn(held.until_boot_ms + (this.#stream?.peer.clockOffset ?? 0) - sinceBoot());
    this.#grant ??= held as Grant;
    this.#changed.notify();
  }

  /** I1 */
  #expireIn(ms: number): void {
    this.#cancelExpiry?.();
    this.#until = sinceBoot() + ms;
    this.#cancelExpiry = after(ms, () => this.#fail(new TimedOut(LATE)));
  }

  #fail(cause: Error): void {
    if (this.#streaming.signal.aborted) return;
    const { name } = this.request;
    const details = { hint: `starling lease show ${name}`, cause };
    const isLoss = this.#fence > 0 && !(cause instanceof LeaseLost);
    const message = `lease ${name} was lost: ${cause.message}`;
    this.#failure = isLoss ? new LeaseLost(message, details) : cause;
    if (!this.#isEnding) this.#working.abort(this.#failure);
    this.#close();
  }

  /** The end of the stream releases it too, but the next caller might be faster. */
  async #release(): Promise<void> {
    const { session: { transport }, request: { name, releasePath } } = this;
    if (this.#fence && !this.#failure) {
      const sending = { safe: true };
      await (releasePath ? transport.call("DELETE", releasePath, undefined, sending) :
        transport.call("POST", pathOf("leases", name, "release"), { fence: this.#fence }, sending)
      ).catch(() => undefined);
    }
    this.#close();
  }

  #close(): void {
    this.#cancelExpiry?.();
    if (this.session.transport.isRemote) this.#stream?.connection.sayGoodbye();
    this.#streaming.abort();
    this.#changed.notify();
  }
}
