// The latest round of bids for a task.

import { printJson } from "../../api/json";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { agentName, capital, DASH, percent, plural, words } from "../../text/format";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { Meter } from "../../ui/Meter";
import { num, Table } from "../../ui/Table";

const HEAD = [
  "Bidder",
  num("Cost"),
  num("Seconds"),
  num("Confidence"),
  num("Reliability"),
  num("Score"),
  "Outcome",
];

const OUTCOMES: Record<string, string> = {
  breaker_open: "Circuit breaker open",
  busy: "No free slot",
  unmatched: "Condition not met",
};

/** Drops the noise of floating-point sums. */
function term(value: number | null): string {
  return value === null ? DASH : String(Number(Number(value).toPrecision(12)));
}

function BidRow({ bid, highest }: { bid: Api.BidEntry; highest: number }) {
  const won = bid.outcome === "won";
  return (
    <tr className={won ? "chosen" : undefined}>
      <th scope="row">
        {agentName(bid.agent)} <span className="faint small">{useNames().node(bid.node)}</span>
      </th>
      <td className="num">{term(bid.cost)}</td>
      <td className="num">{term(bid.seconds)}</td>
      <td className="num">{term(bid.confidence)}</td>
      <td className="num">{percent(bid.reliability)}</td>
      <td className="num">
        {bid.score === null ? (
          <span className="faint">no bid</span>
        ) : (
          <Meter share={bid.score / highest}>{term(bid.score)}</Meter>
        )}
      </td>
      <td className="text soft">
        {won ? (
          <b className="busy">
            <Icon name="done" /> Won
          </b>
        ) : (
          (OUTCOMES[bid.outcome] ?? capital(words(bid.outcome)))
        )}
        {bid.reason && <p className="faint small">{bid.reason}</p>}
      </td>
    </tr>
  );
}

function rule(bids: Api.BidEntry[]): string {
  const winning = bids.find((bid) => bid.outcome === "won")?.score ?? -Infinity;
  const isUndercut = bids.some((bid) => (bid.score ?? winning) < winning);
  return isUndercut ? "A lower score did not win, and its row says why." : "The lowest score wins.";
}

function terms(offer: Api.Offer | undefined): string {
  const prefer = offer?.prefer;
  const preference = prefer
    ? ` The task prefers ${typeof prefer === "string" ? `the ${prefer} bid` : printJson(prefer)}.`
    : "";
  return `${preference}${offer?.require ? ` It requires ${offer.require}.` : ""}`;
}

export function Auction({ task }: { task: Api.Task }) {
  if (task.bids.length === 0) {
    return (
      <Card title="Auction">
        <p className="body faint">
          No worker made a bid. Without bids, a task goes to the least loaded worker with its skill.
        </p>
      </Card>
    );
  }
  const highest = Math.max(...task.bids.map((bid) => bid.score ?? 0));
  const omitted =
    task.bids_omitted > 0 ? ` ${plural(task.bids_omitted, "further worker")} omitted.` : "";
  const rows = task.bids.map((bid, rank) => ({ bid, rank }));
  return (
    <Card
      title="Auction"
      hint={`${plural(task.bids.length + task.bids_omitted, "worker")} in the latest round`}
      note={rule(task.bids) + terms(task.offer) + omitted}
    >
      <Table label="Bids" head={HEAD}>
        {rows.map(({ bid, rank }) => (
          <BidRow key={rank} bid={bid} highest={highest} />
        ))}
      </Table>
    </Card>
  );
}
