// The changes of a key, each with the fields that it changed.

import { route, withQuery } from "../../api/client";
import { member } from "../../api/json";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { useNames } from "../../shell/summary";
import { agentName, clock, plural, quoted } from "../../text/format";
import { brief, differingFields, same } from "../../text/values";
import { Card } from "../../ui/Card";
import { Pager } from "../../ui/Filters";
import { WhyLink } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Steady } from "../../ui/Steady";
import { num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";

const PAGE = 25;
const FIELDS_MAX = 4;

function Step({ field, before, after }: { field?: string; before: unknown; after: unknown }) {
  const text = (value: unknown) => (value === undefined ? "absent" : brief(value, 40));
  return (
    <code className="change">
      {field && <span className="soft">{field} </span>}
      <span className="was">{text(before)}</span> → {text(after)}
    </code>
  );
}

function Difference({ change, earlier }: { change: Api.Change; earlier?: Api.Change }) {
  const { action, value } = change;
  if (action === "del") return <>Deleted</>;
  if (action === "add")
    return (
      <>
        Added <code>{String(change.amount)}</code>
      </>
    );
  if (change.value_gone) return <>Wrote a large value, which is no longer stored</>;
  if (action !== "set")
    return (
      <>
        {action === "insert" ? "Inserted" : "Removed"} <code>{brief(value)}</code>
      </>
    );
  if (earlier?.action !== "set" || earlier.value_gone) {
    return (
      <>
        Set to <code>{brief(value, 80)}</code>
      </>
    );
  }
  if (same(value, earlier.value)) return <>Kept the value</>;
  const fields = differingFields([earlier.value, value]);
  if (fields.length === 0) return <Step before={earlier.value} after={value} />;
  return (
    <>
      {fields.slice(0, FIELDS_MAX).map((field) => (
        <Step
          key={field}
          field={field}
          before={member(earlier.value, field)}
          after={member(value, field)}
        />
      ))}
      {fields.length > FIELDS_MAX && ` and ${plural(fields.length - FIELDS_MAX, "more field")}`}
    </>
  );
}

type Props = { name: string; concurrent: string[] };

function Changes({ name, concurrent, changes }: Props & { changes: Api.Change[] }) {
  const names = useNames();
  const rivals = (change: Api.Change) => concurrent.includes(change.version);
  return (
    <Table label="History" head={["Time", "Who", "Change and reason", num("Cause")]}>
      {changes.map((change, index) => (
        <tr key={identity(change)}>
          <th scope="row">
            <span className="soft small">{clock(change.written_at)}</span>
          </th>
          <td className="who">
            {agentName(change.agent)}
            <p className="faint small">{names.node(change.node)}</p>
          </td>
          <td className="text">
            <Difference
              change={change}
              earlier={changes
                .slice(index + 1)
                .find((other) => other.type === change.type && !(rivals(change) && rivals(other)))}
            />{" "}
            {rivals(change) && <Tag tone="warn">concurrent</Tag>}
            {change.act && <Tag>act {change.act}</Tag>}
            <p className="faint small">{quoted(change.reason)}</p>
          </td>
          <td className="num">
            <WhyLink thing={name} version={change.version} />
          </td>
        </tr>
      ))}
    </Table>
  );
}

// One batch, and so one version, can change a set several times.
function identity(change: Api.Change): string {
  return (
    `${change.version} ${change.action} ` +
    `${change.type === "set" ? brief(change.value, 1000) : ""}`
  );
}

export function History({ name, concurrent }: Props) {
  const cursor = `history:${name}`;
  const path = withQuery(route`/v1/history/${name}`, {
    max: PAGE,
    after: useAddress().get(cursor),
  });
  const history = useResource<Api.ChangePage>(path, "records", { name });
  const since = history.data?.since_at;
  return (
    <Card
      title="History"
      hint={history.data && `${plural(history.data.items.length, "change")}, newest first`}
      note={since && `Changes before ${clock(since)} may be missing.`}
    >
      <Loaded from={history}>
        {(page) => (
          <>
            <Steady items={page.items} keyOf={identity}>
              {(changes) =>
                changes.length > 0 && (
                  <Changes name={name} concurrent={concurrent} changes={changes} />
                )
              }
            </Steady>
            <Pager page={page} name={cursor} next="Older" />
          </>
        )}
      </Loaded>
    </Card>
  );
}
