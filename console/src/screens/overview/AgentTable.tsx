import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { agentName, count, duration, figure, plural, shorten } from "../../text/format";
import { Card } from "../../ui/Card";
import { State } from "../../ui/Icon";
import { Meter } from "../../ui/Meter";
import { Steady } from "../../ui/Steady";
import { num, Table } from "../../ui/Table";
import {
  type AgentSummary,
  agentKey,
  HEALTH,
  NoAgents,
  slotsOf,
  troubledFirst,
} from "../agents/looks";

const SHOWN = 10;

const HEAD = [
  "Agent",
  "Health",
  "Nodes",
  num("Busy slots"),
  num("Decision p95"),
  num("Actions / min"),
  num("Failed"),
];

function AgentRow({ agent, target }: { agent: AgentSummary; target: number }) {
  const p95 = agent.decision_p95_ms;
  const nodes =
    agent.nodes.length > 3 ? plural(agent.nodes.length, "node") : agent.nodes.join(", ");
  return (
    <tr>
      <th scope="row">
        <a className="brief cut" href={link("agents", { name: agentKey(agent) })}>
          {agentName(agent.agent)}
        </a>
      </th>
      <td>
        <State {...HEALTH[agent.health]} />
      </td>
      <td className="soft">{shorten(nodes, 24) || "none"}</td>
      <td className="num">{slotsOf(agent)}</td>
      <td className="num">
        {p95 === null ? (
          <span className="faint">no data</span>
        ) : (
          <Meter share={p95 / target} warn={p95 > target}>
            {duration(p95)}
          </Meter>
        )}
      </td>
      <td className="num">{figure(agent.actions_per_minute)}</td>
      <td className="num">{count(agent.failed)}</td>
    </tr>
  );
}

export function AgentTable({ overview }: { overview: Api.Overview }) {
  const target = overview.gauges.decision_latency.target ?? Number.POSITIVE_INFINITY;
  const more = overview.agents.length > SHOWN && (
    <a className="link small" href={link("agents")}>
      Show {count(overview.agents.length - SHOWN)} more
    </a>
  );
  return (
    <Card
      title="Agents"
      hint={`${plural(overview.counts.programs, "program")} attached`}
      actions={more}
    >
      {overview.agents.length === 0 ? (
        <NoAgents />
      ) : (
        <Steady items={troubledFirst(overview.agents).slice(0, SHOWN)} keyOf={agentKey}>
          {(rows) => (
            <Table label="Agents" head={HEAD}>
              {rows.map((agent) => (
                <AgentRow key={agent.agent} agent={agent} target={target} />
              ))}
            </Table>
          )}
        </Steady>
      )}
    </Card>
  );
}
