// What a handler starts and does not await at once: calls, timers and promises that fail.
//
// JavaScript has no scope that owns a promise, so a run watches for these itself.
//
// Invariants:
//   I1  A run is not suspended while its handler waits for something that a replay would not find.
//   I2  A rejection in a handler never ends the process. If nothing handles it, it fails the run.
//   I3  No call is dropped, and no event is taken from a later wait, without a message.
//   I4  No task ends as done after the block of a lock that has lost a race unaborted.

import { createHook } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Event } from "../client/events.js";
import { cut, Reject } from "../errors.js";
import type { NewWait } from "../generated/routes.js";
import { type Scope, scopes } from "../scope.js";
import { encode } from "../values.js";
import { stackOf } from "../workers/serving.js";
import type { Attempt } from "./attempt.js";
import type { Call } from "./call.js";
import { shellWord } from "./failures.js";
import { type Link, linkOf, Promises, watchPromises } from "./promises.js";

const IO_WITHIN = 60_000; // of a run; I/O that wins a race again may also never end
const OWN_MODE = /--unhandled-rejections[= ](warn|none)/;

/** The members of a timer of Node.js that say whether it will fire once more. */
interface Timer {
  _destroyed?: boolean;
  _repeat?: number | null;
}

/** A call of the handler. */
interface Made {
  fields: Partial<NewWait> & { name: string };
  signal?: AbortSignal;
  /** The calls that had ended before it was made. */
  ended: number;
  /** Equal for the waits that the handler starts together. */
  turn: number;
  link: Link;
}

const unhandled = new WeakMap<object, () => void>(); // forgets the rejection of a promise
let isWatching = false;

/** Node.js runs both the hook and the listener in the scope of the code that they concern. */
export function watchHandlers(): void {
  if (isWatching) return;
  isWatching = true;
  watchPromises();
  createHook({
    init(_id, type, _trigger, timer) {
      const scope = type === "Timeout" ? scopes.getStore() : undefined;
      if (scope?.promises && !scope.step) scope.attempt?.loose.addTimer(timer);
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

export class LooseEnds {
  readonly promises = new Promises();
  readonly #made = new Set<Made>(); // whose promises have not settled
  readonly #taken: [Made, Event][] = [];
  readonly #locks: { name: string; result: object; signal?: AbortSignal }[] = []; // entered ones
  readonly #rejections = new Map<object, unknown>();
  #timers: Timer[] = [];
  #ended = 0;
  #turn = 0;

  constructor(private readonly attempt: Attempt) {}

  /** I1 */
  get keepRun(): boolean {
    return this.promises.areBusy || this.hasTimer;
  }

  addTimer(timer: object): void {
    this.#timers = [...this.#timers.filter((each) => !each._destroyed), timer];
  }

  /** I2 */
  addRejection(promise: object, error: unknown): void {
    if (this.attempt.delivery.isOver) this.attempt.warn(`nothing has handled ${stackOf(error)}`);
    this.#rejections.set(promise, error);
    unhandled.set(promise, () => this.#rejections.delete(promise));
  }

  /** Makes a call of the handler, whose own promises and timers are not watched. */
  make<T>(fields: Made["fields"], scope: Scope, work: () => Promise<T>, signal?: AbortSignal) {
    const promise = scopes.run({ ...scope, promises: undefined }, async () => {
      try {
        const value = await work();
        if (fields.kind === "event" && value) this.#taken.push([made, value as unknown as Event]);
        return value;
      } finally {
        this.#made.delete(made);
        this.#ended++;
      }
    });
    const link = this.promises.addCall(promise);
    const made = { fields, signal, link, ended: this.#ended, turn: this.#turn };
    this.#made.add(made);
    if (fields.kind !== "event") return promise;
    process.nextTick(() => this.#turn++);
    // Most steps have no race of events, and watching would slow their work.
    if (scope.step) scope.promises = this.promises;
    return promise;
  }

  /** I4. `result` is the promise of the block. Returns whether the task was refused. */
  enterLock(name: string, result: object, signal?: AbortSignal): boolean {
    this.#locks.push({ name, result, signal });
    return this.#refuseLost(this.#locks.slice(-1));
  }

  #refuseLost(locks = this.#locks): boolean {
    const { name } = locks.find((x) => !x.signal?.aborted && linkOf(x.result)?.isLost()) ?? {};
    if (name === undefined) return false;
    this.attempt.refuse(name, `the lock "${name}" has lost a race, and was not given up; pass it ` +
      `a timeout, or abort its signal, and requeue the task with --from-step ${shellWord(name)}`);
    return true;
  }

  /** I2 to I4, for a handler that has returned. The calls that are open will be cancelled. */
  async checkReturn(): Promise<void> {
    if (this.#rejections.size) await nextTurn(); // Node.js tells late of one that was handled
    for (const error of this.#rejections.values()) throw error;
    if (this.#refuseLost()) return;
    const left = [...this.#made].filter((x) => !x.signal?.aborted && x.fields.kind !== "sleep");
    if (!left.length) return;
    const names = cut(encode(left.map((each) => each.fields.name)), 128);
    const isForgotten = ({ fields, ended }: Made): boolean =>
      ended === this.#ended && !this.attempt.choices.latest("began", fields.name);
    if (left.some(isForgotten)) throw new Reject(`the handler has not awaited ${names}`);
    this.attempt.warn(`the handler has returned before ${names}, which is cancelled`);
  }

  /** A recorded outcome must not win the race that it has lost to a timer or to I/O. */
  hasLostBefore({ name, kind }: Call): boolean {
    const { age, choices } = this.attempt;
    if (!choices.earlier.has(name) || !this.keepRun) return false;
    const { link, signal } = [...this.#made].find((each) => each.fields.name === name) ?? {};
    // The link does not show a race around an async function, and I3 needs that for an event.
    if (!link?.isInRace() && (kind !== "event" || signal)) return false;
    return (this.hasTimer || age < IO_WITHIN) && choices.wasOvertaken(name);
  }

  /** I3. The loser of a race stays open unless its signal is aborted. */
  checkRivals(): void {
    const { choices, delivery } = this.attempt;
    for (const { fields: { name, types, subject, since_ms }, turn, link } of this.#made) {
      if (!types || delivery.open.get(name)?.choice || link.isLost()) continue;
      const fits = (type: string, about = subject): boolean =>
        types.includes(type) && (subject ?? about) === about;
      const [loser] = this.#taken.find(([made, event]) =>
        made.fields.name !== name && fits(event.type, event.subject) &&
        event.time >= String(since_ms ?? "") && made.link.isLost()) ?? [];
      const rival = loser ?? [...this.#made].find(({ fields, ...made }) =>
        fields.types?.some((type) => fits(type, fields.subject)) && !choices.earlier.has(name) &&
        ((made.turn < turn && !made.signal) || made.link.isLost()));
      if (!rival) continue;
      const old = rival.fields.name;
      const deed = loser ? "has lost a race, and then taken" : "may take";
      return this.attempt.refuse(old, `the wait "${old}" ${deed} the event of "${name}"; abort ` +
        `its signal after the race, and requeue the task with --from-step ${shellWord(old)}`);
    }
  }

  get hasTimer(): boolean {
    return this.#timers.some((each) => !each._destroyed && !each._repeat);
  }
}
