// The worker of a skill: it runs the tasks that its node wins.
//
// A task that comes again while its handler still runs, because the node has restarted, does not
// run twice. The handler starts again only if another run has added to the history meanwhile.

import { RETRY_OPTIONS, type RetryOptions } from "../client/offers.js";
import type { Session } from "../client/session.js";
import { Build, type Remedy } from "../deploys/build.js";
import { type Code, rolloutDecline } from "../deploys/rollout.js";
import {
  cut, Decline, FinishUnknown, Invalid, isPassing, isRetryLater, isSignal, reasonOf, Reject, Retry,
  RETRY_LATER, StarlingError,
} from "../errors.js";
import type * as api from "../generated/routes.js";
import { performance } from "../host.js";
import { type Duration, type Fields, fieldsOf, milliseconds, type Schema } from "../options.js";
import { scopeOf, scopes } from "../scope.js";
import { Attempt, type Report, type Worker } from "../steps/attempt.js";
import type { Batch } from "../steps/choices.js";
import { stabilized } from "../steps/computed.js";
import { watchRejections } from "../steps/loose_ends.js";
import { StepLog } from "../steps/step_log.js";
import type { ErrorClasses } from "../steps/stored_errors.js";
import { SUSPEND_AFTER } from "../steps/suspension.js";
import { watchTimers } from "../steps/timers.js";
import { Task } from "../task.js";
import { decode, digestOf, encode, isPlain, pathOf, queryOf } from "../values.js";
import { jsonSchemaOf } from "./json_schema.js";
import { inputOf, Serving, stackOf, UnfitInput } from "./serving.js";
import { Slots } from "./slots.js";

const SCHEMA_MAX = 32 * 1024; // bytes; nodes refuse a longer one
const REMEMBERED_MAX = 256; // results that came too late, in case their tasks come again
const NO_RUN_LIMIT = 30 * 86_400_000; // the node sends this for a task without one
const START_WITHIN = 1000; // of its run limit, and at most 5%, that a task may wait for a slot
const REPORT_WITHIN = 500; // of its run limit that a failed run keeps for its report
const ESCAPED_MAX = 1000;
const UNREPORTED: Partial<Record<Report["action"], string>> = {
  finish: "the result cannot be stored", suspend: "it cannot be suspended",
};
const HAND_OVER: Report = { action: "suspend", fields: {} };

/** What a worker offers for a task. An offer's `prefer` and `require` use it. */
export type Bid = Partial<Omit<api.Bid, "declined">>;

export interface SkillOptions<Input = unknown, Payload = Input> extends RetryOptions {
  /** Checks each payload. A task whose payload does not fit is dead-lettered. */
  input?: Schema<Input, Payload>;
  /** How many tasks run at a time. The default is 1. A task that waits uses no slot. */
  slots?: number;
  /** What the skill does, for people and models. */
  description?: string;
  /** What the `require` of an offer is matched against. */
  labels?: Record<string, unknown>;
  /** The bid for every task, or a function that makes one. It returns undefined to decline. */
  bid?: Bid | ((input: Input) => Bid | undefined | PromiseLike<Bid | undefined>);
  /** After this time, a handler that only waits is suspended. The default is 10 seconds. */
  suspendAfter?: Duration;
  /** Builds of one agent with the same revision continue each other's tasks unaccepted. */
  revision?: string;
  /** How this code differs from the records of earlier code, as in `{ pay: "reuse" }`. */
  changed?: Record<string, Remedy>;
  /** The default of the option `repeatable` for the skill's steps. */
  repeatable?: boolean;
  /** The classes that `instanceof` must find in the copy of a step's error: `{ Declined }`. */
  errors?: ErrorClasses;
}

interface Run {
  attempt: Attempt;
  log: StepLog;
  /** The newest award, if the task has come again. */
  award?: api.Assignment;
  /** The node has stopped it. */
  wasNotified?: boolean;
  done?: Promise<void>;
  stop(why: string): void;
}

export class SkillWorker extends Serving<api.WorkerStream, Run> {
  readonly #worker: Worker;
  readonly #code: Code;
  readonly #identity: Fields;
  readonly #newest = new Map<string, Run>(); // by the id of the task
  readonly #late = new Map<string, Report>();

