// Makes a run repeat the record before it does anything new (docs/internals/design/deploys.md).
//
// The node says which recorded calls a run owes. While some are unreached, a new call is *held*,
// as is a call that differs from its record. The node then admits it, or stops the run.
//
// Invariants:
//   I1  A held call leaves no trace in the task's log.
//   I2  A run with a held call is not suspended, because no wait may ever resume it.
//   I3  A stopping run begins no new call outside its running steps.
//   I4  A held call that takes over a record still wins the race that the record has won.

import { cut, reasonOf } from "../errors.js";
import type {
  AdmitReport, Assignment, Divergence, RecordedCall, TaskStepKind,
} from "../generated/routes.js";
import { performance } from "../host.js";
import type { Scope } from "../scope.js";
import type { StepLog } from "../steps/step_log.js";
import { pause } from "../timing.js";
import { differenceOf, type Mark, type Wanted } from "./marks.js";

const LOOK = 10;
const QUIET = 1000; // for changed code to reach a record whose calls were made one at a time
const ASK_AGAIN = 250;
const STEPS_WITHIN = 300_000; // for running steps to end; one of them may wait for the held call
const NAMES_MAX = 1000; // in one request

interface Held {
  call: { name: string; kind: TaskStepKind; differs?: string };
  scope: Scope;
  wasAsked?: boolean;
  release: (recorded: string) => void;
}

/** `starling-mesh replay` sees the calls of a run through this. */
export interface Observer {
  attach(log: StepLog): void;
  /** `name` is the one under which the call is recorded. */
  follow(call: Wanted, name: string): void;
}

export const observers = new WeakMap<Assignment, Observer>();

export class Holding {
  /** The names whose step keys the handler has read. */
  readonly keysRead = new Set<string>();
  readonly #calls: Map<string, RecordedCall>;
  readonly #left: Map<string, RecordedCall>; // those that the run still owes
  readonly #aliases: Map<string, string>;
  readonly #held = new Set<Held>();
  readonly #added = new Set<string>(); // the calls inside these steps are added too
  readonly #takers = new Map<string, string>(); // the handler's first name for each record
  #keepsOrder = true; // I4
  #isDeciding = false;
  #isStopping = false;

  constructor(private readonly log: StepLog) {
    const { path = [], aliases = [] } = log.attempt.assignment.replay ?? {};
    this.#calls = new Map(path.map((call) => [call.name, call]));
    this.#left = new Map([...this.#calls].filter(([, call]) => call.owed));
    this.#aliases = new Map(aliases.map(({ name, recorded }) => [name, recorded]));
    log.attempt.delivery.lastReplayable = () => this.#lastReplayable();
    observers.get(log.attempt.assignment)?.attach(log);
  }

