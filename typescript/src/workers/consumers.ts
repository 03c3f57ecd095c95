// The handler of events, as one of the consumers that divide those of a group.
//
// The node counts attempts, backs off and times handlers out. A consumer only reports each outcome.

import { type Event, eventOf, type From, fromOf } from "../client/events.js";
import type { Session } from "../client/session.js";
import { Invalid } from "../errors.js";
import type { ConsumerStream, Delivery } from "../generated/routes.js";
import { type Duration, fieldsOf, type Schema } from "../options.js";
import { scopeOf } from "../scope.js";
import { after, onAbort } from "../timing.js";
import { pathOf, queryOf } from "../values.js";
import { type HandlerContext, inputOf, Job, Serving } from "./serving.js";

export interface EventOptions<T = unknown> {
  /** The name of the consumer group. */
  group: string;
  /** Checks the data. An event that does not fit is dead-lettered. */
  input?: Schema<T>;
  /** Where a new group starts. The default is "now". */
  from?: From;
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

export type EventHandler<T> = (event: Event<T>, context: HandlerContext) => unknown;

export class Consumer extends Serving<ConsumerStream> {
  readonly #path: string;
  // The node delivers the events of a lost stream again, so their handlers must end first.
  #lost: Job[] = [];

  constructor(
    session: Session, type: string, private readonly options: EventOptions,
    private readonly handler: EventHandler<unknown>,
  ) {
    const sent = ["out", "slots", "attempts", "backoff", "runLimit", "ordered"];
    const { attempts: max_attempts, run_limit_ms: limit_ms, ...fields } =
      fieldsOf("agent.on", options, sent, ["group", "input", "from"]);
    if (!options.group) {
      const hint = "mesh.events() yields every event, without retries";
      throw new Invalid("agent.on() needs the option group", { hint, field: "group" });
    }
    const path = pathOf("groups", options.group);
    super(`group ${options.group}`, session, `${path}/serve` + queryOf({
      ...fields, type, agent: session.agent, max_attempts, limit_ms, from: fromOf(options.from),
      grace_ms: Math.max(1, session.grace),
    }), "member");
    this.#path = path;
  }

  protected override onLost(): void {
    for (const job of (this.#lost = [...this.jobs])) job.stop("lost");
  }

  protected override onEvent({ event, data }: ConsumerStream): void {
    if (event === "member") this.farewell = [`${this.#path}/drain`, { consumer: data.consumer }];
    if (event === "stop") {
      const why = data.timed_out ? "run_limit" : "lost";
      for (const job of this.jobs) if (job.id === data.id) job.stop(why);
    }
    if (event !== "work") return;
    const job = new Job(data.id);
    this.begin(job, () => this.#do(data, job, this.#lost));
  }

  async #do(work: Delivery, { signal }: Job, earlier: Job[]): Promise<unknown> {
    const { options: { input, out }, session: { transport, grace } } = this;
    const report = (fields: object) =>
      transport.report(`${this.#path}/report`, { id: work.id, ...fields });
    await this.changed.until(() => !earlier.some((each) => this.jobs.has(each)), grace);
    const [event] = work.events.map((each) => eventOf(each, work.attempt));
    if (!event || this.isDraining || signal.aborted) return report({ end: "released" });
    const handling = this.outcomeOf(scopeOf(`event ${event.id}`, work.traceparent), async () =>
      this.handler({ ...event, data: await inputOf(input, event.data) }, { signal }));
    const late = new Promise<void>((end) => onAbort(signal, () => after(grace, end, false)));
    const outcome = await Promise.race([handling, late]);
    if (!outcome) this.log(`the handler of ${event.id} ignores its signal, and is left running`);
    if (!outcome || signal.aborted) return report({ end: "released" }).then(() => handling);
    if (outcome.end === "retry") return report({ end: "retry", after_ms: outcome.after });
    if (outcome.end !== "done") return report(outcome);
    return this.reportValue(report, { end: "done", output: out && (outcome.value ?? undefined) });
  }
}
