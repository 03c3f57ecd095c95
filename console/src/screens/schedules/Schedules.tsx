// What runs regularly, and did it run?

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { clock, count, DASH, duration } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Empty } from "../../ui/Empty";
import { Pager } from "../../ui/Filters";
import { Loaded } from "../../ui/Loaded";
import { Shell } from "../../ui/Shell";
import { num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";

const HEAD = ["Name", "Skill", "When", "Next", "Last", num("Runs"), num("Skipped"), num("Missed")];

function ScheduleRow({ schedule }: { schedule: Api.Schedule }) {
  return (
    <tr>
      <th scope="row">
        <code>{schedule.name}</code>
      </th>
      <td>{schedule.skill}</td>
      <td>
        {schedule.cron ? <code>{schedule.cron}</code> : `every ${duration(schedule.every_ms)}`}{" "}
        <span className="soft">{schedule.tz}</span>
      </td>
      <td>{schedule.paused ? <Tag tone="warn">Paused</Tag> : clock(schedule.next_at)}</td>
      <td>
        {schedule.last_task ? (
          <a className="link" href={link("tasks", { id: schedule.last_task })}>
            {clock(schedule.last_at)}
          </a>
        ) : (
          DASH
        )}
      </td>
      <td className="num">{count(schedule.runs)}</td>
      <td className="num">{count(schedule.skipped)}</td>
      <td className="num">{count(schedule.missed)}</td>
    </tr>
  );
}

function ScheduleList({ page }: { page: Api.SchedulePage }) {
  if (page.items.length === 0) {
    return (
      <Empty
        icon="clock"
        title="No schedule is set"
        command="starling schedule set nightly report --cron '30 2 * * *'"
      >
        A schedule offers a task at the times of a cron expression or an interval.
      </Empty>
    );
  }
  return (
    <div className="pad stack">
      {page.items
        .filter((schedule) => schedule.error)
        .map((schedule) => (
          <Banner key={schedule.name} tone="bad">
            <b>The latest task of {schedule.name} was refused.</b> {schedule.error}
          </Banner>
        ))}
      <Card
        title="Due times"
        hint="in this browser's time zone"
        note="A time is skipped while the previous task is unfinished, and missed in an outage."
      >
        <Table label="Schedules" head={HEAD}>
          {page.items.map((schedule) => (
            <ScheduleRow key={schedule.name} schedule={schedule} />
          ))}
        </Table>
        <Pager page={page} />
      </Card>
      <Shell command="starling schedule ls" />
    </div>
  );
}

export function Schedules() {
  const path = withQuery("/v1/schedules", { after: useAddress().get("after") });
  const schedules = useResource<Api.SchedulePage>(path, "tasks beat", { restMs: 3000 });
  return <Loaded from={schedules}>{(page) => <ScheduleList page={page} />}</Loaded>;
}
