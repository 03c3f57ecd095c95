// The handlers of events: a subscriber gets every event, and a group's consumers divide them.
//
// The node counts attempts, backs off and times handlers out. A consumer only reports each outcome.

import { type Event, eventOf, type From, fromOf, readEvents } from "../client/events.js";
import type { Session } from "../client/session.js";
import { cut, isPassing, reasonOf } from "../errors.js";
import { Invalid, ScopeMissing } from "../generated/errors.js";
import type { ConsumerStream, Delivery } from "../generated/routes.js";
import { type Duration, limitOf, milliseconds, type Schema } from "../options.js";
import { scopeOf } from "../scope.js";
import { pathOf, queryOf } from "../transport/peer.js";
import { AbortableJob, type HandlerContext, inputOf, type Outcome, Serving } from "./serving.js";

export interface EventOptions<T = unknown> {
  /** Checks the data. A group dead-letters an event that does not fit, and others skip it. */
  input?: Schema<T>;
  /** Where a subscriber or a new group starts. The default is "now". */
  from?: From;
  /** The consumer group. The options below need one. */
  group?: string;
  /** The type under which the handler's return value is published, exactly once. */
  out?: string;
  /** How many events are handled at a time. The default is 4. */
  slots?: number;
  /** An event is dead-lettered after this many failures. The default is 8, and 0 means never. */
  attempts?: number;
  /** The delay before the first redelivery. */
  backoff?: Duration;
  /** How long one call may take. */
  runLimit?: Duration;
  /** If false, events without a subject are not handled in order. */
  ordered?: boolean;
}

export const GROUP_OPTIONS =
  ["out", "slots", "attempts", "backoff", "runLimit", "ordered"] as const;

export type EventHandler<T> = (event: Event<T>, context: HandlerContext) => unknown;

export interface Subscription {
  type: string;
  options: EventOptions;
  handler: EventHandler<unknown>;
}

abstract class EventWorker extends Serving {
  constructor(session: Session, grace: number, protected readonly wanted: Subscription) {
    const { type, options: { group } } = wanted;
    super(group === undefined ? `events ${type}` : `group ${group}`, session, grace);
  }

  protected handle(event: Event, job: AbortableJob, traceparent: unknown): Promise<Outcome> {
    const { handler, options } = this.wanted;
    return this.outcomeOf(scopeOf(`event ${event.id}`, traceparent), async () =>
      handler({ ...event, data: await inputOf(options.input, event.data) }, job));
  }
}

export class Subscriber extends EventWorker {
  constructor(session: Session, grace: number, wanted: Subscription) {
    super(session, grace, wanted);
    for (const name of GROUP_OPTIONS.filter((each) => wanted.options[each] !== undefined)) {
      throw new Invalid(`the option ${name} has no effect without a group`, { field: name });
    }
  }

  protected async read(): Promise<void> {
    const { type, options: { from } } = this.wanted;
    const options = { from, signal: this.closing.signal };
    for await (const event of readEvents(this.session, type, options, () => this.onOpened())) {
      if (this.isDraining) return;
      const job = new AbortableJob();
      this.begin(job, async () => {
        const outcome = await this.handle(event, job, event.attributes.traceparent);
        if (outcome.end !== "retry" && outcome.end !== "reject") return;
        this.log(`event ${event.id} is skipped, as only a group redelivers: ${outcome.reason}`);
      });
      await this.changed.until(() => !this.jobs.size || this.isClosed);
    }
  }
}

export class Consumer extends EventWorker {
  readonly #path: string;
  readonly #query: string;
  readonly #deliveries = new Map<string, AbortableJob>();
  #consumer = ""; // the node's id of the stream

  constructor(session: Session, grace: number, wanted: Subscription) {
    super(session, grace, wanted);
    const { group = "", out, slots, attempts, ordered, from, backoff, runLimit } = wanted.options;
    this.#path = pathOf("groups", group);
    this.#query = queryOf({
      type: wanted.type, agent: session.agent, out, slots, ordered, max_attempts: attempts,
      from: fromOf(from), grace_ms: Math.max(1, grace), limit_ms: limitOf("runLimit", runLimit),
      backoff_ms: milliseconds("backoff", backoff),
    });
  }

  protected override farewell(): [string, object] {
    return [`${this.#path}/drain`, { consumer: this.#consumer }];
  }

  protected async read(): Promise<void> {
    // The node delivers the events of a lost stream again, so their handlers must end first.
    let earlier: AbortableJob[] = [];
    const onLost =
      (): void => (earlier = [...this.#deliveries.values()]).forEach((x) => x.stop("lost"));
    const target = (): string => `${this.#path}/serve${this.#query}`;
    const streaming = { signal: this.closing.signal, onLost };
    for await (const item of this.session.transport.events<ConsumerStream>(target, streaming)) {
      if (item.event === "work") {
        const [job, { id }] = [new AbortableJob(), item.data];
        this.#deliveries.set(id, job);
        this.begin(job, () => this.#do(item.data, job, earlier).finally(() => {
          if (this.#deliveries.get(id) === job) this.#deliveries.delete(id);
        }));
      } else if (item.event === "stop") {
        this.#deliveries.get(item.data.id)?.stop(item.data.timed_out ? "run_limit" : "lost");
      } else if (item.event === "member") {
        this.#consumer = item.data.consumer;
        this.onOpened();
      }
    }
  }

  async #do(work: Delivery, job: AbortableJob, earlier: AbortableJob[]): Promise<void> {
    const report = (fields: object): Promise<boolean> =>
      this.session.transport.report(`${this.#path}/report`, { id: work.id, ...fields });
    await this.changed.until(() => !earlier.some((each) => this.jobs.has(each)), this.grace);
    const [event] = work.events.map((each) => eventOf(each, work.attempt));
    const mayStart = event && !this.isDraining && !job.stopped;
    const outcome = mayStart && (await this.handle(event, job, work.traceparent));
    const { out } = this.wanted.options;
    try {
      if (!outcome || job.stopped) await report({ end: "released" });
      else if (outcome.end === "retry") await report({ end: "retry", after_ms: outcome.after });
      else if (outcome.end !== "done") await report(outcome);
      else await report({ end: "done", output: out && (outcome.value ?? undefined) });
    } catch (error) {
      if (isPassing(error) || !outcome || outcome.end !== "done") throw error;
      const reason = cut(`the output cannot be stored: ${reasonOf(error)}`);
      this.log(reason);
      // Another consumer may have the scope.
      await report({ end: error instanceof ScopeMissing ? "failed" : "reject", reason });
    }
  }
}
