// What a handler starts and does not await at once: calls, and promises that fail.
//
// JavaScript has no scope that owns a promise, so a run watches for these itself.
//
// Invariants:
//   I1  A rejection in a handler never ends the process. If nothing handles it, it fails the run.
//   I2  No call is dropped, and no event is taken from a later wait, without a message.
//   I3  No task ends as done after the block of a lock that has lost a race unaborted.
//
// The races of I2 and I3 are those that the promise of a call can see (handed.ts).

import type { Event } from "../client/events.js";
import { cut, Reject } from "../errors.js";
import type { NewWait } from "../generated/routes.js";
import { nextTick, setImmediate, shared } from "../host.js";
import { scopes } from "../scope.js";
import { encode } from "../values.js";
import { stackOf } from "../workers/serving.js";
import type { Attempt } from "./attempt.js";
import { shellWord } from "./failures.js";
import { Handed, type Race } from "./handed.js";

const OWN_MODE = /--unhandled-rejections[= ](warn|none)/;

/** The promise that the handler has for a call. It exists as soon as the call has been made. */
interface Handle {
  promise?: Handed<unknown>;
}

/** A call of the handler. */
interface Made {
  fields: Partial<NewWait> & { name: string };
  signal?: AbortSignal;
  /** The calls that had ended before it was made. */
  ended: number;
  /** Node.js may collect the source of a combined signal, so this is noted at once. */
  hasTimeout: boolean;
  /** Equal for the waits that the handler starts together. */
  turn: number;
  handle: Handle;
}

/** A lock whose function has begun. */
interface Entered {
  name: string;
  handle?: Handle;
  signal?: AbortSignal;
}

const handledLate = shared("handledLate", () => new WeakSet<object>());

/** Node.js runs the listener in the scope of the code that has made the promise. */
export function watchRejections(): void {
  const watched = shared("watchedProcesses", () => new WeakSet<object>());
  if (watched.has(process)) return;
  watched.add(process);
  process.on("rejectionHandled", (promise) => handledLate.add(promise));
  process.on("unhandledRejection", (error, promise) => {
    const attempt = scopes.getStore()?.attempt;
    if (attempt) return attempt.loose.addRejection(error, () => handledLate.has(promise));
    // Without this listener, Node.js would end the process.
    const mayEnd = !OWN_MODE.test(`${process.execArgv.join(" ")} ${process.env.NODE_OPTIONS}`);
    if (mayEnd && process.listenerCount("unhandledRejection") === 1) throw error;
  });
}

export class LooseEnds {
  /** How many calls the handler has made. */
  calls = 0;
  readonly #made = new Set<Made>(); // whose promises have not settled
  readonly #handles = new Map<string, Handle>(); // of the latest call under each name
  readonly #taken: [Made, Event][] = [];
  readonly #locks: Entered[] = [];
  readonly #rejections: { error: unknown; isHandled: () => boolean }[] = [];
  #handing?: Handle;
  #ended = 0;
  #turn = 0;

  constructor(private readonly attempt: Attempt) {}

