// One run of a task as its node sees it: its requests, its slot and its suspension.
//
//     working ──only waits──> slot is lent ──suspendAfter──> stopped ──> reported as suspended
//        ^──── takes a slot ─────┴── a wait ends, or a step begins
//
// Invariants:
//   I1  After `counts: false` no request returns, unless the task is awarded to this run again.
//   I2  A run is suspended only on waits that it has opened under its present epoch, or on one
//       sleep that the suspension opens. A suspension without waits hands the task over.

import type { Build } from "../deploys/build.js";
import { cut, errorOf, isPassing, NoQuorum, TimedOut, Unknown } from "../errors.js";
import type { Assignment, BeginReport } from "../generated/routes.js";
import { performance, wallClock } from "../host.js";
import type { Fields } from "../options.js";
import { causeHeader, type Scope, scopeOf } from "../scope.js";
import { after, LAST_PAUSE, pause, Turns } from "../timing.js";
import type { Transport } from "../transport/transport.js";
import { pathOf } from "../values.js";
import type { Slots } from "../workers/slots.js";
import { type Call, RunOver } from "./call.js";
import { Choices, firstFitting } from "./choices.js";
import { Delivery } from "./delivery.js";
import { Listener } from "./listener.js";
import { RunLocks } from "./locks.js";
import { LooseEnds } from "./loose_ends.js";
import { Order } from "./order.js";
import { RunOutput } from "./output.js";
import type { ErrorClasses } from "./stored_errors.js";
import { Suspension } from "./suspension.js";
import { Timers } from "./timers.js";

const LIMIT_MARGIN = 5000; // that a suspension gets before the run limit, or half of a short one
const SUSPENDED_WAITS_MAX = 256; // more may not fit the task's record
const SLEEP_MAX = 366 * 86_400_000;
const CALLS_MAX = 32; // concurrent requests of a run
const NAMES_MAX = 1000; // in one request
const BEGIN_BYTES = 256 * 1024;
const CURRENT_FOR = 250; // milliseconds for which the mesh's confirmation replaces /begin
const PINNED_LOOK = 100; // between two checks of a run that cannot be suspended yet
const OVER = new RunOver("the run is over");
const AWARD_WITHIN = 5000; // for a node that has restarted to award the task again

export interface Report {
  action: "finish" | "fail" | "decline" | "suspend";
  fields: Fields;
}

/** What the runs of one skill share. */
export interface Worker {
  transport: Transport;
  agent: string;
  slots: Slots;
  grace: number;
  suspendAfter: number;
  build: Build;
  errors: ErrorClasses;
  /** Each says whether a function that has ignored its signal still runs. */
  leftRunning: (() => boolean)[];
}

export class Attempt {
  readonly path: string;
  readonly choices: Choices;
  readonly delivery: Delivery;
  readonly locks = new RunLocks(this);
  readonly loose = new LooseEnds(this);
  readonly order: Order;
  readonly suspension: Suspension;
  readonly timers = new Timers();
  readonly scope: Scope;
  /** When the run limit ends, on the clock of performance.now(). */
  readonly endsAt: number;
  epoch: string;
  output?: RunOutput;
  /** Why the run must stop, or "". */
  stopped = "";
  /** What a stopped run reports, whatever its handler does. */
  report?: Report;
  /** The handler awaits a call that never settles. */
  isFrozen = false;
  isDraining = false;
  /** Then it is not known which chunks a new award would need. */
  isSaving = false;
  /** The node has restarted. */
  mayBeForgotten = false;
  isLent = false;
  /** The calls of mesh.offer() that the handler awaits. The node lends its slot to them. */
  offers = 0;
  /** The reasons for which it cannot be suspended. */
  pins = 0;
  /** It is fulfilled when the requests of spend() have ended. */
  spent = Promise.resolve();
  readonly #stopping = new AbortController();
  readonly #ending = new AbortController();
  readonly #listener = new Listener(this);
  readonly #turns = new Turns(CALLS_MAX);
  readonly #began = performance.now();
  readonly #suspendBy: number;
  #confirmed: number;
  #idleSince = 0;
  #cancelTimer?: () => void;
  #isReturning = false;

