// How often the steps of one agent cause steps of another.

import type { Resource } from "../../api/resource";
import type * as Api from "../../openapi";
import { agentName, count, plural, shorten } from "../../text/format";
import { Card } from "../../ui/Card";
import { Empty } from "../../ui/Empty";
import { Icon } from "../../ui/Icon";
import { Loaded } from "../../ui/Loaded";
import { variables } from "../../ui/Meter";
import { Scroll } from "../../ui/Table";
import { Tag } from "../../ui/Tag";

// The card has room for about so many characters of column headings.
const CHARACTERS_MAX = 56;
const HEADING_MAX = 11;
const TITLE = "Who affects whom";

/** The agents that affect others or are affected. Those without a rule come first. */
function involved(map: Api.CauseMap): string[] {
  const weights = new Map<string, number>();
  const add = (agent: string, weight: number) =>
    weights.set(agent, (weights.get(agent) ?? 0) + weight);
  for (const edge of map.items.filter(({ from, to }) => from !== to)) {
    add(edge.from, edge.count);
    add(edge.to, edge.count);
  }
  for (const agent of map.shared.flatMap((pair) => pair.agents)) add(agent, 1e12);
  return [...weights].sort((a, b) => b[1] - a[1]).map(([agent]) => agent);
}

function fitting(agents: string[]): string[] {
  let used = 0;
  return agents.filter((agent) => {
    used += Math.max(Math.min(agentName(agent).length, HEADING_MAX), 5);
    return used <= CHARACTERS_MAX;
  });
}

function Matrix({ map }: { map: Api.CauseMap }) {
  const agents = fitting(involved(map)).sort();
  if (agents.length === 0) {
    return (
      <Empty icon="why" title="No agent has affected another">
        Tasks, events and messages between agents are counted here.
      </Empty>
    );
  }
  const caused = (from: string, to: string) =>
    from === to
      ? 0
      : map.items.reduce(
          (sum, edge) => sum + (edge.from === from && edge.to === to ? edge.count : 0),
          0,
        );
  const most = Math.max(1, ...agents.flatMap((from) => agents.map((to) => caused(from, to))));
  function cell(from: string, to: string) {
    if (from === to)
      return (
        <td key={to} className="same faint">
          ·
        </td>
      );
    const steps = caused(from, to);
    if (map.shared.some((pair) => pair.agents.includes(from) && pair.agents.includes(to))) {
      return (
        <td key={to} className="warn">
          {steps > 0 ? count(steps) : <Icon name="alert" />}
          <span className="hidden"> (they share records without a rule)</span>
        </td>
      );
    }
    const heat = steps > 0 ? 10 + 30 * Math.sqrt(steps / most) : 0;
    return (
      <td key={to} style={variables({ "--heat": `${heat}%` })}>
        {steps > 0 && count(steps)}
      </td>
    );
  }
  return (
    <Scroll label={TITLE}>
      <table className="matrix">
        <thead>
          <tr>
            <td />
            {agents.map((agent) => (
              <th key={agent} title={agent}>
                {shorten(agentName(agent), HEADING_MAX)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {agents.map((from) => (
            <tr key={from}>
              <th scope="row" title={from}>
                {shorten(agentName(from), HEADING_MAX)}
              </th>
              {agents.map((to) => cell(from, to))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

function omissions(map: Api.CauseMap): string {
  const hidden = involved(map).length - fitting(involved(map)).length;
  return [
    map.truncated && `From the newest ${plural(map.steps, "step")}.`,
    map.unanswered.length > 0 && `${plural(map.unanswered.length, "node")} did not respond.`,
    hidden > 0 && `${plural(hidden, "less active agent")} not shown.`,
  ]
    .filter(Boolean)
    .join(" ");
}

export function Influence({ map }: { map: Resource<Api.CauseMap> }) {
  return (
    <Card
      title={TITLE}
      hint="row causes column, in steps"
      actions={!!map.data?.shared.length && <Tag tone="warn">no rule</Tag>}
      note={map.data && omissions(map.data)}
    >
      <Loaded from={map}>{(data) => <Matrix map={data} />}</Loaded>
    </Card>
  );
}
