// The handler of an agent's messages. The node counts attempts, backs off and gives up.

import type { Session } from "../client/session.js";
import { isPassing, reasonOf } from "../errors.js";
import type { InboxStream, MessageDelivery } from "../generated/routes.js";
import { type Duration, milliseconds, type Schema } from "../options.js";
import { scopeOf } from "../scope.js";
import { queryOf } from "../transport/peer.js";
import { randomId } from "../values.js";
import { AbortableJob, type HandlerContext, inputOf, Serving } from "./serving.js";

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

class Reading extends AbortableJob {
  isHandled = false;

  constructor(public delivery: MessageDelivery) {
    super();
  }
}

export class Mailbox extends Serving<Reading> {
  readonly #target: string;
  readonly #reader?: string; // with it, a crash uses an attempt
  readonly #options: MailOptions;
  readonly #handler: MailHandler<unknown>;

  constructor(
    session: Session, grace: number, options: MailOptions, handler: MailHandler<unknown>,
  ) {
    super("mail", session, grace);
    this.#options = options;
    this.#handler = handler;
    this.#reader = options.attempts ? randomId() : undefined;
    this.#target = "/v1/inbox" + queryOf({
      agent: session.agent, max_attempts: options.attempts, reader: this.#reader,
      backoff_ms: milliseconds("backoff", options.backoff),
    });
  }

  protected override farewell(): [string, object] | undefined {
    return this.#reader ? ["/v1/inbox/done", { work: this.#reader, end: "released" }] : undefined;
  }

  protected async read(): Promise<void> {
    const streaming = { signal: this.closing.signal };
    const events = this.session.transport.events<InboxStream>(() => this.#target, streaming);
    for await (const item of events) {
      if (item.event === "member") this.onOpened();
      // The end of the stream releases a message that comes during a drain.
      if (item.event !== "mail" || this.isDraining) continue;
      const [{ id, sender }, earlier] = [item.data, [...this.jobs]];
      // A node that has restarted may deliver the message again whose handler runs.
      const known = earlier.find((x) => x.delivery.id === id && x.delivery.sender === sender);
      const job = new Reading(item.data);
      if (known && !known.isHandled) known.delivery = item.data;
      else this.begin(job, () => this.#do(job, earlier));
    }
  }

  async #do(job: Reading, earlier: Reading[]): Promise<void> {
    await this.changed.until(() => earlier.every((each) => !this.jobs.has(each)));
    const { delivery } = job;
    const scope = scopeOf(`message ${delivery.id}`, delivery.traceparent);
    const outcome = await this.outcomeOf(scope, async () =>
      this.#handler({ ...delivery, data: await inputOf(this.#options.input, delivery.data) }, job));
    job.isHandled = true;
    if (job.stopped) return;
    const report = (fields: object): Promise<boolean> =>
      this.session.transport.report("/v1/inbox/done", { work: job.delivery.work, ...fields });
    if (outcome.end !== "done") {
      await report(outcome.end === "retry" ? { again_ms: outcome.after } : outcome);
      return;
    }
    await report({ reply: outcome.value ?? undefined }).catch((error: unknown) => {
      if (isPassing(error)) throw error;
      this.log(`the reply to message ${delivery.id} was not sent: ${reasonOf(error)}`);
      return report({ end: "failed", reason: reasonOf(error) });
    });
  }
}
