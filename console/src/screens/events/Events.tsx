// Which consumer group lags, by how long, and does the lag grow?

import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { command } from "../../text/command";
import { dotted, duration, plural } from "../../text/format";
import { Empty, NoMatch } from "../../ui/Empty";
import { FilterField } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes, Title } from "../../ui/Panes";
import { Shell } from "../../ui/Shell";
import { GroupDetails } from "./GroupDetails";
import { useLagSamples } from "./lag";
import { groupLook, troubledFirst } from "./looks";
import { Tail } from "./Tail";

function AllEvents() {
  const topic = useAddress().get("topic");
  return (
    <div className="pad stack">
      <Title>All events</Title>
      <FilterField name="topic" label="An event type, or a pattern such as order.*" />
      <Tail type={topic} clear={topic && link("events", { view: "all" })} />
      <Shell command={command("event ls", topic ? [topic] : [])} />
    </div>
  );
}

function GroupPanes({ groups }: { groups: Api.Group[] }) {
  const name = useAddress().get("group");
  const samples = useLagSamples(groups);
  const selected = groups.find((group) => group.group === name);
  const list = (
    <>
      <ul className="list">
        <Row
          href={link("events", { view: "all" })}
          current={!name}
          icon={<Icon name="events" tone="faint" />}
          sub="The newest events of every type"
        >
          <b>All events</b>
        </Row>
        <li className="divider">Consumer groups, troubled first</li>
      </ul>
      {groups.length === 0 && (
        <Empty
          icon="events"
          title="No consumer group exists"
          command="starling run --on 'order.*' --group audit -- cat"
        />
      )}
      <List label="Groups" items={troubledFirst(groups)} keyOf={(group) => group.group}>
        {(group) => (
          <Row
            href={link("events", { group: group.group })}
            current={group.group === name}
            icon={<Icon {...groupLook(group)} />}
            aside={group.lag > 0 && duration(group.oldest_ms)}
            sub={dotted(
              groupLook(group).label,
              group.dead > 0 &&
                groupLook(group).tone === "bad" &&
                plural(group.dead, "dead letter"),
              group.lag > 0 && plural(group.lag, "event waits", "events wait"),
            )}
          >
            <b className="cut">{group.group}</b>
            <code className="soft cut">{group.type}</code>
          </Row>
        )}
      </List>
    </>
  );
  return (
    <Panes look="plain" selection={["group", "view"]} list={list}>
      {!name && <AllEvents />}
      {selected && <GroupDetails key={name} group={selected} samples={samples.get(name) ?? []} />}
      {name && !selected && (
        <NoMatch title={`No group is named “${name}”`} clear={link("events")} />
      )}
    </Panes>
  );
}

export function Events() {
  const groups = useResource<Api.GroupList>("/v1/groups", "groups beat", { restMs: 2000 });
  return <Loaded from={groups}>{({ items }) => <GroupPanes groups={items} />}</Loaded>;
}
