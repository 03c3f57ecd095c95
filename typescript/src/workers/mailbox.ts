// The handler of an agent's messages. The node counts attempts, backs off and gives up.

import type { Session } from "../client/session.js";
import type { InboxStream, MessageDelivery } from "../generated/routes.js";
import { type Duration, fieldsOf, type Schema } from "../options.js";
import { scopeOf } from "../scope.js";
import { encode, queryOf, randomId } from "../values.js";
import { type HandlerContext, inputOf, Job, Serving } from "./serving.js";

/** A message to this agent. */
export type Message<T = unknown> = Omit<MessageDelivery, "data" | "work"> & { data: T };

export type MailHandler<T> = (message: Message<T>, context: HandlerContext) => unknown;

export interface MailOptions<T = unknown> {
  /** Checks the data. A message that does not fit is undeliverable. */
  input?: Schema<T>;
  /** A message is undeliverable after this many failures. The default is no limit. */
  attempts?: number;
  /** The delay before the first redelivery. The default is 5 seconds. */
  backoff?: Duration;
}

class Reading extends Job {
  isHandled = false;

  constructor(public delivery: MessageDelivery) {
    super(encode([delivery.sender, delivery.id]));
  }
}

export class Mailbox extends Serving<InboxStream, Reading> {
  constructor(
    session: Session, private readonly options: MailOptions,
    private readonly handler: MailHandler<unknown>,
  ) {
    const { attempts: max_attempts, backoff_ms } =
      fieldsOf("agent.onMail", options, ["attempts", "backoff"], ["input"]);
    const reader = max_attempts ? randomId() : undefined; // with it, a crash uses an attempt
    const query = queryOf({ agent: session.agent, max_attempts, reader, backoff_ms });
    super("mail", session, `/v1/inbox${query}`, "member");
    if (reader) this.farewell = ["/v1/inbox/done", { work: reader, end: "released" }];
  }

  protected override onEvent({ event, data }: InboxStream): void {
    // The end of the stream releases a message that comes during a drain.
    if (event !== "mail" || this.isDraining) return;
    const [job, earlier] = [new Reading(data), [...this.jobs]];
    // A node that has restarted may deliver the message again whose handler runs.
    const known = earlier.find((each) => each.id === job.id && !each.isHandled);
    if (known) known.delivery = data;
    else this.begin(job, () => this.#do(job, earlier));
  }

  async #do(job: Reading, earlier: Reading[]): Promise<unknown> {
    await this.changed.until(() => earlier.every((each) => !this.jobs.has(each)));
    const [{ delivery, signal }, { input }] = [job, this.options];
    const scope = scopeOf(`message ${delivery.id}`, delivery.traceparent);
    const outcome = await this.outcomeOf(scope, async () =>
      this.handler({ ...delivery, data: await inputOf(input, delivery.data) }, { signal }));
    job.isHandled = true;
    if (signal.aborted) return;
    const report = (fields: object) =>
      this.session.transport.report("/v1/inbox/done", { work: job.delivery.work, ...fields });
    if (outcome.end !== "done") {
      return report(outcome.end === "retry" ? { again_ms: outcome.after } : outcome);
    }
    return this.reportValue(report, { reply: outcome.value ?? undefined });
  }
}