  constructor(readonly assignment: Assignment, readonly worker: Worker) {
    const limit = assignment.run_limit_ms || Infinity;
    this.path = pathOf("tasks", assignment.id);
    this.epoch = assignment.epoch;
    this.choices = new Choices(assignment);
    this.delivery = new Delivery(this, this.choices);
    this.order = new Order(this);
    this.suspension = new Suspension(this);
    this.scope = { ...scopeOf(`task ${assignment.id}`, assignment.traceparent), attempt: this };
    this.endsAt = performance.now() + limit;
    this.#suspendBy = this.endsAt - Math.min(LIMIT_MARGIN, limit / 2);
    this.#confirmed = assignment.replay?.sent_ms ?? 0;
    if (assignment.feedback?.length && assignment.steps?.length) this.output = new RunOutput(this);
  }

  /** It is aborted when the run is stopped. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** It is aborted when the run makes no more requests. */
  get ended(): AbortSignal {
    return this.#ending.signal;
  }

  /** In milliseconds. */
  get age(): number {
    return performance.now() - this.#began;
  }

  warn(text: string): void {
    this.worker.transport.log(`task ${this.assignment.id}: ${text}`);
  }

  /** The task was awarded again, and the run goes on. */
  renew(epoch: string): void {
    this.epoch = epoch;
    this.#confirmed = 0;
    this.output?.renew();
    this.#listener.cancel();
    for (const call of [...this.delivery.listening.values()]) this.delivery.begin(call);
    this.delivery.changed.notify();
  }

  /** From now on, the run is handed over as soon as it only waits, or calls another step. */
  hurry(): void {
    this.isDraining = true;
    this.delivery.poke();
  }

  stop(why: string, report?: Report): void {
    if (this.stopped) return;
    this.stopped = why;
    this.report = report;
    this.isFrozen ||= this.delivery.isBlocked;
    this.end();
    const reason = new DOMException(`the run was stopped: ${why}`, "AbortError");
    for (const call of [...this.delivery.running]) this.abortFunction(call, reason);
    for (const call of this.delivery.open.values()) this.freeze(call.inside);
    this.#stopping.abort(reason);
    this.worker.slots.changed.notify();
  }

  /** Dead-letters the task because of this call, whatever the handler catches. */
  refuse(step: string, reason: string): void {
    const fields = { reason: cut(reason), retry: false, step, escaped: [step] };
    this.stop("lost", { action: "fail", fields });
  }

  /** The handler, or the function of this step, will never get further. */
  freeze(step?: Call): void {
    this.isFrozen = true;
    for (let each = step; each; each = each.inside) this.delivery.release(each);
    this.delivery.changed.notify();
  }

  /** Tells a step's function to stop. It keeps the slot until it has, or for the grace period. */
  abortFunction(step: Call, reason: unknown): void {
    const { delivery, worker } = this;
    if (step.aborted || !step.isInFunction) return;
    step.abort(reason);
    const isGone = (): boolean => !delivery.running.has(step);
    void delivery.changed.until(isGone, worker.grace, false).then((hasEnded) => {
      if (!hasEnded) this.leaveRunning(`the step "${step.name}"`, () => step.isInFunction);
      delivery.release(step);
    });
  }

  leaveRunning(what: string, isRunning: () => boolean): void {
    this.warn(`${what} ignores its signal, and is left running`);
    this.worker.leftRunning = [...this.worker.leftRunning.filter((each) => each()), isRunning];
  }

  end(): void {
    this.delivery.end();
    this.#listener.cancel();
    this.#cancelTimer?.();
    this.#ending.abort(OVER);
  }

