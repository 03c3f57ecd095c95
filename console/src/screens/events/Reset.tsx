// Replays events to a group, from a time on the browser's clock like all times of the page.

import { useId, useState } from "react";
import { request, route, withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { plural } from "../../text/format";
import { ActionButton } from "../../ui/ActionDialog";

const PAGES_MAX = 20;

type Count = { events: number; more: boolean };

/** Counts as `starling group reset --dry-run` does, but stops after PAGES_MAX pages. */
async function countEvents(path: string, stop: AbortSignal): Promise<Count> {
  const found = { events: 0, more: true };
  let cursor = "";
  for (let pages = 0; found.more && pages < PAGES_MAX; pages++) {
    const page = await request<Api.EventPage>("GET", path + cursor, undefined, stop);
    found.events += page.items.length;
    found.more = page.more;
    cursor = `&after=${encodeURIComponent(page.last ?? "")}`;
  }
  return found;
}

function Preview({ type, from }: { type: string; from: string }) {
  const path = withQuery("/v1/events/list", { type, from, max: 1000 });
  const { data, failure } = useResource(path, "", { get: countEvents });
  if (!data && !failure) return "Counting the events…";
  if (!data || (data.more && data.events === 0)) return "The events could not be counted.";
  return `${data.more ? "At least " : ""}${plural(data.events, "event")} would be replayed.`;
}

function From({ type }: { type: string }) {
  const id = useId();
  const [time, setTime] = useState("");
  const [all, setAll] = useState(false);
  const from = all ? "start" : time;
  return (
    <div className="stack tight">
      <label htmlFor={id}>
        <b>From</b>{" "}
        <span className="soft">
          in your time zone, {Intl.DateTimeFormat().resolvedOptions().timeZone}
        </span>
      </label>
      <input
        id={id}
        type="datetime-local"
        step={1}
        min="1971-01-01T00:00"
        max="2199-12-31T00:00"
        required
        disabled={all}
        onChange={({ target }) =>
          setTime(target.validity.valid ? new Date(target.value).toISOString() : "")
        }
      />
      <label className="choice">
        <input type="checkbox" checked={all} onChange={() => setAll(!all)} />
        Replay all retained events
      </label>
      <input type="hidden" name="from" value={from} />
      <p role="status">
        {from ? <Preview type={type} from={from} /> : "Choose a time to see the number of events."}
      </p>
    </div>
  );
}

export function Reset({ group: { group, type } }: { group: Api.Group }) {
  return (
    <ActionButton
      label="Reset"
      title={`Reset the group ${group}?`}
      effect={
        "The group handles all retained events from this time again, and publishes its output " +
        "as new events. It skips earlier events, even those that it has not handled yet. " +
        "It also replays the dead letters published since this time, and older ones remain."
      }
      confirm="Reset"
      fields={<From type={type} />}
      send={async (field) => {
        await request("POST", route`/v1/groups/${group}/reset`, { from: field("from") });
        return "The group was reset.";
      }}
    />
  );
}
