// Rolling deploys: a worker leaves a payload that fails its schema to a worker with other code.
//
// A worker publishes its build, and its schema as a label. The reason of a decline names both, so
// the task's attempts show which code has already failed. The Python client uses the same words.

import type { Session } from "../client/session.js";
import { cut } from "../errors.js";
import type { Agent, Task, Worker } from "../generated/routes.js";
import { pathOf } from "../values.js";

const PREFIX = "undecodable in build ";

export type Code = Pick<Worker, "build" | "labels">;

/** Returns the reason for a decline, unless no worker with other code could take the task. */
export async function rolloutDecline(
  session: Session, task: { id: string; skill: string }, own: Code, why: string,
): Promise<string | undefined> {
  const others: [Agent, Worker][] = [];
  for await (const agent of session.items<Agent>("/v1/agents", {})) {
    for (const worker of agent.workers) {
      const isOther = worker.skill === task.skill && prefixOf(worker) !== prefixOf(own);
      if (isOther) others.push([agent, worker]);
    }
  }
  if (!others.length) return undefined;
  const { attempts, bids, owner } =
    await session.transport.call<Task>("GET", pathOf("tasks", task.id));
  const isUntried = others.some(([{ node, agent }, worker]) => {
    const hasRevision = owner?.revision && owner.revision === worker.revision;
    const isOwner = owner?.build === worker.build || (hasRevision && owner.agent === agent);
    if (owner && !isOwner) return false; // it would need an acceptance
    if (attempts.some((each) => each.reason.startsWith(prefixOf(worker)))) return false;
    // Two processes of one agent can share a node, so a bid does not identify its worker.
    const made = bids.filter((bid) => bid.node === node && bid.agent === agent);
    const refused = made.filter((bid) => bid.outcome === "unmatched" || bid.outcome === "declined");
    return refused.some((bid) => bid.reason.startsWith(PREFIX)) ||
      refused.length < (made.length || 1);
  });
  return isUntried ? cut(prefixOf(own) + why) : undefined;
}

function prefixOf({ build, labels }: Code): string {
  const { starling_build = "", starling_payload = "" } = (labels ?? {}) as Record<string, string>;
  return `${PREFIX}${build || starling_build}/${starling_payload}: `;
}