  /** If the run has lent its slot, this asks for one, and pokes the delivery when it comes. */
  hasSlot(): boolean {
    if (!this.isLent) return true;
    if (this.#isReturning) return false;
    if (this.worker.slots.tryReturn(this)) return true;
    this.#isReturning = true;
    void this.worker.slots.takeBack(this).then(() => {
      this.#isReturning = false;
      this.delivery.changed.notify();
      this.delivery.poke();
    });
    return false;
  }

  /** Returns when the run has a slot, or is over. */
  async resume(): Promise<void> {
    if (this.hasSlot()) return;
    this.delivery.poke();
    await this.delivery.changed.until(() => this.delivery.isOver || this.hasSlot());
  }

  /** Whether the mesh has confirmed the run so recently that a step needs no /begin. */
  isCurrent(): boolean {
    const age = wallClock() - this.#confirmed; // this clock also runs while a machine sleeps
    return age >= 0 && age < CURRENT_FOR && !this.isDraining && !this.locks.lackLease;
  }

  /** Whether further steps are left to another worker. */
  handsOver(): boolean {
    return this.isDraining && this.#maySuspend();
  }

  /** Passes each call to Delivery.begun() or Delivery.ended(). */
  async begin(calls: Call[]): Promise<void> {
    const { delivery } = this;
    const wait = calls[0]?.fields;
    const nap = wait?.kind === "sleep" ? (wait.duration_ms ?? 0) : 0;
    const isNap = nap > 0 && nap <= SLEEP_MAX && delivery.open.size === 1 && !delivery.running.size;
    const isDue = isNap && !this.suspension.patience && !this.timers.pending.length;
    if (wait && isDue && !this.isDraining && this.#maySuspend()) {
      return this.suspension.begin([wait.name], { wait }, true);
    }
    const steps = calls.filter((call) => call.kind === "step");
    if (steps.length && this.locks.lackLease) {
      await this.locks.takeLeases().catch((error: Error) => {
        for (const step of steps) delivery.ended(step, error);
      });
    }
    const left = calls.filter((call) => !call.outcome && delivery.isOpen(call));
    while (left.length) {
      const group = firstFitting(left.slice(0, NAMES_MAX), BEGIN_BYTES, (x) => x.fields ?? x.name);
      await this.#beginGroup(left.splice(0, group.length));
    }
    for (const step of steps) if (!step.outcome) delivery.begun(step);
  }

  async #beginGroup(calls: Call[]): Promise<void> {
    const steps = calls.filter((call) => !call.fields).map((call) => call.name);
    const waits = calls.flatMap((call) => call.fields ?? []);
    let report: BeginReport;
    try {
      report = await this.store("begin", { steps, waits });
    } catch (error) {
      // Only the call that has caused the error gets it.
      for (const call of calls) {
        if (calls.length > 1) await this.#beginGroup([call]);
        else this.delivery.ended(call, error as Error);
      }
      return;
    }
    const refused = new Map(report.refused.map((each) => [each.name, errorOf(each.error)]));
    const ended = new Map(report.steps.map((each) => [each.name, each]));
    for (const call of calls) {
      const outcome = refused.get(call.name) ?? ended.get(call.name);
      if (outcome) this.delivery.ended(call, outcome);
      else if (call.fields) this.delivery.begun(call);
    }
  }

  /** Sends a request that counts even if the run is over. The run's report waits for it. */
  spend(action: "charge" | "settle" | "usage", fields: Fields): Promise<void> {
    const sending = this.#spend(action, fields);
    const ended = sending.catch((error: unknown) => {
      const amount = (fields.amount ?? fields.spent) as string | undefined;
      if (amount) this.warn(`the limit may lack the ${amount} that was spent: ${String(error)}`);
    });
    this.spent = this.spent.then(() => ended);
    return sending;
  }

