// Which agent is slow or gone?

import { useContext } from "react";
import { useAddress } from "../../shell/address";
import { Summary } from "../../shell/summary";
import { dotted, duration, plural } from "../../text/format";
import { Empty, NoMatch } from "../../ui/Empty";
import { FilterField } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes, useSelection } from "../../ui/Panes";
import { AgentDetails } from "./AgentDetails";
import { type AgentSummary, agentKey, HEALTH, NoAgents, troubledFirst } from "./looks";

// The overview has at most so many agents.
const LISTED_MAX = 100;

function AgentPanes({ agents }: { agents: AgentSummary[] }) {
  const address = useAddress();
  const filter = address.get("q");
  const matches = agents.filter((agent) =>
    agentKey(agent).toLowerCase().includes(filter.toLowerCase()),
  );
  const name = useSelection(address.get("name"), matches[0] && agentKey(matches[0]), filter);
  if (name === undefined && agents.length === 0) return <NoAgents />;
  const list = (
    <>
      <div className="filters stack">
        <FilterField name="q" label="Filter by name" />
      </div>
      {matches.length === 0 && filter && (
        <NoMatch title={`No agent matches “${filter}”`} clear={address.with({ q: null })} />
      )}
      <List key={filter} label="Agents" items={matches} keyOf={agentKey}>
        {(agent) => (
          <Row
            href={address.with({ name: agentKey(agent), programs: null, skip: null })}
            current={agentKey(agent) === name}
            icon={<Icon {...HEALTH[agent.health]} />}
            aside={duration(agent.decision_p95_ms)}
            sub={dotted(
              HEALTH[agent.health].label,
              agent.programs > 0 && plural(agent.programs, "program"),
              agent.nodes.join(", "),
            )}
          >
            <b className="cut">{agentKey(agent)}</b>
          </Row>
        )}
      </List>
      <p className="more">
        Troubled agents first, with their decision latency.
        {agents.length >= LISTED_MAX && ` Only ${LISTED_MAX} are listed.`}
      </p>
    </>
  );
  return (
    <Panes look="plain" selection={["name"]} list={list}>
      {name === undefined ? (
        <Empty icon="agents" title="No agent is selected" />
      ) : (
        <AgentDetails
          key={name}
          name={name}
          agent={agents.find((each) => agentKey(each) === name)}
        />
      )}
    </Panes>
  );
}

export function Agents() {
  return (
    <Loaded from={useContext(Summary)}>
      {({ agents }) => <AgentPanes agents={troubledFirst(agents)} />}
    </Loaded>
  );
}
