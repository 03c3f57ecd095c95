import type * as Api from "../../openapi";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import { clock, count, duration, plural } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { Title } from "../../ui/Panes";
import { Shell } from "../../ui/Shell";
import { Sparkline } from "../../ui/Sparkline";
import { Tag } from "../../ui/Tag";
import { DeadEvents } from "./DeadEvents";
import { growth, type Sample } from "./lag";
import { groupLook } from "./looks";
import { Reset } from "./Reset";
import { Tail } from "./Tail";

function trend(samples: Sample[]): string {
  const rate = growth(samples);
  if (rate === null) return "measuring";
  if (Math.abs(rate) < 1) return "steady";
  return `${rate > 0 ? "growing" : "shrinking"} by about ${count(Math.abs(rate))} a minute`;
}

const STEPS_MIN = 12;

/** The chart fills from the left. */
function Backlog({ samples }: { samples: Sample[] }) {
  const lags = samples.map((sample) => sample.lag);
  const most = Math.max(0, ...lags);
  const since = clock(samples[0]?.at);
  if (most === 0) return <p className="faint">No event has been seen waiting since {since}.</p>;
  return (
    <Card title="Waiting events" hint={trend(samples)}>
      <div className="body plot faint small">
        <span className="num">{count(most)}</span>
        <Sparkline
          values={[...lags, ...Array(Math.max(STEPS_MIN - lags.length, 0)).fill(null)]}
          label={`Waiting events: ${trend(samples)}`}
          describe={(lag, index) => `${clock(samples[index]?.at)}: ${plural(lag, "event")}`}
        />
        <span className="num">0</span>
        <p>Sampled since {since}, while this screen is open</p>
      </div>
    </Card>
  );
}

export function GroupDetails({ group, samples }: { group: Api.Group; samples: Sample[] }) {
  useWhere(group.group);
  const look = groupLook(group);
  return (
    <div className="pad stack">
      <Title tags={<Tag tone={look.tone}>{look.label}</Tag>} actions={<Reset group={group} />}>
        {group.group} <code className="soft">{group.type}</code>
      </Title>
      {look.tone === "bad" && (
        <Banner tone="bad">
          <b>
            {group.members === 0
              ? "The group has no consumer."
              : "An event has waited longer than the policy's max_lag."}
          </b>{" "}
          {plural(group.lag, "event waits", "events wait")}.
        </Banner>
      )}
      <Strip
        rows={[
          ["Waiting", count(group.lag)],
          ["Oldest", duration(group.oldest_ms)],
          ["Consumers", count(group.members)],
          ["Repeated", count(group.repeated)],
          ["Dead letters", count(group.dead)],
          ["Lost", group.lost > 0 && count(group.lost)],
          ["Dropped", group.dropped > 0 && count(group.dropped)],
        ]}
      />
      <Backlog samples={samples} />
      {group.dead > 0 && <DeadEvents group={group} />}
      <Tail type={group.type} />
      <Shell command={command("group ls")} />
    </div>
  );
}
