// The newest events of a type or pattern.

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { clock, DASH } from "../../text/format";
import { brief } from "../../text/values";
import { Card } from "../../ui/Card";
import { Empty, NoMatch } from "../../ui/Empty";
import { Pager } from "../../ui/Filters";
import { WhyLink } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Steady } from "../../ui/Steady";
import { Name, num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";

const PAGE = 30;
const HEAD = ["Time", "Type", "Subject", "Agent", "Data", num("Cause")];

function EventRow({ event }: { event: Api.Event }) {
  const data = event.data_base64 === undefined ? event.data : { $base64: event.data_base64 };
  return (
    <tr>
      <th scope="row">
        <span className="soft small">{clock(String(event.time), true)}</span>
      </th>
      <td>
        <Name code>{event.type}</Name>{" "}
        {event.brokencontract && <Tag tone="bad">violates its schema</Tag>}
      </td>
      <td>
        <Name>{event.subject ?? DASH}</Name>
      </td>
      <td className="soft">
        <Name>{event.agent ? String(event.agent) : DASH}</Name>
      </td>
      <td className="rest cut" title={brief(data, 1000)}>
        <code className="soft">{brief(data, 200)}</code>
      </td>
      <td className="num">
        <WhyLink thing={event.id} />
      </td>
    </tr>
  );
}

/** `clear` is the address without the filter, if `type` is one. */
export function Tail({ type, clear }: { type: string; clear?: string }) {
  const address = useAddress();
  const after = address.get("older");
  const events = useResource<Api.EventPage>(
    withQuery("/v1/events/list", { type: type || "*", newest: true, max: PAGE, after }),
    after ? "" : "events",
    { restMs: 2000 },
  );
  const none = after ? (
    <p className="body faint">No older event is retained.</p>
  ) : clear ? (
    <NoMatch title={`No event matches “${type}”`} clear={clear} />
  ) : (
    <Empty
      icon="events"
      title={type ? `No event of the type ${type} is retained` : "No event is retained"}
      command={type ? undefined : `starling event publish order.paid '{"sum": 12}'`}
    />
  );
  return (
    <Card title="Newest events" hint="in the order in which this node received them">
      <Loaded from={events}>
        {(page) => (
          <>
            {page.items.length === 0 ? (
              none
            ) : (
              <Steady key={type + after} items={page.items} keyOf={(event) => event.place}>
                {(rows) => (
                  <Table label="Events" head={HEAD}>
                    {rows.map((event) => (
                      <EventRow key={event.place} event={event} />
                    ))}
                  </Table>
                )}
              </Steady>
            )}
            <Pager page={page} name="older" next="Older" />
          </>
        )}
      </Loaded>
    </Card>
  );
}
