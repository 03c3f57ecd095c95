// The handler that casts an agent's votes, and the one that resolves its conflicts.

import type { Session } from "../client/session.js";
import {
  ConsultationAnswered, ConsultationOver, isPassing, reasonOf, Retry, StarlingError,
} from "../errors.js";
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

/** The concurrent values of a key, between which an agent is asked to decide. */
export interface ConflictRequest<T = unknown> {
  key: string;
  /** The one that readers get comes first. A delete has the value `{ deleted: true }`. */
  values: { value: T; agent: string; reason: string; version: string; deleted?: boolean }[];
  role: "writer" | "arbiter";
  /** Why the earlier rungs of the ladder did not decide. */
  passed: string[];
}

export type ConflictHandler<T> = (request: ConflictRequest<T>, context: HandlerContext) => unknown;

type Handler = (request: never, context: HandlerContext) => unknown;

const OUTAGES = /^(APIConnection(Timeout)?Error|TimeoutError|ECONN(REFUSED|RESET)|ETIMEDOUT)$/;

/** Whether an error of a model's SDK is a rate limit, a server error or a lost connection. */
function isOutage(error: unknown, depth = 4): boolean {
  if (!(error instanceof Error) || error instanceof StarlingError || !depth) return false;
  const more = error as { status?: unknown; statusCode?: unknown; code?: unknown };
  const status = more.status ?? more.statusCode;
  if (typeof status === "number") return status === 408 || status === 429 || status >= 500;
  const names = [error.name, error.constructor.name, more.code];
  if (names.some((name) => typeof name === "string" && OUTAGES.test(name))) return true;
  // The AI SDK wraps the last of its own retries.
  return isOutage(error.cause ?? (error as { lastError?: unknown }).lastError, depth - 1);
}

export class Elector extends Serving<ConsultationStream> {
  readonly #running = new Map<string, Job>(); // by request, until its handler has ended

  constructor(
    session: Session, private readonly topic: "vote" | "conflict",
    private readonly handler: Handler,
  ) {
    const own = { session: session.id, topic };
    const query = queryOf({ ...own, agent: session.agent });
    super(`${topic}s`, session, `/v1/consultations${query}`, "ready");
    this.farewell = ["/v1/session/drain-consultations", own];
  }

  protected override onEvent({ event, data }: ConsultationStream): void {
    if (event !== "asked" && event !== "withdrawn") return;
    const open = this.#running.get(data.id);
    if (event === "withdrawn") return open?.stop("withdrawn");
    if (open && !open.signal.aborted) return; // a restarted node asks again
    const job = new Job(data.id);
    this.#running.set(job.id, job);
    this.begin(job, () => this.#answer(data, job));
  }

  async #choose(request: unknown, signal: AbortSignal): Promise<unknown> {
    try {
      return await this.handler(request as never, { signal });
    } catch (error) {
      if (signal.aborted || !isOutage(error)) throw error;
      this.log(`its model has an outage: ${reasonOf(error)}`);
      throw new Retry({ reason: reasonOf(error) });
    }
  }

  async #answer({ id, data, within_ms, traceparent }: Consultation, job: Job): Promise<void> {
    const { signal } = job;
    const cancelTimer = after(within_ms, () => job.stop("timed_out"));
    const scope = scopeOf(`the ${this.topic} request ${id}`, traceparent);
    const outcome = await this.outcomeOf(scope, () => this.#choose(data, signal));
    cancelTimer();
    if (this.#running.get(id) === job) this.#running.delete(id);
    if (signal.aborted) return;
    const post = (path: string, fields: object): Promise<unknown> =>
      this.session.transport.report(pathOf("consultations", id) + path, fields).catch((error) => {
        if (!(error instanceof ConsultationOver || error instanceof ConsultationAnswered)) {
          throw error;
        }
      });
    if (outcome.end !== "done" || outcome.value === undefined) {
      const reason = outcome.end === "done" ? "it abstains" : outcome.reason;
      const retry_after_ms = outcome.end === "retry" ? outcome.after : undefined;
      await post("/fail", { reason, retry_after_ms });
      return;
    }
    await post("", { value: outcome.value }).catch((error: unknown) => {
      if (isPassing(error)) throw error;
      return post("/fail", { reason: reasonOf(error) });
    });
  }
}
