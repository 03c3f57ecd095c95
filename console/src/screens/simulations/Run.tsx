import { memo } from "react";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { num, Table } from "../../ui/Table";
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
    <Card title="Invariants" note={report.idle}>
      <Table label="Invariants" head={["Invariant", num("Checks"), num("Violations")]}>
        {report.invariants.map(({ id, name, checks, violations }) => (
          <tr key={id}>
            <td>{name}</td>
            <td className="num">{checks}</td>
            <td className={violations > 0 ? "num bad" : "num"}>{violations}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

/** A report has thousands of shapes, so it is drawn only when the file changes. */
export const Run = memo(function Run({ report }: { report: Report }) {
  return (
    <div className="sim-report stack">
      <div className="stack tight">
        <div className="line wrap">
          <h2 className="title">{report.title}</h2>
          <Tag tone={report.ok ? "ok" : "bad"}>{report.verdict}</Tag>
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
      <div className="two">
        <Invariants report={report} />
        <Card title="Scenario" hint="Save it as a file to run, change or shrink it.">
          <div className="body">
            <pre className="code">{report.scenario}</pre>
          </div>
        </Card>
      </div>
    </div>
  );
});