  /** A restarted node adds to the task's cost only when it has the run again. */
  async #spend(action: string, fields: Fields): Promise<void> {
    const { epoch } = this;
    await this.#sendSpent(action, fields);
    const adds = action === "usage" || "amount" in fields;
    if (!adds || this.delivery.isOver || (!this.mayBeForgotten && epoch === this.epoch)) return;
    await this.awaitReceipts().catch(() => undefined); // a stopped run may still close its log
    await this.#sendSpent(action, fields);
  }

  async #sendSpent(action: string, fields: Fields): Promise<void> {
    const { transport } = this.worker;
    for (let until = Infinity; ; await pause(LAST_PAUSE)) {
      try {
        const body = { ...fields, epoch: this.epoch };
        await transport.call("POST", `${this.path}/${action}`, body, { safe: true });
        return;
      } catch (error) {
        if (this.delivery.isOver) until = Math.min(until, performance.now() + AWARD_WITHIN);
        const isLast = transport.isClosed || performance.now() >= until;
        if (isLast || !isPassing(error, NoQuorum, Unknown)) throw error;
      }
    }
  }

  /** Sends the run's choices with a request. */
  store(action: "begin" | "step" | "save", fields: object): Promise<BeginReport> {
    return this.#turns.run(() => this.request(action, fields));
  }

  /** A node that has restarted knows a step's receipts only when it has the run again. */
  readonly awaitReceipts = async (): Promise<void> => {
    if (!this.mayBeForgotten) return;
    await this.store("begin", {});
    this.mayBeForgotten = false;
  };

  /** Repeats the request until the node accepts it under the newest epoch (I1). */
  async request<T = BeginReport>(action: string, fields: object, signal?: AbortSignal): Promise<T> {
    const { choices, delivery, worker: { transport } } = this;
    const headers = causeHeader(this.scope);
    const hasChoices = action !== "await" && action !== "admit";
    let waits = action === "await" ? Infinity : undefined;
    while (!delivery.isOver && !transport.isClosed && !signal?.aborted) {
      if (hasChoices && this.output) await this.output.flush();
      this.isSaving ||= action === "save" && this.output !== undefined;
      const [epoch, sentAt] = [this.epoch, wallClock()];
      const batch = hasChoices ? choices.batch() : undefined;
      const now = batch?.hasMore ? "begin" : action;
      const body = { ...(batch?.hasMore ? {} : fields), ...batch?.fields, epoch };
      const sending =
        { safe: true, headers, waits, signal: signal ?? (waits ? this.ended : signal) };
      let report: BeginReport;
      try {
        report = await transport.call("POST", `${this.path}/${now}`, body, sending);
      } catch (error) {
        if (!isPassing(error, NoQuorum, Unknown)) throw error;
        if (error instanceof TimedOut) waits = Infinity; // as without a quorum; this frees the pool
        await pause(LAST_PAUSE);
        continue;
      }
      if (epoch !== this.epoch || delivery.isOver) continue;
      if (!report.counts) {
        this.#confirmed = 0;
        const isDecided = (): boolean => epoch !== this.epoch || delivery.isOver;
        if (!(await delivery.changed.until(isDecided, AWARD_WITHIN))) this.stop("lost");
        continue;
      }
      if (batch) choices.acknowledge(batch);
      if (batch && now === "begin") choices.takeStrikes(batch.fields.choices, report.struck);
      if (report.suspend) this.isDraining = true;
      if (batch?.hasMore) continue;
      if (action === "step" || action === "save") this.#confirmed = sentAt; // by a quorum
      return report as T;
    }
    throw OVER;
  }

  /** The handler has settled, and nothing can be delivered. */
  rest(): void {
    const { fresh, handovers, listening, running } = this.delivery;
    this.#cancelTimer?.();
    if (!running.size && (fresh.size || handovers) && this.handsOver()) return this.#handOver();
    if (!running.size && (listening.size || this.#isReturning)) this.#idle();
    if (!this.stopped) this.#listener.update(this.isLent && !this.#isReturning);
  }

  #idle(): void {
    const { delivery, suspension } = this;
    const now = performance.now();
    if (!this.isLent) {
      this.#idleSince = now;
      this.worker.slots.lend(this);
    }
    const names = [...delivery.listening.keys()];
    if (!this.#isReturning && names.length > SUSPENDED_WAITS_MAX) return;
    // A worker that drains could not wake the task, and the next one has time for its other work.
    if (this.handsOver()) return this.#handOver();
    const leftOf = (ms: number): number => Math.min(this.#idleSince + ms, this.#suspendBy) - now;
    const left = leftOf(suspension.patience);
    if (left <= 0 && this.#maySuspend()) {
      if (this.#isReturning) return this.#handOver();
      // Otherwise an outcome waits for the rival that has won its race.
      const isEarly = leftOf(suspension.outsideWithin) > 0;
      const mustStay = delivery.isActive ||
        suspension.staysForTimer(names, isEarly, now + leftOf(suspension.timersWithin));
      if (!mustStay) return suspension.begin(names, { names }, isEarly);
      if (this.stopped) return;
    }
    this.#cancelTimer = after(left > 0 ? left : PINNED_LOOK, () => delivery.poke());
  }

  #maySuspend(): boolean {
    return !(this.pins || this.offers || this.delivery.dormant.size);
  }

  #handOver(): void {
    this.stop("suspended", { action: "suspend", fields: {} });
  }
}
