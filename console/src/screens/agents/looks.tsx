// How agents are shown, on their own screen and on the overview.

import type * as Api from "../../openapi";
import { agentName, count, DASH } from "../../text/format";
import { Empty } from "../../ui/Empty";
import type { Look } from "../../ui/Icon";

export type AgentSummary = Api.Overview["agents"][number];

export const HEALTH: Record<AgentSummary["health"], Look> = {
  healthy: { name: "done", tone: "ok", label: "Healthy" },
  slow: { name: "alert", tone: "warn", label: "Slow" },
  gone: { name: "dead", tone: "bad", label: "Gone" },
  detached: { name: "wait", tone: "faint", label: "Detached" },
};

export function troubledFirst(agents: AgentSummary[]): AgentSummary[] {
  const rank = ({ health }: AgentSummary) =>
    ["gone", "slow", "healthy", "detached"].indexOf(health);
  return [...agents].sort((a, b) => rank(a) - rank(b));
}

/** Names an agent in the address, where an empty name would select nothing. */
export function agentKey(agent: { agent: string }): string {
  return agentName(agent.agent);
}

export function slotsOf(agent: AgentSummary): string {
  return agent.slots ? `${count(agent.busy)} / ${count(agent.slots)}` : DASH;
}

export function NoAgents() {
  return (
    <Empty
      icon="agents"
      title="No agent is attached"
      command="starling new ./agent.py && python ./agent.py"
    >
      Write one and run it. It appears here within seconds.
    </Empty>
  );
}
