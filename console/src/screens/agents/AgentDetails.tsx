import { useSummary } from "../../shell/summary";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import { count, duration, figure } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Strip } from "../../ui/Facts";
import { Title } from "../../ui/Panes";
import { Shell } from "../../ui/Shell";
import { Tag } from "../../ui/Tag";
import { RecentTasks } from "../tasks/RecentTasks";
import { type AgentSummary, agentKey, HEALTH, slotsOf } from "./looks";
import { Neighbours } from "./Neighbours";
import { Programs } from "./Programs";

/** `agent` is absent if the overview does not list this name. */
export function AgentDetails({ name, agent }: { name: string; agent?: AgentSummary }) {
  useWhere(name);
  const summary = useSummary();
  const look = agent && HEALTH[agent.health];
  const target = duration(summary?.gauges.decision_latency.target);
  const period = duration(summary?.window_ms);
  return (
    <div className="pad stack">
      <Title tags={look && <Tag tone={look.tone}>{look.label}</Tag>}>{name}</Title>
      {!agent && (
        <Banner icon="search">
          <b>The overview lists no activity of “{name}”</b> in the last {period}.
        </Banner>
      )}
      {agent?.health === "gone" && (
        <Banner tone="bad">
          <b>No program of this agent is attached.</b> It worked within the last {period}.
        </Banner>
      )}
      {agent?.health === "slow" && (
        <Banner tone="warn">
          <b>Its decisions take longer than the target of {target}.</b>
        </Banner>
      )}
      {agent && (
        <Strip
          rows={[
            ["Decision p95", duration(agent.decision_p95_ms)],
            ["Target", target],
            [`Decisions in ${period}`, count(agent.decisions)],
            ["Actions / min", figure(agent.actions_per_minute)],
            ["Failed", count(agent.failed)],
            ["Busy slots", slotsOf(agent)],
          ]}
        />
      )}
      <Programs belongs={(program) => agentKey(program) === name} />
      {agent && <Neighbours agent={agent.agent} />}
      {agent?.agent !== "" && <RecentTasks filter={{ agent: name }} />}
      <Shell command={command("agents")} />
    </div>
  );
}
