// Rolling deploys: a worker leaves a payload that fails its schema to a worker with other code.
//
// A worker publishes its build, and its schema as a label. The tag of a decline names both, so
// the task's attempts show which code has already failed. The Python client uses the same tags.

import type { Session } from "../client/session.js";
import { cut } from "../errors.js";
import type { Agent, Attempt, Task, Worker } from "../generated/routes.js";
import { pathOf } from "../values.js";

const PREFIX = "undecodable in build ";

export type Code = Pick<Worker, "build" | "labels">;

/** Returns the fields of a decline, unless no worker with other code could take the task. */
export async function rolloutDecline(
  session: Session, task: { id: string; skill: string }, own: Code, why: string,
): Promise<{ reason: string; tag?: string } | undefined> {
  const others: [Agent, Worker][] = [];
  for await (const agent of session.items<Agent>("/v1/agents", {})) {
    for (const worker of agent.workers) {
      const isOther = worker.skill === task.skill && tagOf(worker) !== tagOf(own);
      if (isOther) others.push([agent, worker]);
    }
  }
  if (!others.length) return undefined;
  const { attempts, bids, owner } =
    await session.transport.call<Task>("GET", pathOf("tasks", task.id));
  const tried = attempts.filter(triedBy);
  const isUntried = others.some(([{ node, agent }, worker]) => {
    const hasRevision = owner?.revision && owner.revision === worker.revision;
    const isOwner = owner?.build === worker.build || (hasRevision && owner.agent === agent);
    if (owner && !isOwner) return false; // it would need an acceptance
    if (tried.some((each) => triedBy(each) === tagOf(worker))) return false;
    // Two processes of one agent can share a node, so a bid does not identify its worker.
    const made = bids.filter((bid) => bid.node === node && bid.agent === agent);
    const refused = made.filter((bid) => bid.outcome === "unmatched" || bid.outcome === "declined");
    const isByCode = refused.some((bid) => tried.some((each) => each.reason === bid.reason));
    return isByCode || refused.length < (made.length || 1);
  });
  if (!isUntried) return undefined;
  const reason = cut(`${PREFIX}${tagOf(own)}: ${why}`);
  // A node of 0.4.0 would refuse the tag.
  return attempts.some((each) => "tag" in each) ? { reason, tag: tagOf(own) } : { reason };
}

/** The code that has failed to decode. With release 0.4.0, only the reason names it. */
function triedBy({ tag, reason }: Attempt): string | undefined {
  return tag || new RegExp(`^${PREFIX}(.*?/[0-9a-f]*): `).exec(reason)?.[1];
}

function tagOf({ build, labels }: Code): string {
  return `${build}/${(labels as Record<string, string> | null)?.starling_payload ?? ""}`;
}
