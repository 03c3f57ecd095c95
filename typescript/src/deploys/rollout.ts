// Rolling deploys: a worker leaves a payload that fails its schema to a worker with other code.
//
// Each worker publishes its code as labels. The reason of a decline names it, so the task's
// attempts show which code has already failed. The Python client uses the same labels and words.

import type { Session } from "../client/session.js";
import { cut } from "../errors.js";
import type { Agent, Task } from "../generated/routes.js";
import { pathOf } from "../values.js";

const PREFIX = "undecodable in build ";

type Labels = Record<string, unknown> | null;

/** Returns the reason for a decline, unless no worker with other code could take the task. */
export async function rolloutDecline(
  session: Session, task: { id: string; skill: string }, own: Labels, why: string,
): Promise<string | undefined> {
  const others: (Agent & { prefix: string })[] = [];
  for await (const agent of session.items<Agent>("/v1/agents", {})) {
    for (const { skill, labels } of agent.workers) {
      const prefix = prefixOf(labels);
      if (skill === task.skill && prefix !== prefixOf(own)) others.push({ ...agent, prefix });
    }
  }
  if (!others.length) return undefined;
  const { attempts, bids } = await session.transport.call<Task>("GET", pathOf("tasks", task.id));
  const isUntried = others.some(({ node, agent, prefix }) => {
    if (attempts.some((each) => each.reason.startsWith(prefix))) return false;
    // Two processes of one agent can share a node, so a bid does not identify its worker.
    const made = bids.filter((bid) => bid.node === node && bid.agent === agent);
    const refused = made.filter((bid) => bid.outcome === "unmatched" || bid.outcome === "declined");
    return refused.some((bid) => bid.reason.startsWith(PREFIX)) ||
      refused.length < (made.length || 1);
  });
  return isUntried ? cut(prefixOf(own) + why) : undefined;
}

function prefixOf(labels: Labels): string {
  const { starling_build = "", starling_payload = "" } = (labels ?? {}) as Record<string, string>;
  return `${PREFIX}${starling_build}/${starling_payload}: `;
}