  /** The recorded calls that the run still owes. */
  get unreached(): string[] {
    return [...this.#left.keys()];
  }

  get owesCalls(): boolean {
    return this.#left.size > 0;
  }

  /** The name under which a call is recorded. */
  nameOf(name: string): string {
    return this.#aliases.get(name) ?? name;
  }

  noteSavedRead(): void {
    for (const call of this.#left.values()) if (call.unless_saved) this.#left.delete(call.name);
  }

  /** A try that has failed owes none of the calls inside it. */
  noteFailure(step: string): void {
    for (const { name, inside } of this.#left.values()) {
      const around = new Set([inside]);
      for (const each of around) around.add(this.#calls.get(each)?.inside ?? "");
      if (around.has(step)) this.#left.delete(name);
    }
  }

  /** Returns when the call may be made, with the name under which it is recorded. */
  async follow(call: Wanted, scope: Scope): Promise<string> {
    const { choices } = this.log.attempt;
    let name = this.nameOf(call.name);
    const isKnown = this.#calls.has(name) || choices.knows(name) ||
      choices.latest("began", name) !== undefined;
    if (!isKnown && !this.#mayBegin(scope)) name = await this.#hold(call, scope);
    if (!isKnown && !this.#calls.has(name) && this.owesCalls) this.#added.add(name);
    this.#left.delete(name);
    if (this.#calls.has(name) && !this.#takers.has(name)) this.#takers.set(name, call.name);
    const differs = this.#differenceOf(call, name);
    if (differs) name = await this.differs(call, differs, scope);
    observers.get(this.log.attempt.assignment)?.follow(call, name);
    return name;
  }

  /** Returns the name of the record if the call must use it, and a new name if it runs anew. */
  async differs(call: Pick<Wanted, "name" | "kind">, why: string, scope: Scope): Promise<string> {
    const [old, name] = [this.nameOf(call.name), await this.#hold(call, scope, cut(why))];
    if (name !== old) this.#withdraw(old);
    return name;
  }

  /** The call's record is taken. If another name has it, a declaration is wrong. */
  async stopIfShared(call: Wanted, scope: Scope): Promise<void> {
    const name = this.nameOf(call.name);
    const first = this.#takers.get(name) ?? call.name;
    if (first === call.name) return;
    const why = `shared: both "${first}" and "${call.name}" would get the record of "${name}"`;
    await this.#hold(call, scope, cut(why));
  }

  /** Stops the run of a handler that has returned before a recorded call. */
  async checkReturn(): Promise<void> {
    if (!this.owesCalls || this.log.attempt.stopped) return;
    const { stop } = await this.#ask([], true);
    if (stop) await this.#decline(stop);
  }

  #differenceOf(call: Wanted, name: string): string | undefined {
    const { recorded, attempt: { choices } } = this.log;
    const [record, began] = [this.#calls.get(name), choices.latest("began", name)];
    const kind = recorded.get(name)?.kind ?? record?.kind;
    // The record of a try that has failed binds no later try.
    const isBinding = choices.isOpen(name) || (recorded.has(name) && !choices.wasTried(name));
    if (!isBinding || choices.willFail(name)) return undefined;
    if (kind && kind !== call.kind) return `it is recorded as a ${kind}, and now is a ${call.kind}`;
    return differenceOf(Object(began?.value ?? record?.mark) as Mark, call.mark);
  }

  /** I3. No fallback may begin while a call that differs is held. */
  #mayBegin({ step }: Scope): boolean {
    if (step) return !this.owesCalls || this.#added.has(step.call.name);
    return !(this.owesCalls || this.#isStopping || [...this.#held].some((x) => x.call.differs));
  }

  async #hold(call: Pick<Wanted, "name" | "kind">, scope: Scope, differs?: string) {
    const { attempt } = this.log;
    const [name, { kind }] = [this.nameOf(call.name), call];
    attempt.pins++; // I2
    const recorded = await new Promise<string>((release) => {
      this.#held.add({ call: { name, kind, differs }, scope, release });
      if (!this.#isDeciding) void this.#decide();
    });
    attempt.pins--;
    if (recorded !== name) this.#aliases.set(call.name, recorded);
    attempt.delivery.poke();
    await this.log.check(`the call "${name}"`, scope);
    return recorded;
  }

  async #decide(): Promise<void> {
    const { attempt, attempt: { delivery } } = this.log;
    this.#isDeciding = true;
    try {
      for (let [progress, since, next] = [NaN, 0, 0]; this.#held.size && !delivery.isOver;) {
        await pause(LOOK);
        for (const each of this.#held) {
          if (!each.call.differs && this.#mayBegin(each.scope)) this.#release(each);
        }
        const now = performance.now();
        if (progress !== this.#progress || delivery.isActive) since = now;
        progress = this.#progress;
        const isSettled = now >= next && now - since >= this.#patience(since);
        const held = this.#toAsk(isSettled);
        if (!held.length) continue;
        await this.#admit(held, isSettled);
        if (isSettled) next = performance.now() + ASK_AGAIN;
      }
    } catch (error) {
      const reason = cut(`a held call cannot be admitted: ${reasonOf(error)}`);
      if (!delivery.isOver) attempt.stop("lost", { action: "fail", fields: { reason } });
    }
    for (const each of this.#held) this.#release(each); // the run is over, so they never settle
    this.#isDeciding = false;
  }

  /** Without unreached calls, the node would admit those that only wait for one that differs. */
  #toAsk(isSettled: boolean): Held[] {
    const due = [...this.#held].filter((x) => x.call.differs ?? this.owesCalls);
    return due.filter((x) => isSettled || !x.wasAsked).slice(0, NAMES_MAX);
  }

  /** It rises whenever the run reaches a record or makes a choice. */
  get #progress(): number {
    return this.log.attempt.choices.all.length - this.#left.size;
  }

  /** The time without progress after which the other branches have settled. */
  #patience(since: number): number {
    const { assignment, choices, endsAt, suspension, worker } = this.log.attempt;
    if (this.#hasWorkingSteps()) return STEPS_WITHIN;
    // Nothing shows a branch that works outside steps, so the record says whether one is likely.
    const isUnchanged = assignment.replay?.owner?.build === worker.build.digest;
    const hasBranches = isUnchanged || choices.all.some((each) => each.concurrent);
    return Math.min(hasBranches ? suspension.outsideWithin : QUIET, (endsAt - since) / 2);
  }

  async #admit(held: Held[], isSettled: boolean): Promise<void> {
    const { delivery } = this.log.attempt;
    const progress = this.#progress;
    const { admitted, stop } = await this.#ask(held, isSettled);
    const names = new Map(admitted.map(({ name, recorded }) => [name, recorded]));
    for (const each of held) {
      const recorded = names.get(each.call.name);
      each.wasAsked = true;
      if (recorded !== undefined) this.#release(each, recorded);
    }
    if (!stop) return;
    if (!held.some((each) => each.call.differs)) {
      if (progress !== this.#progress) return; // another branch has moved on meanwhile
      if (this.#keepsOrder) { // a later outcome may still lead to the unreached calls
        this.#keepsOrder = false;
        return delivery.poke();
      }
    }
    [this.#isStopping, this.#keepsOrder] = [true, false];
    delivery.poke();
    const until = performance.now() + STEPS_WITHIN;
    while (!delivery.isOver && this.#hasWorkingSteps() && performance.now() < until) {
      await pause(LOOK);
    }
    await this.#decline(stop);
  }

  #ask(held: Held[], settled: boolean): Promise<AdmitReport> {
    const calls = held.map(({ call }) => ({ ...call, key_read: this.keysRead.has(call.name) }));
    const unreached = this.unreached.slice(0, NAMES_MAX);
    return this.log.attempt.request<AdmitReport>("admit", { unreached, settled, calls });
  }

  #release(held: Held, recorded = held.call.name): void {
    this.#held.delete(held);
    held.release(recorded);
  }

  async #decline({ reason, call, recorded, next }: Divergence): Promise<void> {
    const { attempt, attempt: { choices, delivery } } = this.log;
    // If this fails, a later run makes these choices again.
    if (choices.unsent().length) {
      await delivery.blocked(() => attempt.store("begin", {})).catch(String);
    }
    if (delivery.isOver) return;
    attempt.worker.transport.log(`task ${attempt.assignment.id} is stopped: ${reason}\n${next}`);
    const fields = { reason, diverged: { call, recorded, next } };
    attempt.stop("diverged", { action: "decline", fields });
  }

  /** I4. A running step may need any outcome. */
  #lastReplayable(): number {
    const { choices } = this.log.attempt;
    if (!this.#held.size || !this.#keepsOrder || this.#hasWorkingSteps()) return Infinity;
    const kinds = new Set([...this.#held].map(({ call }) => call.kind));
    for (const { name, kind } of this.#left.values()) {
      if (kinds.has(kind)) return choices.indexOfOutcome(name);
    }
    return Infinity;
  }

  /** A step around a held call or an open wait cannot end by itself. */
  #hasWorkingSteps(): boolean {
    const { open, running, listening, dormant } = this.log.attempt.delivery;
    const beginning = [...open.values()].filter((x) => x.kind === "step" && !x.outcome);
    const working = new Set([...running, ...beginning.filter((call) => !dormant.has(call))]);
    const waiting = [...listening.values()].map((call) => call.inside);
    for (let step of [...waiting, ...[...this.#held].map(({ scope }) => scope.step?.call)]) {
      for (; step; step = step.inside) working.delete(step);
    }
    return working.size > 0;
  }

  /** No code would read the outcome of a wait that has been replaced, or end its block. */
  #withdraw(name: string): void {
    const { recorded, attempt: { choices } } = this.log;
    const kind = this.#calls.get(name)?.kind ?? choices.latest("began", name)?.kind ?? "step";
    if (!recorded.has(name)) {
      if (kind === "step" || !choices.isOpen(name)) return;
      choices.note("gave_up", name, { open_ms: 0, kind }, true);
    } else if (["lock", "reservation"].includes(kind) && !choices.latest("released", name)) {
      // The new block settles what the old one has spent.
      choices.note("released", name, { value: kind === "lock" ? {} : { spent: "0" } }, true);
    }
  }
}
