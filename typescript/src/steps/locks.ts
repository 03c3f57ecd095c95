// The leases under which one run uses its task's locks (docs/internals/design/locks.md).
//
// A task keeps a lock when it moves, but its old run may not know that it has been replaced. The
// lease makes that run stop before another one starts.
//
// Invariants:
//   I1  In the block of a lock, a step begins only with the lock's lease.
//   I2  A run that loses a lease is stopped and handed over, which costs no attempt.

import { Conflict, isPassing, LeaseLost, NoQuorum, Unknown } from "../errors.js";
import type { HoldStream } from "../generated/routes.js";
import { after, Condition, LAST_PAUSE, pause, sinceBoot } from "../timing.js";
import type { Connection } from "../transport/connection.js";
import type { Peer } from "../transport/peer.js";
import { pathOf, queryOf, randomId } from "../values.js";
import type { Attempt } from "./attempt.js";

const TERM = 5000; // the node extends it where the voters are far away
const WAIT = 3_600_000; // of one request for the lease

export class RunLocks {
  readonly #held = new Map<string, { blocks: Set<object>; lease?: Lease }>();

  constructor(private readonly attempt: Attempt) {}

  get lackLease(): boolean {
    return this.#held.size > 0 && [...this.#held.keys()].some((key) => !this.fence(key));
  }

  /** The task holds the lock, so the next step has to take its lease. */
  enter(key: string, block: object): void {
    const held = this.#held.get(key) ?? { blocks: new Set<object>() };
    held.blocks.add(block);
    this.#held.set(key, held);
  }

  leave(key: string, block: object): void {
    const held = this.#held.get(key);
    if (!held?.blocks.delete(block) || held.blocks.size) return;
    held.lease?.release();
    this.#held.delete(key);
  }

  close(): void {
    for (const { lease } of this.#held.values()) lease?.release();
    this.#held.clear();
  }

  /** Returns 0 if the run does not have the lease. */
  fence(key: string): number {
    return this.#held.get(key)?.lease?.fence ?? 0;
  }

  /** I1. It waits for an earlier run to release a lease, or for its expiry. */
  async takeLeases(): Promise<void> {
    for (const [key, held] of this.#held) {
      const lease = (held.lease ??= new Lease(this.attempt, key));
      await lease.changed.until(() => lease.fence > 0 || lease.isOver);
      if (!lease.refusal) continue;
      held.lease = undefined;
      throw lease.refusal;
    }
  }
}

/** The node renews it while its stream is open. */
class Lease {
  fence = 0;
  refusal?: Error;
  readonly changed = new Condition();
  readonly #ending = new AbortController();
  #stream?: { peer: Peer; connection: Connection };
  #cancelExpiry?: () => void;

  constructor(private readonly attempt: Attempt, key: string) {
    void this.#keep(pathOf("holds", `starling/task-lock/${key}`));
  }

  get isOver(): boolean {
    return this.#ending.signal.aborted;
  }

  release(): void {
    this.#cancelExpiry?.();
    if (this.attempt.worker.transport.isRemote) this.#stream?.connection.sayGoodbye();
    this.#ending.abort();
    this.changed.notify();
  }

  /** Resumes the stream with the fencing token when the node is gone. */
  async #keep(path: string): Promise<void> {
    const { transport, agent } = this.attempt.worker;
    const fields = { holder: agent, term_ms: TERM, wait_ms: WAIT, session: randomId() };
    const onOpen = (peer: Peer, connection: Connection) => (this.#stream = { peer, connection });
    while (!this.isOver) {
      const target = path + queryOf({ ...fields, fence: this.fence || undefined });
      try {
        const streaming = { signal: this.#ending.signal, onOpen };
        for await (const item of transport.stream<HoldStream>(target, streaming)) {
          if (item.event === "held") this.#renew(item.data);
          if (item.event === "over" && this.fence) this.#lose();
        }
      } catch (error) {
        const passes = isPassing(error, Conflict, NoQuorum, Unknown);
        const isLost = error instanceof LeaseLost && this.fence > 0 && !transport.isRemote;
        if (!passes || isLost || transport.isClosed) this.#lose(error as Error);
      }
      if (!this.isOver) await pause(LAST_PAUSE);
    }
  }

  #renew(held: { fence: number; term_ms: number; until_boot_ms: number }): void {
    const left = held.until_boot_ms + (this.#stream?.peer.clockOffset ?? 0) - sinceBoot();
    this.#cancelExpiry?.();
    this.#cancelExpiry = after(Math.min(left, held.term_ms), () => this.#lose());
    this.fence = held.fence;
    this.changed.notify();
  }

  /** I2 */
  #lose(cause?: Error): void {
    if (this.isOver) return;
    if (this.fence) this.attempt.stop("lost", { action: "suspend", fields: {} });
    else this.refusal = cause;
    this.release();
  }
}
