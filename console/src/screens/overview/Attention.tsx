// The problems that need a person, each with a link to its screen.

import { useState } from "react";
import type { Resource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { agentName, capital, count, plural } from "../../text/format";
import { Card } from "../../ui/Card";
import { Empty } from "../../ui/Empty";
import { Icon, type IconName } from "../../ui/Icon";
import { List } from "../../ui/List";
import { useDiagnosis, warningsIn } from "../nodes/diagnosis";

type Shared = Api.CauseMap["shared"];
type Item = {
  name: string;
  severity: string;
  kind: string;
  thing: string;
  title: string;
  detail: string;
};

const SHOWN = 5;

function destination({ kind, thing }: Item): [label: string, href: string, icon?: IconName] {
  switch (kind) {
    case "node":
    case "finding":
      return ["Open node", link("nodes", { name: thing })];
    case "group":
      return ["Open group", link("events", { group: thing })];
    case "question":
      return ["Answer", link("inbox", { id: thing }), "ask"];
    case "conflict":
      return ["Resolve", link("records", { key: thing }), "fork"];
    case "shared":
      return ["Open key", link("records", { key: thing })];
    case "agent":
      return ["Open agent", link("agents", { name: thing })];
    case "tasks":
      if (thing === "stuck" || thing === "diverged")
        return ["Open tasks", link("tasks", { state: thing })];
      return [
        "Open tasks",
        link("tasks", { state: thing.startsWith("dead") ? "dead" : "waiting" }),
      ];
  }
  if (thing === "decision_latency") return ["Open agents", link("agents")];
  if (thing === "conflict_rate") return ["Open records", link("records", { view: "conflicts" })];
  if (thing === "event_lag") return ["Open events", link("events")];
  return ["Open nodes", link("nodes")];
}

function sharing({ agents, keys, count: number }: Shared[number]): Item {
  return {
    name: `shared ${agents.join(" ")}`,
    severity: "warning",
    kind: "shared",
    thing: keys[0] ?? "",
    title: `${agents.map(agentName).join(" and ")} share records without a rule`,
    detail:
      `Both wrote ${plural(number, "key")}, ` +
      `such as ${keys[0]}, for which the policy has no rule.`,
  };
}

/** What only `starling doctor` finds, such as a broken link between two other nodes. */
function diagnosed(overview: Api.Overview, { data }: Resource<Api.Diagnosis>): Item[] {
  const nameOf = (id: string) => overview.nodes.find((node) => node.id === id)?.name ?? id;
  return warningsIn({ data }).flatMap(({ check, name, severity, node, message, advice }) => {
    const thing = nameOf(node ?? data?.node ?? "");
    const isListed = overview.attention.some(
      (item) => item.name === name || (item.kind === "node" && item.thing === thing),
    );
    if (isListed || check === "tasks") return [];
    return {
      name: message,
      severity,
      kind: "finding",
      thing,
      title: capital(message),
      detail: advice,
    };
  });
}

function AttentionRow({ item }: { item: Item }) {
  const [label, href, icon = "alert"] = destination(item);
  return (
    <li className="item">
      {item.severity === "problem" ? (
        <Icon name="dead" tone="bad" label="Problem" />
      ) : (
        <Icon name={icon} tone="warn" label="Warning" />
      )}
      <span className={item.kind === "finding" ? "clamp" : "cut"}>
        <b>{item.title}</b>
      </span>
      <a className="button" href={href}>
        {label}
      </a>
      <span className="sub cut">{item.detail}</span>
    </li>
  );
}

// The screen that lists all things of a kind.
const LISTINGS: Record<string, [label: string, href: string]> = {
  question: ["questions", link("inbox", { state: "open" })],
  conflict: ["conflicts", link("records", { view: "conflicts" })],
  group: ["groups", link("events")],
  node: ["nodes", link("nodes")],
  agent: ["agents", link("agents")],
};

/** The node lists only the worst few of each kind. */
function Unlisted({ overview }: { overview: Api.Overview }) {
  const kinds = new Set(overview.attention.map((item) => item.kind));
  const links = Object.entries(LISTINGS).filter(([kind]) => kinds.has(kind));
  return (
    <p className="more line wrap">
      {plural(
        overview.attention_total - overview.attention.length,
        "less urgent one is",
        "less urgent ones are",
      )}{" "}
      not listed.
      <span className="push" />
      {links.map(([kind, [label, href]]) => (
        <a key={kind} className="link" href={href}>
          All {label}
        </a>
      ))}
    </p>
  );
}

export function Attention({ overview, shared }: { overview: Api.Overview; shared: Shared }) {
  const [all, setAll] = useState(false);
  const others = [...diagnosed(overview, useDiagnosis()), ...shared.map(sharing)];
  const rank = (item: Item) => Number(item.severity !== "problem");
  const items: Item[] = [...overview.attention, ...others].sort((a, b) => rank(a) - rank(b));
  const total = overview.attention_total + others.length;
  const shown = all ? items : items.slice(0, SHOWN);
  const toggle = items.length > SHOWN && (
    <button className="button quiet" type="button" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show ${count(items.length - SHOWN)} more`}
    </button>
  );
  return (
    <Card
      title="Needs attention"
      hint={
        total > 0 &&
        `${shown.length < total ? `${count(shown.length)} of ` : ""}${count(total)}, worst first`
      }
      actions={toggle}
    >
      {items.length === 0 ? (
        <Empty icon="done" title="Nothing needs attention">
          Dead nodes, lagging groups, open questions and conflicts appear here.
        </Empty>
      ) : (
        <List
          key={String(all)}
          label="Problems"
          look="list attention"
          items={shown}
          keyOf={(item) => `${item.name} ${item.thing}`}
        >
          {(item) => <AttentionRow item={item} />}
        </List>
      )}
      {shown.length === items.length && total > items.length && <Unlisted overview={overview} />}
    </Card>
  );
}
