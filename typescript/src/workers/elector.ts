// The handler that casts an agent's votes.

import type { Session } from "../client/session.js";
import { ConsultationAnswered, ConsultationOver, isPassing, reasonOf } from "../errors.js";
import type { Consultation, ConsultationStream, Vote } from "../generated/routes.js";
import { scopeOf } from "../scope.js";
import { after } from "../timing.js";
import { pathOf, queryOf } from "../values.js";
import { type HandlerContext, Job, Serving } from "./serving.js";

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

export class Elector extends Serving<ConsultationStream> {
  constructor(session: Session, private readonly handler: VoteHandler<unknown>) {
    const own = { session: session.id, topic: "vote" };
    const query = queryOf({ ...own, agent: session.agent });
    super("votes", session, `/v1/consultations${query}`, "ready");
    this.farewell = ["/v1/session/drain-consultations", own];
  }

  protected override onEvent({ event, data }: ConsultationStream): void {
    if (event !== "asked" && event !== "withdrawn") return;
    const open = [...this.jobs].find((each) => each.id === data.id && !each.signal.aborted);
    if (event === "withdrawn") return open?.stop("withdrawn");
    const job = new Job(data.id);
    if (!open) this.begin(job, () => this.#answer(data, job)); // a restarted node asks again
  }

  async #answer({ id, data, within_ms, traceparent }: Consultation, job: Job): Promise<void> {
    const { signal } = job;
    const cancelTimer = after(within_ms, () => job.stop("timed_out"));
    const scope = scopeOf(`the vote request ${id}`, traceparent);
    const request = data as VoteRequest;
    const outcome = await this.outcomeOf(scope, () => this.handler(request, { signal }));
    cancelTimer();
    if (signal.aborted) return;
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
