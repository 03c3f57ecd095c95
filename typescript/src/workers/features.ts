// The function that computes the values of a feature.

import type { Session } from "../client/session.js";
import { isPassing, reasonOf } from "../errors.js";
import type { Computation, FeatureStream } from "../generated/routes.js";
import { type Duration, fieldsOf } from "../options.js";
import { scopeOf } from "../scope.js";
import { digestOf, pathOf, queryOf, randomId } from "../values.js";
import { type HandlerContext, Job, Serving } from "./serving.js";

export interface FeatureOptions {
  /** The version of the definition. Raise it when the code changes. The default is 1. */
  version?: number;
  /** Identifies the code of this version. The default is a hash of the function's own text. */
  fingerprint?: string;
  /** How many computations run at a time. The default is 16. */
  slots?: number;
  /** How long one computation may take. The default is no limit. */
  runLimit?: Duration;
}

export type FeatureHandler = (subject: string, context: HandlerContext) => unknown;

export class FeatureServer extends Serving<FeatureStream> {
  constructor(
    session: Session, name: string, options: FeatureOptions,
    private readonly handler: FeatureHandler,
  ) {
    const { run_limit_ms: limit_ms, ...fields } =
      fieldsOf("agent.feature", options, ["version", "fingerprint", "slots", "runLimit"], []);
    fields.fingerprint ??= digestOf(String(handler));
    const [path, own] = [pathOf("features", name), { session: randomId() }];
    const query = queryOf({ ...fields, ...own, limit_ms, agent: session.agent });
    super(`feature ${name}`, session, `${path}/serve${query}`, "ready");
    this.farewell = [`${path}/drain`, own];
  }

  protected override onLost(): void {
    for (const job of this.jobs) job.stop("lost");
  }

  protected override onEvent({ event, data }: FeatureStream): void {
    if (event === "cancel") {
      for (const job of this.jobs) if (job.id === data.id) job.stop("cancelled");
    }
    if (event !== "compute") return;
    const job = new Job(data.id);
    this.begin(job, () => this.#compute(data, job));
  }

  async #compute({ id, subject, traceparent }: Computation, { signal }: Job): Promise<unknown> {
    const scope = { ...scopeOf(`the computation ${id}`, traceparent), computation: id };
    const outcome = await this.outcomeOf(scope, () => this.handler(subject, { signal }));
    if (signal.aborted) return;
    const post = (action: string, fields: object): Promise<unknown> =>
      this.session.transport.report(pathOf("computations", id, action), fields);
    if (outcome.end !== "done") return post("fail", { reason: outcome.reason });
    return post("finish", { value: outcome.value ?? null }).catch((error: unknown) => {
      if (isPassing(error)) throw error;
      return post("fail", { reason: reasonOf(error) });
    });
  }
}