  /** An open wait whose signal is a timer. Without this mark, the timer shows when it fires. */
  get limitedWait(): string | undefined {
    return [...this.#made].find((each) => each.hasTimeout)?.fields.name;
  }

  /** I1 */
  addRejection(error: unknown, isHandled: () => boolean): void {
    if (isHandled()) return;
    if (this.attempt.delivery.isOver) this.attempt.warn(`nothing has handled ${stackOf(error)}`);
    this.#rejections.push({ error, isHandled });
  }

  /** Gives the handler the promise of a method of its task, which makes a call at once. */
  hand<T>(method: () => Promise<T>): Promise<T> {
    const handle: Handle = (this.#handing = {});
    if (!scopes.getStore()?.step) this.calls++;
    const promise = new Handed(method(), this);
    [handle.promise, this.#handing] = [promise, undefined];
    return promise;
  }

  /** Makes a call, or a further try of it. */
  async make<T>(fields: Made["fields"], work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const handle = this.#handing ?? this.#handles.get(fields.name) ?? {};
    const hasTimeout = Boolean(fields.kind && signal && isTimeout(signal));
    const made = { fields, signal, hasTimeout, handle, ended: this.#ended, turn: this.#turn };
    this.#handles.set(fields.name, handle);
    this.#made.add(made);
    if (fields.kind === "event") nextTick(() => this.#turn++);
    try {
      const value = await work();
      if (fields.kind === "event" && value) this.#taken.push([made, value as unknown as Event]);
      return value;
    } finally {
      this.#made.delete(made);
      this.#ended++;
    }
  }

  /** I3. Returns whether the task was refused. */
  enterLock(name: string, signal?: AbortSignal): boolean {
    this.#locks.push({ name, handle: this.#handles.get(name), signal });
    // A rival that is no call wins unseen, and then the handler goes on to other calls.
    const isDoubtful = (race: Race): boolean =>
      !signal && race.members === 1 && race.since < this.calls;
    return this.#refuseLost(this.#locks.slice(-1), isDoubtful);
  }

  #refuseLost(locks: Entered[], isDoubtful: (race: Race) => boolean): boolean {
    const { name } =
      locks.find((x) => !x.signal?.aborted && x.handle?.promise?.isLost(isDoubtful)) ?? {};
    if (name === undefined) return false;
    this.attempt.refuse(name, `the lock "${name}" has lost a race, and was not given up; pass it ` +
      `a timeout, or abort its signal, and requeue the task with --from-step ${shellWord(name)}`);
    return true;
  }

  /** I1 to I3, for a handler that has returned. The calls that are open will be cancelled. */
  async checkReturn(): Promise<void> {
    if (this.attempt.stopped) return;
    // Node.js tells late of one that was handled.
    if (this.#rejections.length) await new Promise((next) => setImmediate(next));
    for (const { error, isHandled } of this.#rejections) if (!isHandled()) throw error;
    if (this.#refuseLost(this.#locks, () => true)) return;
    const left = [...this.#made].filter((x) => !x.signal?.aborted && x.fields.kind !== "sleep");
    if (!left.length) return;
    const names = cut(encode(left.map((each) => each.fields.name)), 128);
    const isForgotten = ({ fields, ended }: Made): boolean =>
      ended === this.#ended && !this.attempt.choices.latest("began", fields.name);
    if (left.some(isForgotten)) throw new Reject(`the handler has not awaited ${names}`);
    this.attempt.warn(`the handler has returned before ${names}, which is cancelled`);
  }

  /** I2. The loser of a race stays open unless its signal is aborted. */
  checkRivals(): void {
    const { choices, delivery } = this.attempt;
    for (const { fields: { name, types, subject, since_ms }, turn, handle } of this.#made) {
      if (!types || delivery.open.get(name)?.choice || isLost(handle)) continue;
      const fits = (type: string, about = subject): boolean =>
        types.includes(type) && (subject ?? about) === about;
      const [loser] = this.#taken.find(([made, event]) =>
        made.fields.name !== name && fits(event.type, event.subject) &&
        event.time >= String(since_ms ?? "") && isLost(made.handle)) ?? [];
      const rival = loser ?? [...this.#made].find(({ fields, ...made }) =>
        fields.types?.some((type) => fits(type, fields.subject)) && !choices.earlier.has(name) &&
        ((made.turn < turn && !made.signal) || isLost(made.handle)));
      if (!rival) continue;
      const old = rival.fields.name;
      const deed = loser ? "has lost a race, and then taken" : "may take";
      return this.attempt.refuse(old, `the wait "${old}" ${deed} the event of "${name}"; abort ` +
        `its signal after the race, and requeue the task with --from-step ${shellWord(old)}`);
    }
  }
}

/** It reads private marks of Node.js, also on the signals that AbortSignal.any has combined. */
function isTimeout(signal: AbortSignal): boolean {
  const marks = new Map(Object.getOwnPropertySymbols(signal)
    .map((key) => [key.description, Reflect.get(signal, key) as unknown]));
  const sources = [...(marks.get("kSourceSignals") ?? []) as Iterable<WeakRef<AbortSignal>>];
  return marks.get("kTimeout") === true ||
    sources.flatMap((each) => each.deref() ?? []).some(isTimeout);
}

function isLost({ promise }: Handle): boolean {
  return promise?.isLost() === true;
}