  /** `texts` are the skill's code. */
  constructor(
    session: Session, skill: string, private readonly options: SkillOptions,
    private readonly handler: (input: unknown, task: Task) => unknown, texts: string[],
    ofAgent: { version?: string; revision?: string },
  ) {
    const own = ["input", "slots", "labels", "bid", "suspendAfter", "revision", "errors"];
    const sent = [...RETRY_OPTIONS, "description", "changed", "repeatable"];
    const fields = fieldsOf("agent.skill", options, sent, own);
    const [{ transport, agent, grace }, { slots = 1, bid, errors = {} }] = [session, options];
    if (!skill || skill.includes(",")) throw new Invalid(`invalid name of a skill: "${skill}"`);
    // The key of a class outlasts a minifier, and its name does not.
    if (!isPlain(errors) || Object.values(errors).some((Kind) => typeof Kind !== "function")) {
      throw new Invalid("the option errors is an object such as { Declined }", { field: "errors" });
    }
    const build = new Build(texts, ofAgent.version);
    const { revision = ofAgent.revision } = options;
    if (revision !== undefined && (typeof revision !== "string" || !revision)) {
      throw new Invalid('the option revision is a string such as "1"', { field: "revision" });
    }
    const identity = { skill, build: build.digest, agent, revision };
    const schema = jsonSchemaOf(options.input);
    const labels = { ...options.labels, starling_payload: digestOf(schema ?? "", 8) };
    super(`skill ${skill}`, session, "/v1/serve", "opened", {
      ...identity, ...fields, slots, session: session.id, grace_ms: Math.max(1, grace),
      labels, schema, ...(typeof bid === "function" ? { bidder: true } : { bid }),
    });
    if (encode(schema ?? null).length > SCHEMA_MAX) this.#dropSchema();
    const suspendAfter = milliseconds("suspendAfter", options.suspendAfter ?? SUSPEND_AFTER);
    this.#worker = {
      transport, agent, slots: new Slots(slots), grace, suspendAfter, build, errors,
      leftRunning: [],
    };
    [this.#code, this.#identity] = [{ build: build.digest, labels }, identity];
    this.farewell = ["/v1/session/drain", { session: session.id }];
    watchRejections();
    watchTimers();
  }

  override get isIdle(): boolean {
    return super.isIdle && !this.#worker.leftRunning.some((isRunning) => isRunning());
  }

  /** Once it is ready, it names the stranded tasks. */
  override async serve(onReady: () => void): Promise<void> {
    while (!this.isClosed) {
      try {
        return await super.serve(() => {
          onReady();
          void this.#warnOfStranded();
        });
      } catch (error) {
        // A node cannot decode a request whose schema has too many levels.
        const isOfSchema = error instanceof StarlingError &&
          (error.field === "schema" || error.code === "call_malformed");
        if (!isOfSchema || !this.#dropSchema()) throw error;
      }
    }
  }

  /** The skill is served without it. Returns false if there was none. */
  #dropSchema(): boolean {
    if (!this.body?.schema) return false;
    this.log("the input's schema is too large or too deep for its tool; use a contract");
    return delete this.body.schema;
  }

