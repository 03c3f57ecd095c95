// The newest events of a type or pattern.

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { clock, DASH } from "../../text/format";
import { brief } from "../../text/values";
import { Card } from "../../ui/Card";
import { Empty, NoMatch } from "../../ui/Empty";
import { WhyLink } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Steady } from "../../ui/Steady";
import { num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";
import { newestEvents } from "./newest";

const HEAD = ["Time", "Type", "Subject", "Agent", "Data", num("Cause")];

function EventRow({ event }: { event: Api.Event }) {
  const data = event.data_base64 === undefined ? event.data : { $base64: event.data_base64 };
  return (
    <tr>
      <th scope="row">
        <span className="soft small">{clock(String(event.time), true)}</span>
      </th>
      <td>
        <code>{event.type}</code>{" "}
        {event.brokencontract && <Tag tone="bad">violates its schema</Tag>}
      </td>
      <td>{event.subject ? brief(event.subject, 30) : DASH}</td>
      <td className="soft">{event.agent ? brief(event.agent, 30) : DASH}</td>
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
  const events = useResource<Api.EventPage>(
    withQuery("/v1/events/list", { type: type || "*" }),
    "events",
    { get: newestEvents, restMs: 2000 },
  );
  const none = clear ? (
    <NoMatch title={`No event matches “${type}”`} clear={clear} />
  ) : (
    <Empty
      icon="events"
      title="No event was published yet"
      command={`starling event publish order.paid '{"sum": 12}'`}
    />
  );
  return (
    <Card
      title="Tail"
      hint="newest first, as this node received them"
      note={events.data?.more && "These events are part of a burst. Newer ones are not shown."}
    >
      <Loaded from={events}>
        {({ items }) =>
          items.length === 0 ? (
            none
          ) : (
            <Steady items={items} keyOf={(event) => event.place}>
              {(rows) => (
                <Table label="Events" head={HEAD}>
                  {rows.map((event) => (
                    <EventRow key={event.place} event={event} />
                  ))}
                </Table>
              )}
            </Steady>
          )
        }
      </Loaded>
    </Card>
  );
}
