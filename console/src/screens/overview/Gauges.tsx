// The five gauges, each with its history and its target.

import { Fragment } from "react";
import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { clock, DASH, duration, durationParts, figure, plural, shorten } from "../../text/format";
import { Icon } from "../../ui/Icon";
import { Sparkline } from "../../ui/Sparkline";

type Reading = Api.Overview["gauges"]["staleness"];
type Props = {
  title: string;
  gauge: Reading;
  overview: Api.Overview;
  /** Follows the figure, unless that is a duration. */
  unit?: string;
  /** Replaces the verdict if there are no samples. */
  idle: string;
  /** Replaces the verdict if there is no target. */
  remark?: string;
};

const DAY_MS = 86_400_000;

function withUnit(gauge: Reading, value: number): string {
  return gauge.unit === "ms"
    ? duration(value)
    : `${figure(value)}${gauge.unit === "percent" ? " %" : ""}`;
}

function Verdict({ gauge, idle, remark }: Props) {
  if (gauge.value === null) return <span className="faint">{idle}</span>;
  if (gauge.target === null) return <span className="faint">{remark}</span>;
  const over = gauge.state === "over";
  return (
    <>
      <Icon name={over ? "alert" : "done"} tone={over ? "bad" : "ok"} />
      <span className={over ? "bad" : "faint"}>
        {over ? "Over" : "Within"} target of {withUnit(gauge, gauge.target)}
      </span>
    </>
  );
}

function Gauge(props: Props) {
  const { title, gauge, unit, overview } = props;
  const timeOf = (index: number) =>
    clock(Date.parse(overview.from_at ?? "") + index * overview.step_ms);
  const value = Number(gauge.value);
  const parts = unit ? [[figure(value), unit]] : durationParts(value);
  const samples = gauge.history.filter((each) => each !== null);
  const peak =
    samples.length > 0 ? `at most ${withUnit(gauge, Math.max(...samples))}` : "no samples";
  return (
    <div className={gauge.state === "over" ? "gauge over" : "gauge"}>
      <h2>{title}</h2>
      <p className="value">
        {gauge.value === null ? (
          <span className="faint">{DASH}</span>
        ) : (
          parts.map(([number, name]) => (
            <Fragment key={name}>
              {number}
              <small>{name}</small>{" "}
            </Fragment>
          ))
        )}
      </p>
      <Sparkline
        values={gauge.history}
        target={gauge.target}
        columns={gauge.unit === "count"}
        label={`History: ${peak}`}
        describe={(sample, index) => `${timeOf(index)}: ${withUnit(gauge, sample)}`}
      />
      <p className="small line">
        <Verdict {...props} />
      </p>
    </div>
  );
}

/** Labels the charts, and says what the figures lack. */
function Coverage({ overview }: { overview: Api.Overview }) {
  const { gauges, missing, since_at, window_ms } = overview;
  const silent = missing.slice(0, 5).join(", ") + (missing.length > 5 ? " and others" : "");
  const idle = gauges.decision_latency.value === null || gauges.staleness.value === null;
  return (
    <p className="note line wrap">
      <span>
        {clock(overview.from_at)} to {clock(overview.at)} in steps of {duration(overview.step_ms)}.
        Dashed lines are targets.
      </span>
      {idle && window_ms < DAY_MS && (
        <a className="link" href={link("overview", { window: "24h" })}>
          Show the last 24 h
        </a>
      )}
      <span className="push" />
      {overview.partial ? (
        <span className="warn">
          <Icon name="alert" /> {silent || "Some nodes"} did not respond. Counts are lower bounds.
        </span>
      ) : (
        since_at && <span>A node started at {clock(since_at)}, and has no earlier figures.</span>
      )}
    </p>
  );
}

export function Gauges({ overview }: { overview: Api.Overview }) {
  const { gauges, rollbacks } = overview;
  const kinds = [
    plural(rollbacks.attempts, "attempt"),
    plural(rollbacks.events, "event"),
    plural(rollbacks.acts, "act"),
  ];
  return (
    <div className="card">
      <div className="gauges">
        <Gauge
          overview={overview}
          title="Decision latency, p95"
          gauge={gauges.decision_latency}
          idle="No agent decided anything"
        />
        <Gauge
          overview={overview}
          title="Context staleness, p95"
          gauge={gauges.staleness}
          idle="No write was replicated"
        />
        <Gauge
          overview={overview}
          title="Conflict rate"
          gauge={gauges.conflict_rate}
          unit="% of writes"
          idle="No record was written"
        />
        <Gauge
          overview={overview}
          title="Rollbacks"
          gauge={gauges.rollbacks}
          unit={`in ${duration(overview.window_ms)}`}
          idle="No work was done"
          remark={kinds.join(", ")}
        />
        <Gauge
          overview={overview}
          title="Event lag, worst group"
          gauge={gauges.event_lag}
          idle="No consumer group"
          remark={
            overview.lagging_group
              ? `In the group ${shorten(overview.lagging_group, 20)}`
              : "No event waits"
          }
        />
      </div>
      <Coverage overview={overview} />
    </div>
  );
}
