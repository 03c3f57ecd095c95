// What a handler starts and does not await at once: calls, timers and promises that fail.
//
// JavaScript has no scope that owns a promise, so a run watches for these itself.
//
// Invariants:
//   I1  A run is not suspended while its handler waits for something that a replay would not find.
//   I2  A rejection in a handler never ends the process. If nothing handles it, it fails the run.
//   I3  No call is dropped, and no event is taken from a later wait, without a message.

import { createHook } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import { cut, Reject } from "../errors.js";
import type { NewWait } from "../generated/routes.js";
import { scopes } from "../scope.js";
import { isOwnTimer } from "../timing.js";
import { encode } from "../values.js";
import { stackOf } from "../workers/serving.js";
import type { Attempt } from "./attempt.js";

const OWN_MODE = /--unhandled-rejections[= ](warn|none)/;

/** The members of a timer of Node.js that say whether it will fire once more. */
interface Timer {
  _destroyed?: boolean;
  _repeat?: number | null;
}

/** A call whose promise has not settled. */
interface Made {
  fields: Partial<NewWait> & { name: string };
  signal?: AbortSignal;
  /** The calls that had ended before it was made. */
  ended: number;
}

const unhandled = new WeakMap<object, () => void>(); // forgets the rejection of a promise
let isWatching = false;

/** Node.js runs both the hook and the listener in the scope of the code that they concern. */
export function watchHandlers(): void {
  if (isWatching) return;
  isWatching = true;
  createHook({
    init(_id, type, _trigger, timer) {
      const scope = type === "Timeout" && !isOwnTimer ? scopes.getStore() : undefined;
      if (scope && !scope.step) scope.attempt?.loose.addTimer(timer);
    },
  }).enable();
  process.on("rejectionHandled", (promise) => unhandled.get(promise)?.());
  process.on("unhandledRejection", (error, promise) => {
    const attempt = scopes.getStore()?.attempt;
    if (attempt) return attempt.loose.addRejection(promise, error);
    // Without this listener, Node.js would end the process.
    const mayEnd = !OWN_MODE.test(`${process.execArgv.join(" ")} ${process.env.NODE_OPTIONS}`);
    if (mayEnd && process.listenerCount("unhandledRejection") === 1) throw error;
  });
}

/** `await` calls the method `then` of every promise but the built-in one. */
class Watched<T> extends Promise<T> {
  static override readonly [Symbol.species] = Promise;
  onAwaited?: () => void;

  override then<A, B>(...callbacks: Parameters<Promise<T>["then"]>): Promise<A | B> {
    this.onAwaited?.();
    return super.then(...callbacks) as Promise<A | B>;
  }
}

export class LooseEnds {
  readonly #made = new Set<Made>();
  readonly #overtaken = new Set<Made>(); // by a sleep that began with them, as in a race
  readonly #unawaited = new Set<object>();
  readonly #rejections = new Map<object, unknown>();
  #timers: Timer[] = [];
  #ended = 0;

  constructor(private readonly attempt: Attempt) {}

  /** I1. Without a wait that it awaits, the handler is busy with something else. */
  get keepRun(): boolean {
    const { size } = this.#unawaited;
    return this.#pendingTimers().some((x) => !x._repeat) || (size > 0 && size >= this.#made.size);
  }

  addTimer(timer: object): void {
    this.#timers = [...this.#pendingTimers(), timer];
  }

  /** I2 */
  addRejection(promise: object, error: unknown): void {
    if (this.attempt.delivery.isOver) this.attempt.warn(`nothing has handled ${stackOf(error)}`);
    this.#rejections.set(promise, error);
    unhandled.set(promise, () => this.#rejections.delete(promise));
  }

  /** The promise of a wait, which notices when the handler awaits it. */
  watch<T>(wait: Promise<T>): Promise<T> {
    const forget = (): void => void this.#unawaited.delete(wait);
    const watched = new Watched<T>((resolve) => resolve(wait.finally(forget)));
    this.#unawaited.add(wait);
    watched.onAwaited = forget;
    return watched;
  }

  /** Notes a call. Returns a function for its end. */
  enter(fields: Made["fields"], signal?: AbortSignal): () => void {
    const made = { fields, signal, ended: this.#ended };
    if (fields.kind === "event" && !this.attempt.choices.earlier.has(fields.name)) {
      this.#checkRivals(fields);
    }
    this.#made.add(made);
    return () => {
      this.#made.delete(made);
      this.#ended++;
      for (const other of fields.kind === "sleep" ? this.#made : []) {
        if (other.ended === made.ended) this.#overtaken.add(other);
      }
    };
  }

  /** I2 and I3, for a handler that has returned. The calls that are open will be cancelled. */
  async checkReturn(): Promise<void> {
    if (this.#rejections.size) await nextTurn(); // Node.js tells late of one that was handled
    for (const error of this.#rejections.values()) throw error;
    const left = [...this.#made].filter((x) => !x.signal?.aborted && x.fields.kind !== "sleep");
    if (!left.length) return;
    const names = cut(encode(left.map((each) => each.fields.name)), 128);
    const isForgotten = ({ fields, ended }: Made): boolean =>
      ended === this.#ended && !this.attempt.choices.latest("began", fields.name);
    if (left.some(isForgotten)) throw new Reject(`the handler has not awaited ${names}`);
    this.attempt.warn(`the handler has returned before ${names}, which is cancelled`);
  }

  #pendingTimers(): Timer[] {
    return this.#timers.filter((each) => !each._destroyed);
  }

  /** I3. The loser of a race stays open unless its signal is aborted. */
  #checkRivals({ name, types = [], subject }: Made["fields"]): void {
    const older = [...this.#made].filter((each) => each.ended < this.#ended);
    const rival = [...older, ...this.#overtaken].find(({ fields, signal }) =>
      !signal && fields.types?.some((type) => types.includes(type)) &&
      (fields.subject ?? subject) === (subject ?? fields.subject));
    if (!rival) return;
    throw new Reject(`the wait "${rival.fields.name}" may take the event of "${name}"; give it ` +
      "a signal, and abort that if it loses a race");
  }
}
