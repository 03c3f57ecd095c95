// The nodes: a ring with their links, or a grid of squares if there are many.

import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { age, compareNames, count, dotted, duration, plural, shorten } from "../../text/format";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { Tag } from "../../ui/Tag";
import { NODE_LOOKS } from "../nodes/looks";

type Node = Api.Overview["nodes"][number];

const RING_MAX = 12;
const WIDTH = 438;

function caption(node: Node): string {
  if (node.state !== "alive")
    return node.last_heard_ms === null
      ? node.state
      : `${node.state} for ${age(node.last_heard_ms)}`;
  if (!node.reported) return "no response";
  return dotted(
    node.self ? "you" : node.round_trip_ms !== null && duration(node.round_trip_ms),
    plural(node.agents ?? 0, "agent"),
  );
}

/** The first node is at the top. The others follow clockwise, in rows that never overlap. */
function centre(index: number, total: number): [number, number] {
  if (total === 1) return [WIDTH / 2, 122];
  const rows = Math.floor(total / 2);
  const row = Math.min(index, total - index);
  const side = index === 0 || 2 * index === total ? 0 : Math.sign(total - 2 * index);
  const reach = 62 + 84 * Math.sin((2 * Math.PI * row) / total) ** 2;
  const depth =
    (row / rows +
      (1 - Math.cos((2 * Math.PI * row) / total)) / (1 - Math.cos((2 * Math.PI * rows) / total))) /
    2;
  return [WIDTH / 2 + side * reach, 36 + (total > 7 ? row * 52 : depth * 172)];
}

function Ring({ nodes }: { nodes: Node[] }) {
  const placed = [...nodes]
    .sort((a, b) => compareNames(a.name, b.name))
    .map((node, index) => ({ node, at: centre(index, nodes.length) }));
  const pairs = placed.flatMap((from, index) =>
    placed.slice(index + 1).map((to) => ({ from, to })),
  );
  const height = nodes.length > 7 ? 72 + Math.floor(nodes.length / 2) * 52 : 244;
  const label = placed.map(({ node }) => `${node.name}: ${caption(node)}`).join(". ");
  return (
    <svg className="chart" viewBox={`0 0 ${WIDTH} ${height}`} role="img" aria-label={label}>
      {pairs.map(({ from, to }) => {
        const lost = [from, to].some(({ node }) => node.state === "dead");
        const linked = from.node.links.includes(to.node.id) || to.node.links.includes(from.node.id);
        return (
          (lost || linked) && (
            <path
              key={from.node.id + to.node.id}
              className={lost ? "edge lost" : "edge"}
              d={`M${from.at} ${to.at}`}
            />
          )
        );
      })}
      {placed.map(({ node, at }) => {
        const { tone } = NODE_LOOKS[node.state];
        return (
          <g key={node.id} transform={`translate(${at[0] - 59} ${at[1] - 21})`}>
            <rect
              className={`node ${node.self ? "self" : ""} ${tone === "bad" ? "lost" : ""}`}
              width="118"
              height="42"
              rx="8"
            />
            <circle className={tone} fill="currentColor" cx="14" cy="14" r="3" />
            <text className="name" x="23" y="18">
              {shorten(node.name, 13)}
            </text>
            <text className={tone === "bad" ? "bad" : undefined} x="11" y="33">
              {caption(node)}
            </text>
          </g>
        );
      })}
    </svg>
  );
}

function Squares({ nodes }: { nodes: Node[] }) {
  return (
    <div className="body squares">
      {nodes.map((node) => {
        const look = NODE_LOOKS[node.state];
        const label = `${node.name}: ${node.state}`;
        return (
          <a
            key={node.id}
            className={look.tone}
            href={link("nodes", { name: node.name })}
            title={label}
            aria-label={label}
          >
            {node.state !== "alive" && <Icon name={look.name} />}
          </a>
        );
      })}
    </div>
  );
}

export function Mesh({ overview }: { overview: Api.Overview }) {
  const { nodes, counts, quorum } = overview;
  const ring = nodes.length <= RING_MAX;
  const drawn = ring
    ? `Round trips from ${overview.name}.`
    : `${count(nodes.length)} nodes are drawn, troubled ones first.`;
  return (
    <Card
      title="Mesh"
      hint={`${count(counts.nodes_alive)} of ${plural(counts.nodes, "node")} alive`}
      actions={quorum.holds ? <Tag tone="ok">Quorum holds</Tag> : <Tag tone="bad">No quorum</Tag>}
      note={
        `${drawn} ${quorum.available} of ${plural(quorum.voters, "voter")} available; ` +
        `a quorum is ${quorum.needed}.`
      }
    >
      {ring ? <Ring nodes={nodes} /> : <Squares nodes={nodes} />}
    </Card>
  );
}
