// The worker of a skill: it runs the tasks that its node wins.
//
// A task that comes again while its handler still runs, because the node has restarted, does not
// run twice. The handler starts again only if another run has added to the history meanwhile.

import type { Session } from "../client/session.js";
import type { Build, Remedy } from "../deploys/build.js";
import { rolloutDecline } from "../deploys/rollout.js";
import { cut, Decline, isPassing, isSignal, reasonOf, Reject, Retry } from "../errors.js";
import { FinishUnknown, Invalid } from "../generated/errors.js";
import type { Assignment, BidRequest, TaskStop, WorkerStream } from "../generated/routes.js";
import { type Duration, limitOf, milliseconds, type Schema } from "../options.js";
import { scopeOf, scopes } from "../scope.js";
import { StarlingError } from "../starling_error.js";
import { Attempt, type Report, type Worker } from "../steps/attempt.js";
import { StepLog } from "../steps/step_log.js";
import type { ErrorClass } from "../steps/stored_errors.js";
import { Task } from "../task.js";
import { pathOf, queryOf } from "../transport/peer.js";
import { decode, digestOf, encode } from "../values.js";
import { inputOf, Serving, stackOf, UnfitInput } from "./serving.js";
import { Slots } from "./slots.js";

const SUSPEND_AFTER = 10_000;
const TARGET_MAX = 15_000; // bytes of a path and its query; a node reads 16 KiB of headers
const REMEMBERED_MAX = 256; // results that came too late, in case their tasks come again
const NO_RUN_LIMIT = 30 * 86_400_000; // the node sends this for a task without one
const START_WITHIN = 1000; // of its run limit, and at most 5%, that a task may wait for a slot
const REPORT_WITHIN = 500; // of its run limit that a failed run keeps for its report
const ESCAPED_MAX = 1000;
const HAND_OVER: Report = { action: "suspend", fields: {} };

/** What a worker offers for a task. An offer's `prefer` and `require` use it. */
export interface Bid {
  cost?: number;
  /** The expected run time. */
  seconds?: number;
  /** From 0 to 1. */
  confidence?: number;
  reason?: string;
}

export interface SkillOptions<Input = unknown, Payload = Input> {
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
  /** A task is dead-lettered after this many failures, unless its offer or the policy differs. */
  attempts?: number;
  /** A task is retried until this long after its first failure. */
  retryFor?: Duration;
  /** The delay after the first failure of a task. */
  backoffMin?: Duration;
  /** The longest delay after a failure. */
  backoffMax?: Duration;
  /** Continues the tasks that a deploy has stopped, as in `{ pay: "reuse" }`. */
  changed?: Record<string, Remedy>;
  /** The handler gets a copy of a step's error. List the classes that `instanceof` must find. */
  errors?: readonly ErrorClass[];
}

export const SKILL_OPTIONS = [
  "input", "slots", "description", "labels", "bid", "suspendAfter", "attempts", "retryFor",
  "backoffMin", "backoffMax", "changed", "errors",
];

export interface Definition {
  skill: string;
  options: SkillOptions;
  handler: (input: unknown, task: Task) => unknown;
  build: Build;
}

interface Run {
  attempt: Attempt;
  log: StepLog;
  /** The newest award, if the task has come again. */
  award?: Assignment;
  /** The node has stopped it. */
  wasNotified?: boolean;
  done?: Promise<void>;
  stop(why: string): void;
}

export class SkillWorker extends Serving<Run> {
  readonly #definition: Definition;
  readonly #worker: Worker;
  readonly #labels: Record<string, unknown>;
  readonly #target: string;
  readonly #newest = new Map<string, Run>(); // by the id of the task
  readonly #late = new Map<string, Report>();

  constructor(session: Session, grace: number, definition: Definition) {
    super(`skill ${definition.skill}`, session, grace);
    const { skill, options, options: { slots = 1, bid }, build } = definition;
    if (!skill || skill.includes(",")) throw new Invalid(`invalid name of a skill: "${skill}"`);
    const suspendAfter = milliseconds("suspendAfter", options.suspendAfter ?? SUSPEND_AFTER);
    const { transport, agent } = session;
    const schema = jsonSchemaOf(options.input);
    this.#definition = definition;
    this.#worker = { transport, agent, slots: new Slots(slots), grace, suspendAfter };
    const code = { starling_build: build.digest, starling_payload: digestOf(schema ?? "", 8) };
    this.#labels = { ...options.labels, ...code };
    const target = "/v1/serve" + queryOf({
      skill, slots, agent, session: session.id, grace_ms: Math.max(1, grace),
      description: options.description, labels: this.#labels, attempts: options.attempts,
      retry_for_ms: limitOf("retryFor", options.retryFor),
      backoff_min_ms: limitOf("backoffMin", options.backoffMin),
      backoff_max_ms: limitOf("backoffMax", options.backoffMax),
      ...(typeof bid === "function" ? { bidder: true } : { bid }),
    });
    const whole = target + queryOf({ schema }).replace("?", "&");
    this.#target = whole.length <= TARGET_MAX ? whole : target;
  }

