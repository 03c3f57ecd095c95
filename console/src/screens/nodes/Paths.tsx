// How do this node's frames reach a member? Each row is one hop farther from the serving node.

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { compareNames, DASH, plural, shorten, shortId } from "../../text/format";
import { Card } from "../../ui/Card";
import { Loaded } from "../../ui/Loaded";

const MAP_MAX = 256; // A larger mesh has no map.
const NAMED_MAX = 5; // In a longer row, only a node of the path has room for its name.
const WIDTH = 438;
const ROW = 46;

type Point = [number, number];
type Drawn = { id: string; name: string; peers: string[] };

/** A mesh whose links are all direct has nothing to draw. */
export function hasPaths(member: Api.Member): boolean {
  return member.via.length > 0 || member.hops.length > 0;
}

/** The rows of a breadth-first walk, which keeps each node near the one that leads to it. */
function rowsFrom(self: Drawn, nodes: Map<string, Drawn>): Drawn[][] {
  const rows: Drawn[][] = [];
  const seen = new Set([self.id]);
  for (let row = [self]; row.length > 0; ) {
    rows.push(row);
    row = row.flatMap(({ peers }) => {
      const next = peers.flatMap((id) => (seen.has(id) ? [] : (nodes.get(id) ?? [])));
      for (const { id } of next) seen.add(id);
      return next.sort((a, b) => compareNames(a.name, b.name));
    });
  }
  return rows;
}

/** A hop within a row is an arc, so that it does not pass through the nodes in between. */
function line(from: Point, to: Point): string {
  if (from[1] !== to[1]) return `M${from} ${to}`;
  return `M${from} Q${(from[0] + to[0]) / 2} ${from[1] + ROW * 0.7} ${to}`;
}

function Hops({ rows, path, label }: { rows: Drawn[][]; path: string[]; label: string }) {
  const placed = rows.flatMap((row, depth) =>
    row.map((node, index) => {
      const at: Point = [(WIDTH * (index + 0.5)) / row.length, 30 + depth * ROW];
      return { ...node, at, named: row.length <= NAMED_MAX || path.includes(node.id) };
    }),
  );
  const places = new Map(placed.map(({ id, at }) => [id, at]));
  const between = (from = "", to = "") => {
    const [start, end] = [places.get(from), places.get(to)];
    return start && end ? line(start, end) : "";
  };
  const hops = placed.flatMap(({ id, peers }) =>
    peers.filter((peer) => id < peer).map((peer) => between(id, peer)),
  );
  const taken = path.slice(1).map((id, index) => between(path[index], id));
  const box = `0 0 ${WIDTH} ${rows.length * ROW + 10}`;
  return (
    <svg className="chart hops" viewBox={box} role="img" aria-label={label}>
      <path className="edge" d={hops.join("")} />
      <path className="edge taken" d={taken.join("")} />
      {placed.map(({ id, name, at, named }) => (
        <g key={id} transform={`translate(${at})`}>
          <title>{name}</title>
          <circle className={path.includes(id) ? "node self" : "node"} r="6" />
          {named && (
            <text y="-11" textAnchor="middle">
              {shorten(name, 12)}
            </text>
          )}
        </g>
      ))}
    </svg>
  );
}

function Picture({ member, members }: { member: Api.Member; members: Api.Member[] }) {
  const status = useResource<Api.Status>("/v1/status", "beat").data;
  if (!status) return null;
  const path = member.self ? [member.id] : [status.id, ...member.via, member.id];
  const nodes = new Map<string, Drawn>();
  // Without a map, only the hops of the path itself are known.
  for (const [index, id] of path.entries()) {
    const name = id === status.id ? status.name : id === member.id ? member.name : "";
    nodes.set(id, { id, name: name || shortId(id), peers: path.slice(index + 1, index + 2) });
  }
  for (const { id, name, hops } of members) {
    const peers = new Set([...(nodes.get(id)?.peers ?? []), ...hops.map((hop) => hop.id)]);
    nodes.set(id, { id, name: name || shortId(id), peers: [...peers] });
  }
  const self = nodes.get(status.id);
  const names = path.map((id) => nodes.get(id)?.name ?? DASH).join(" → ");
  const label = member.self ? `Hops from ${names}` : `${names} (${plural(path.length - 1, "hop")})`;
  return (
    <>
      {self && <Hops rows={rowsFrom(self, nodes)} path={path} label={label} />}
      <p className="note">{label}</p>
    </>
  );
}

export function Paths({ member }: { member: Api.Member }) {
  const members = useResource<Api.MemberPage>(
    withQuery("/v1/members", { max: MAP_MAX }),
    "nodes beat",
  );
  return (
    <Card title="Path" hint="members forward frames where there is no direct link">
      <Loaded from={members}>{({ items }) => <Picture member={member} members={items} />}</Loaded>
    </Card>
  );
}
