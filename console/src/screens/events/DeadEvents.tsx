// The events that a group gave up on.

import { request, route, withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { clock, plural } from "../../text/format";
import { brief } from "../../text/values";
import { ActionButton } from "../../ui/ActionDialog";
import { Card } from "../../ui/Card";
import { Paged } from "../../ui/Filters";
import { WhyLink } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Steady } from "../../ui/Steady";
import { num, Table } from "../../ui/Table";

// Requeues all: the offset of one event means another event at the node that takes over.
function Requeue({ group }: { group: Api.Group }) {
  return (
    <ActionButton
      label="Requeue"
      title={`Requeue the dead letters of ${group.group}?`}
      effect={`The group handles ${plural(group.dead, "event")} again, with all their attempts.`}
      confirm="Requeue"
      send={async () => {
        const { events } = await request<Api.GroupChanged>(
          "POST",
          route`/v1/groups/${group.group}/requeue`,
          {},
        );
        return `Requeued ${plural(events, "event")}.`;
      }}
    />
  );
}

function DeadRow({ dead: { event, reason } }: { dead: Api.DeadEvent }) {
  return (
    <tr>
      <th scope="row">
        <span className="soft small">{clock(String(event.time))}</span>
      </th>
      <td className="text">
        <code>{event.type}</code> {event.subject}
        <p className="faint small">{brief(event.data, 80)}</p>
      </td>
      <td className="text">{reason}</td>
      <td className="num">
        <WhyLink thing={event.id} />
      </td>
    </tr>
  );
}

export function DeadEvents({ group }: { group: Api.Group }) {
  const path = withQuery("/v1/dead-events", { after: useAddress().get("after") });
  const wanted = (each: Api.DeadEvent) => each.group === group.group;
  const dead = useResource<Api.DeadEventPage>(path, "groups", {
    name: group.group,
    restMs: 5000,
    wanted,
  });
  return (
    <Card title="Dead letters" hint="oldest first" actions={<Requeue group={group} />}>
      <Loaded from={dead}>
        {(page) => (
          <Paged page={page} rows={page.items.filter(wanted)}>
            {(part) => (
              <Steady items={part} keyOf={(each) => each.event.place}>
                {(rows) =>
                  rows.length === 0 ? (
                    <p className="body faint">No others.</p>
                  ) : (
                    <Table label="Dead letters" head={["Time", "Event", "Reason", num("Cause")]}>
                      {rows.map((each) => (
                        <DeadRow key={each.event.place} dead={each} />
                      ))}
                    </Table>
                  )
                }
              </Steady>
            )}
          </Paged>
        )}
      </Loaded>
    </Card>
  );
}