  override drain(ms: number): Promise<void> {
    for (const { attempt } of this.jobs) attempt.hurry();
    return super.drain(ms);
  }

  protected override farewell(): [string, object] {
    return ["/v1/session/drain", { session: this.session.id }];
  }

  protected async read(): Promise<void> {
    const onLost = (): void => this.jobs.forEach(({ attempt }) => (attempt.mayBeForgotten = true));
    const streaming = { signal: this.closing.signal, onLost };
    const events = this.session.transport.events<WorkerStream>(() => this.#target, streaming);
    for await (const item of events) {
      if (item.event === "task") this.#take(item.data);
      else if (item.event === "stop") this.#onStop(item.data);
      else if (item.event === "bid") void this.#bid(item.data);
      else if (item.event === "opened") this.onOpened();
    }
  }

  #onStop({ id, epoch, why }: TaskStop): void {
    const run = this.#newest.get(id);
    if (run?.attempt.epoch !== epoch) return;
    run.wasNotified = !run.attempt.delivery.isOver;
    run.stop(why);
  }

  #take(award: Assignment): void {
    const earlier = this.#newest.get(award.id);
    if (earlier && !earlier.attempt.stopped && earlier.log.continuesAs(award)) {
      earlier.award = award;
      earlier.attempt.renew(award.epoch);
      return;
    }
    earlier?.stop("lost");
    if (this.isClosed) return;
    const { build, options } = this.#definition;
    const attempt = new Attempt(award, this.#worker);
    const log = new StepLog(attempt, build, options.errors ?? []);
    const run: Run = { attempt, log, stop: (why) => attempt.stop(why) };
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
      const report = this.#late.get(version) ?? (await this.#execute(run));
      this.#late.delete(version);
      if (!report) return;
      const { counts, epoch } = await this.#report(run, report);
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
      const { handler, options } = this.#definition;
      void scopes.run(attempt.scope, async () => {
        try {
          const input = await inputOf(options.input, assignment.payload);
          end = { value: await handler(input, new Task(log)) };
        } catch (error) {
          end = { error };
        }
        delivery.changed.notify();
      });
      await delivery.changed.until(() => end !== undefined || attempt.stopped !== "");
      if (attempt.stopped) await this.#awaitStop(run, () => end !== undefined);
      const left = Math.min(this.grace, attempt.endsAt - REPORT_WITHIN - performance.now());
      await log.close(end && "error" in end && !attempt.stopped ? Math.max(left, 0) : undefined);
    } finally {
      attempt.locks.close();
      this.#worker.slots.release(attempt);
    }
    if (attempt.stopped === "closed") return undefined;
    if (run.wasNotified) await this.#sendLateWork(run);
    if (attempt.report?.action === "suspend") {
      attempt.report.fields.diverged = log.path.report(false);
    }
    // The attempt is over already, so this report only frees the slot.
    if (attempt.stopped || !end) return attempt.report ?? failure(`stopped: ${attempt.stopped}`);
    if ("error" in end) return this.#failureOf(run, end.error);
    return { action: "finish", fields: { result: end.value, diverged: log.path.report(true) } };
  }

  async #awaitStop({ attempt }: Run, hasEnded: () => boolean): Promise<void> {
    const isStill = (): boolean => hasEnded() || attempt.isFrozen;
    if (await attempt.delivery.changed.until(isStill, this.grace, false)) return;
    attempt.warn(`the handler ignores task.signal (${attempt.stopped}), and is left running`);
  }

  /** Tells the node what a stopped run has done, so that a compensation can see it. */
  async #sendLateWork({ attempt, log }: Run): Promise<void> {
    const post = (action: string, fields: object): Promise<unknown> => this.session.transport
      .report(`${attempt.path}/${action}`, { ...fields, epoch: attempt.epoch }).catch(String);
    for (let hasMore = true; hasMore;) {
      const batch = attempt.choices.batch();
      if (batch.fields.choices.length) await post("begin", batch.fields);
      attempt.choices.acknowledge(batch);
      ({ hasMore } = batch);
    }
    for (const [name, text] of log.executor.sent) await post("step", { name, value: decode(text) });
  }

  async #failureOf({ attempt, log }: Run, error: unknown): Promise<Report> {
    const reason = reasonOf(error);
    if (error instanceof Decline) return { action: "decline", fields: { reason } };
    if (error instanceof UnfitInput) {
      const why = await rolloutDecline(this.session, attempt.assignment, this.#labels, reason)
        .catch((cause: unknown) => (isPassing(cause) ? reason : undefined));
      if (why) return { action: "decline", fields: { reason: why } };
    }
    const traceback = stackOf(error);
    if (!isSignal(error)) {
      this.log(`the handler failed on task ${attempt.assignment.id}: ${traceback}`);
    }
    const misled = log.failures.misled(error, attempt.choices);
    if (misled) return failure(reason, { ...misled.fields, traceback });
    const behind = log.failures.behind(error);
    const escaped = [...new Set(behind.flatMap((each) => each.names))].slice(0, ESCAPED_MAX);
    const named = attempt.assignment.replay ? { escaped } : {};
    if (error instanceof Retry) return failure(reason, { ...named, retry_after_ms: error.after });
    const retry = !(error instanceof Reject) && !behind.some((each) => each.isFinal);
    return failure(reason, { ...named, retry, traceback, step: escaped[0] });
  }

  /** Reports for the newest award. A result that cannot be sent becomes a failure. */
  async #report(run: Run, report: Report): Promise<{ counts: boolean; epoch: string }> {
    const [{ attempt }, { action, fields }] = [run, report];
    for (;;) {
      const choices = await this.#lastChoices(attempt, action);
      await attempt.output?.flush();
      const { epoch } = attempt;
      try {
        if (action === "finish") attempt.output?.throwRefusal();
        const body = { ...fields, ...choices, epoch };
        const counts = await this.session.transport.report(`${attempt.path}/${action}`, body);
        if (counts || epoch === attempt.epoch) return { counts, epoch };
      } catch (error) {
        // The node keeps such a result, and goes on offering it.
        if (error instanceof FinishUnknown) return { counts: true, epoch };
        // With "yes", the node has failed the attempt itself.
        const isFailed = error instanceof StarlingError && error.changed === "yes";
        if (isPassing(error) || isFailed || action === "fail" || action === "decline") throw error;
        const what = action === "finish" ? "the result cannot be stored" : "it cannot be suspended";
        const reason = cut(`${what}: ${reasonOf(error)}`);
        attempt.warn(reason);
        const { epoch: last } =
          await this.#report(run, failure(reason, { retry: action !== "finish" }));
        return { counts: true, epoch: last };
      }
    }
  }

  /** The choices that go with a report. Those that do not fit are sent ahead of it. */
  async #lastChoices(attempt: Attempt, action: Report["action"]): Promise<object> {
    const { choices, stopped, assignment } = attempt;
    // The stored results imply the other choices of a run that finishes.
    const isNeeded = action === "finish" ? choices.areUrgent :
      action === "suspend" || (choices.all.length > 0 && !stopped);
    while (isNeeded && assignment.replay) {
      const [batch, { epoch }] = [choices.batch(), attempt];
      if (!batch.hasMore) return batch.fields;
      // The report matters more than the choices.
      await this.session.transport.report(`${attempt.path}/begin`, { ...batch.fields, epoch })
        .catch(String);
      if (epoch === attempt.epoch) choices.acknowledge(batch);
    }
    return {};
  }

  async #bid({ id, payload, task, traceparent }: BidRequest): Promise<void> {
    const { input, bid } = this.#definition.options;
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

/** The JSON Schema of a validator that implements Standard JSON Schema, for the skill's tool. */
function jsonSchemaOf(schema?: Schema): string | undefined {
  const standard = schema?.["~standard"] as { jsonSchema?: { input(options: object): unknown } };
  try {
    return standard.jsonSchema && encode(standard.jsonSchema.input({ target: "draft-2020-12" }));
  } catch {
    return undefined; // there is no validator, or JSON Schema cannot express its type
  }
}
