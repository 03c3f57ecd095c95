import { type ComponentType, memo } from "react";
import { count } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { Tag } from "../../ui/Tag";
import { Chart } from "./Chart";
import type { Report } from "./report";

function Figure({ name, value, unit, note, tone }: Report["figures"][number]) {
  const over = tone === "bad";
  return (
    <div className={over ? "gauge over" : "gauge"}>
      <h2>{name}</h2>
      <p className="value">
        {value}
        <small>{unit}</small>
      </p>
      <p className="small line">
        {tone && <Icon name={over ? "alert" : "done"} tone={over ? "bad" : "ok"} />}
        <span className={over ? "bad" : "faint"}>{note}</span>
      </p>
    </div>
  );
}

function Invariants({ report }: { report: Report }) {
  return (
    <Card title="Invariants" hint="How often each was checked." note={report.idle}>
      <ul className="body sim-invariants">
        {report.invariants.map(({ id, name, checks, violations }) => (
          <li key={id} className="line">
            <Icon name={violations > 0 ? "alert" : "done"} tone={violations > 0 ? "bad" : "ok"} />
            <code>{name}</code>
            <span className={`push small num ${violations > 0 ? "bad" : "faint"}`}>
              {violations > 0 && `${count(violations)} violated of `}
              {count(checks)}
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}

type Props = { report: Report; action: ComponentType };

/** A report has thousands of shapes, so it is drawn only when the file changes. */
export const Run = memo(function Run({ report, action: Action }: Props) {
  return (
    <div className="sim-report pad stack">
      <div className="stack tight">
        <div className="line wrap">
          <h2 className="title">{report.title}</h2>
          <Tag tone={report.ok ? "ok" : "bad"}>{report.verdict}</Tag>
          <span className="push" />
          <Action />
        </div>
        <p className="soft">{report.summary}</p>
        <pre className="code">{report.command}</pre>
      </div>
      {report.violations.map(({ id, line }) => (
        <Banner key={id} tone="bad">
          {line}
        </Banner>
      ))}
      <div className="card gauges">
        {report.figures.map((figure) => (
          <Figure key={figure.id} {...figure} />
        ))}
      </div>
      <dl className="strip">
        {report.counts.map(({ id, name, value }) => (
          <div key={id}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <div className="two">
        {report.charts.map(({ id, title, about, wide, picture }) => (
          <div key={id} className={wide ? "sim-wide" : undefined}>
            <Card title={title} hint={about}>
              <Chart picture={picture} />
            </Card>
          </div>
        ))}
      </div>
      <Invariants report={report} />
      <Card title="Scenario" hint="Save it as a file to run, change or shrink it.">
        <div className="body">
          <pre className="code">{report.scenario}</pre>
        </div>
      </Card>
    </div>
  );
});