  async #warnOfStranded(): Promise<void> {
    const target = `/v1/stranded${queryOf(this.#identity)}`;
    const found = await this.session.transport.call<api.StrandedTasks>("GET", target).catch(String);
    if (typeof found !== "string") for (const { message } of found.items) this.log(message);
  }

  override drain(ms: number): Promise<void> {
    for (const { attempt } of this.jobs) attempt.hurry();
    return super.drain(ms);
  }

  protected override onLost(): void {
    for (const { attempt } of this.jobs) attempt.mayBeForgotten = true;
  }

  protected override onEvent({ event, data }: api.WorkerStream): void {
    if (event === "task") this.#take(data);
    else if (event === "stop") this.#onStop(data);
    else if (event === "bid") void this.#bid(data);
  }

  #onStop({ id, epoch, why }: api.TaskStop): void {
    const run = this.#newest.get(id);
    if (run?.attempt.epoch !== epoch) return;
    run.wasNotified = !run.attempt.delivery.isOver;
    run.stop(why);
  }

  #take(award: api.Assignment): void {
    const earlier = this.#newest.get(award.id);
    if (earlier && !earlier.attempt.stopped && earlier.log.continuesAs(award)) {
      earlier.award = award;
      earlier.attempt.renew(award.epoch);
      return;
    }
    earlier?.stop("lost");
    if (this.isClosed) return;
    const attempt = new Attempt(award, this.#worker);
    const run: Run = { attempt, log: new StepLog(attempt), stop: (why) => attempt.stop(why) };
    this.#newest.set(award.id, run);
    this.begin(run, () => (run.done = this.#do(run, earlier)));
  }

  async #do(run: Run, earlier?: Run): Promise<void> {
    const { attempt, attempt: { assignment: { id, feedback = [] } } } = run;
    // A result is of no use once the task's check has rejected it, or another one.
    const version = `${id} ${feedback.length}`;
    let isOvertaken = false;
    try {
      await earlier?.done?.catch(() => undefined);
      const report = this.#late.get(version) ?? (await this.#execute(run).catch(
        (error: unknown) => failure(`the worker has failed: ${reasonOf(error, 200)}`)));
      this.#late.delete(version);
      if (!report) return;
      const { counts, epoch } = await this.#report(run, report);
      if (counts) attempt.suspension.onStored();
      // A result that is reported without a run would lack its output.
      if (!counts && report.action === "finish" && !attempt.output) this.#late.set(version, report);
      const [oldest = ""] = this.#late.keys();
      if (this.#late.size > REMEMBERED_MAX) this.#late.delete(oldest);
      isOvertaken = report.action !== "finish" && epoch !== attempt.epoch;
    } finally {
      attempt.end();
      if (this.#newest.get(id) === run) {
        this.#newest.delete(id);
        // The award of the next attempt has arrived before the response to the report.
        if (isOvertaken && run.award) this.#take(run.award);
      }
    }
  }

  /** Returns nothing if the end of the stream hands the task back. */
  async #execute(run: Run): Promise<Report | undefined> {
    const { attempt, log, attempt: { assignment, delivery } } = run;
    const limit = assignment.run_limit_ms || NO_RUN_LIMIT;
    const patience = limit < NO_RUN_LIMIT ? Math.min(START_WITHIN, limit / 20) : Infinity;
    const handOver =
      assignment.replay ? HAND_OVER : failure("the worker is busy", { retry_after_ms: 1 });
    let end: { value: unknown } | { error: unknown } | undefined;
    try {
      if (this.isDraining || !(await this.#worker.slots.take(attempt, patience))) return handOver;
      void scopes.run(attempt.scope, async () => {
        try {
          const read = () => inputOf(this.options.input, assignment.payload);
          const input = await stabilized(log, "", assignment.payload, await read(), read);
          const value = await this.handler.call(undefined, input, new Task(log));
          attempt.suspension.onEnd();
          await attempt.loose.checkReturn();
          await log.holding.checkReturn();
          end = { value };
        } catch (error) {
          attempt.suspension.onEnd(error);
          end = { error };
        }
        delivery.changed.notify();
      });
      await delivery.changed.until(() => end !== undefined || attempt.stopped !== "");
      if (attempt.stopped) await this.#awaitStop(run, () => end !== undefined);
      const left = Math.min(this.session.grace, attempt.endsAt - REPORT_WITHIN - performance.now());
      await log.close(end && "error" in end && !attempt.stopped ? Math.max(left, 0) : undefined);
    } finally {
      attempt.locks.close();
      this.#worker.slots.release(attempt);
    }
    await attempt.spent;
    if (attempt.stopped === "closed") return undefined;
    if (run.wasNotified) await this.#sendLateWork(run);
    // The attempt is over already, so this report only frees the slot.
    if (attempt.stopped || !end) return attempt.report ?? failure(`stopped: ${attempt.stopped}`);
    if ("error" in end) return this.#failureOf(run, end.error);
    return { action: "finish", fields: { result: end.value } };
  }

  async #awaitStop({ attempt }: Run, hasEnded: () => boolean): Promise<void> {
    const isStill = (): boolean => hasEnded() || attempt.isFrozen;
    if (await attempt.delivery.changed.until(isStill, this.session.grace, false)) return;
    attempt.leaveRunning("the handler", () => !isStill());
  }

  /** Tells the node what a stopped run has done, so that a compensation can see it. */
  async #sendLateWork({ attempt, log }: Run): Promise<void> {
    const post = (action: string, fields: object): Promise<unknown> => this.session.transport
      .report(`${attempt.path}/${action}`, { ...fields, epoch: attempt.epoch }).catch(String);
    const last = await this.#lastChoices(attempt);
    if (last.choices.length) await post("begin", last);
    for (const [name, text] of log.executor.sent) await post("step", { name, value: decode(text) });
  }

  async #failureOf({ attempt, log }: Run, error: unknown): Promise<Report> {
    const reason = reasonOf(error);
    if (error instanceof Decline) {
      return { action: "decline", fields: error.final ? { reason, final: true } : { reason } };
    }
    if (error instanceof UnfitInput) {
      const fields = await rolloutDecline(this.session, attempt.assignment, this.#code, reason)
        .catch((cause: unknown) => (isPassing(cause) ? { reason } : undefined));
      if (fields) return { action: "decline", fields };
    }
    const traceback = stackOf(error);
    if (isRetryLater(error)) this.log(`task ${attempt.assignment.id} has to wait: ${reason}`);
    else if (!isSignal(error)) {
      this.log(`the handler failed on task ${attempt.assignment.id}: ${traceback}`);
    }
    const misled = log.failures.misled(error, attempt.choices);
    if (misled) return failure(reason, { ...misled.fields, traceback });
    const behind = log.failures.behind(error);
    const escaped = [...new Set(behind.flatMap((each) => each.names))].slice(0, ESCAPED_MAX);
    const named = attempt.assignment.replay ? { escaped } : {};
    if (error instanceof Retry) {
      const later = { retry_after_ms: error.after, retry_for_ms: error.retryFor };
      return failure(reason, { ...named, ...later });
    }
    if (isRetryLater(error)) return failure(reason, { ...named, retry_after_ms: RETRY_LATER });
    const retry = !(error instanceof Reject) && !behind.some((each) => each.isFinal);
    return failure(reason, { ...named, retry, traceback, step: escaped[0] });
  }

  /**
   * Reports for the newest award. A report that cannot be sent becomes a failure, and that becomes
   * a plain one without choices, because the run would otherwise keep its slot for ever.
   */
  async #report(
    run: Run, report: Report, isBare = false,
  ): Promise<{ counts: boolean; epoch: string }> {
    const [{ attempt }, { action, fields }] = [run, report];
    for (;;) {
      // The stored results imply the other choices of a run that finishes.
      const needsChoices = action === "finish" ? attempt.choices.areUrgent :
        action === "suspend" || (attempt.choices.all.length > 0 && !attempt.stopped);
      let { epoch } = attempt;
      try {
        const choices = needsChoices && attempt.assignment.replay && !isBare
          ? await this.#lastChoices(attempt) : {};
        await attempt.output?.flush();
        ({ epoch } = attempt);
        if (action === "finish") attempt.output?.throwRefusal();
        const body = { ...fields, ...choices, epoch };
        const path = `${attempt.path}/${action}`;
        const { counts = false } = await this.session.transport.report(path, body);
        if (counts || epoch === attempt.epoch) return { counts, epoch };
      } catch (error) {
        // The node keeps such a result, and goes on offering it.
        if (error instanceof FinishUnknown) return { counts: true, epoch };
        // With "yes", the node has failed the attempt itself.
        const isFailed = error instanceof StarlingError && error.changed === "yes";
        if (isPassing(error) || isFailed || isBare) throw error;
        const what = UNREPORTED[action] ?? `${reasonOf(fields.reason, 128)}; the report is refused`;
        const reason = cut(`${what}: ${reasonOf(error)}`);
        attempt.warn(reason);
        const plain = failure(reason, { retry: action !== "finish" && fields.retry !== false });
        const { epoch: last } = await this.#report(run, plain, !UNREPORTED[action]);
        return { counts: true, epoch: last };
      }
    }
  }

  /** The choices that go with a report. Those that do not fit are sent ahead of it. */
  async #lastChoices(attempt: Attempt): Promise<Batch["fields"]> {
    for (const { choices } = attempt; ;) {
      const [batch, { epoch }] = [choices.batch(), attempt];
      if (!batch.hasMore) return batch.fields;
      // The report matters more than the choices.
      await this.session.transport.report(`${attempt.path}/begin`, { ...batch.fields, epoch })
        .catch(String);
      if (epoch === attempt.epoch) choices.acknowledge(batch);
    }
  }

  async #bid({ id, payload, task, traceparent }: api.BidRequest): Promise<void> {
    const { input, bid } = this.options;
    const scope = scopeOf(`a bid for task ${task}`, traceparent);
    const outcome = await this.outcomeOf(scope, async () => {
      try {
        return typeof bid === "function" ? await bid(await inputOf(input, payload)) : bid;
      } catch (error) {
        // The worker that wins such a task dead-letters it with the reason.
        if (error instanceof UnfitInput) return {};
        if (error instanceof Decline) return { declined: true, reason: reasonOf(error) };
        throw error;
      }
    });
    const post = (path: string, fields: object): Promise<unknown> =>
      this.session.transport.call("POST", pathOf("bids", id) + path, fields, { safe: true });
    const sent = outcome.end === "done" ? post("", { bid: outcome.value ?? { declined: true } }) :
      post("/fail", { reason: outcome.reason });
    await sent.catch((error: unknown) => this.log(`a bid was not submitted: ${reasonOf(error)}`));
  }
}

function failure(reason: string, fields: object = {}): Report {
  return { action: "fail", fields: { reason, retry: true, ...fields } };
}
