// The handler that casts an agent's votes.

import type { Session } from "../client/session.js";
import { isPassing, reasonOf } from "../errors.js";
import { ConsultationAnswered, ConsultationOver } from "../generated/errors.js";
import type { Consultation, ConsultationStream, Vote } from "../generated/routes.js";
import { scopeOf } from "../scope.js";
import { after } from "../timing.js";
import { pathOf, queryOf } from "../transport/peer.js";
import { AbortableJob, type HandlerContext, Serving } from "./serving.js";

/** What an elector is asked. */
export interface VoteRequest<T = unknown> {
  question: string;
  options: string[];
  /** What the asker passed. */
  data: T;
  /** The votes of the round before. */
  previous: Vote[];
  round: number;
  rounds: number;
  /** The id of the vote. */
  decision: string;
  asker: string;
}

/** An option, or one with details. With undefined, the elector is missing from the vote. */
export type Ballot = string | { option: string; reason?: string; confidence?: number } | undefined;

export type VoteHandler<T> =
  (request: VoteRequest<T>, context: HandlerContext) => Ballot | PromiseLike<Ballot>;

export class Elector extends Serving {
  readonly #handler: VoteHandler<unknown>;
  readonly #open = new Map<string, AbortableJob>();

  constructor(session: Session, grace: number, handler: VoteHandler<unknown>) {
    super("votes", session, grace);
    this.#handler = handler;
  }

  protected override farewell(): [string, object] {
    return ["/v1/session/drain-consultations", { session: this.session.id, topic: "vote" }];
  }

  protected async read(): Promise<void> {
    const { agent, id: session, transport } = this.session;
    const target = () => "/v1/consultations" + queryOf({ agent, session, topic: "vote" });
    const streaming = { signal: this.closing.signal };
    for await (const item of transport.events<ConsultationStream>(target, streaming)) {
      if (item.event === "ready") this.onOpened();
      if (item.event === "withdrawn") this.#open.get(item.data.id)?.stop("withdrawn");
      // A node that has restarted asks again.
      if (item.event !== "asked" || this.#open.get(item.data.id)?.stopped === "") continue;
      const job = new AbortableJob();
      this.#open.set(item.data.id, job);
      this.begin(job, () => this.#answer(item.data, job));
    }
  }

  async #answer(
    { id, data, within_ms, traceparent }: Consultation, job: AbortableJob,
  ): Promise<void> {
    const cancelTimer = after(within_ms, () => job.stop("timed_out"));
    const scope = scopeOf(`the vote request ${id}`, traceparent);
    const outcome = await this.outcomeOf(scope, () => this.#handler(data as VoteRequest, job));
    cancelTimer();
    if (this.#open.get(id) === job) this.#open.delete(id);
    if (job.stopped) return;
    const post = (path: string, fields: object): Promise<unknown> =>
      this.session.transport.report(pathOf("consultations", id) + path, fields).catch((error) => {
        if (!(error instanceof ConsultationOver || error instanceof ConsultationAnswered)) {
          throw error;
        }
      });
    if (outcome.end !== "done" || outcome.value === undefined) {
      await post("/fail", { reason: outcome.end === "done" ? "it abstains" : outcome.reason });
      return;
    }
    await post("", { value: outcome.value }).catch((error: unknown) => {
      if (isPassing(error)) throw error;
      return post("/fail", { reason: reasonOf(error) });
    });
  }
}
