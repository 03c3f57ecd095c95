import { request, route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import {
  agentName,
  amount,
  capital,
  clock,
  compareNames,
  duration,
  shortId,
} from "../../text/format";
import { ActionButton, TextField } from "../../ui/ActionDialog";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { WhyLink } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Meter, variables } from "../../ui/Meter";
import { Title } from "../../ui/Panes";
import { Shell } from "../../ui/Shell";
import { Steady } from "../../ui/Steady";
import { Name, num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";
import { Age } from "../../ui/Time";
import { limitLook } from "./looks";

const PORTIONS = ["spent", "held", "unreported", "free"] as const;
const HOLDS_LISTED = 20;

function Use({ limit }: { limit: Api.Limit }) {
  const period = limit.per_ms ? ` every ${duration(limit.per_ms)}` : "";
  return (
    <Card
      title="Usage"
      hint={`of ${amount(limit.amount, limit.unit)}${period}`}
      note={limit.resets_at && `The next period begins at ${clock(limit.resets_at)}.`}
    >
      <div className="body stack">
        <div className="portions" aria-hidden="true">
          {PORTIONS.filter((name) => Number(limit[name]) > 0).map((name) => (
            <i
              key={name}
              className={`portion-${name}`}
              style={variables({
                "--value": (1000 * Number(limit[name])) / (Number(limit.amount) || 1),
              })}
            />
          ))}
        </div>
        <Strip
          rows={PORTIONS.map((name) => [
            capital(name),
            <span key={name}>
              <i className={`swatch portion-${name}`} />
              {amount(limit[name], limit.unit)}
            </span>,
          ])}
        />
      </div>
    </Card>
  );
}

function Settle({ limit, hold }: { limit: Api.Limit; hold: Api.Reservation }) {
  const label = limit.unit ? `Spent, in ${limit.unit}` : "Spent";
  return (
    <ActionButton
      label="Settle"
      title={`Settle the reservation ${shortId(hold.id)}?`}
      effect={
        `This records what was spent, and frees the rest of ${amount(hold.counted, limit.unit)}. ` +
        "Its holder cannot settle another amount afterwards."
      }
      confirm="Settle"
      fields={
        <TextField name="spent" label={label} initial={String(hold.counted)} rows={1} required />
      }
      send={async (field) => {
        const body = { limit: limit.name, amount: field("spent").trim() };
        await request("POST", route`/v1/reservations/${hold.id}/settle`, body);
        return "The reservation was settled.";
      }}
    />
  );
}

function Holders({ limit }: { limit: Api.Limit }) {
  const names = useNames();
  const keyOf = (hold: Api.Reservation) => hold.node + hold.id;
  const row = (hold: Api.Reservation) => (
    <tr key={keyOf(hold)}>
      <th scope="row">
        <Name>{agentName(hold.agent)}</Name>
      </th>
      <td className="soft">{names.node(hold.node)}</td>
      <td>
        <Name code>{shortId(hold.id)}</Name>{" "}
        {hold.state === "unsettled" && <Tag tone="warn">unsettled</Tag>}
      </td>
      <td className="num">{amount(hold.counted, limit.unit)}</td>
      <td className="num">
        <Age at={hold.since_at} />
      </td>
      <td className="num">
        <WhyLink thing={hold.id} />
      </td>
      <td className="num">
        <Settle limit={limit} hold={hold} />
      </td>
    </tr>
  );
  return (
    <Card
      title="Holders"
      hint="open and unsettled reservations"
      note={
        limit.holders.length >= HOLDS_LISTED &&
        `There may be more: a node lists at most ${HOLDS_LISTED} open and ` +
          `${HOLDS_LISTED} unsettled holds.`
      }
    >
      <Steady items={limit.holders} keyOf={keyOf}>
        {(holds) =>
          holds.length === 0 ? (
            <p className="body faint">No agent holds a reservation.</p>
          ) : (
            <Table
              label="Holders"
              head={[
                "Agent",
                "Node",
                "Reservation",
                num("Amount"),
                num("Age"),
                num("Cause"),
                num("Action"),
              ]}
            >
              {holds.map(row)}
            </Table>
          )
        }
      </Steady>
    </Card>
  );
}

function Shares({ limit }: { limit: Api.Limit }) {
  const names = useNames();
  const unit = limit.unit && `, ${limit.unit}`;
  const byName = (a: { node: string }, b: { node: string }) =>
    compareNames(names.node(a.node), names.node(b.node));
  return (
    <Card title="Shares" hint="what each node may grant without asking the others">
      <Table label="Shares" head={["Node", "State", num(`Used${unit}`), num(`Share${unit}`)]}>
        {[...limit.shares].sort(byName).map((share) => (
          <tr key={share.node}>
            <th scope="row">{names.node(share.node)}</th>
            <td className="soft">
              {share.state === "reported" ? (
                "Reported"
              ) : (
                <Tag tone="warn">{capital(share.state)}</Tag>
              )}
            </td>
            <td className="num">
              <Meter share={Number(share.used) / Number(share.size)}>{amount(share.used)}</Meter>
            </td>
            <td className="num">{amount(share.size)}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Details({ limit }: { limit: Api.Limit }) {
  const look = limitLook(limit);
  return (
    <div className="pad stack">
      <Title tags={<Tag tone={look.tone}>{look.label}</Tag>}>
        <code>{limit.name}</code>
      </Title>
      {limit.stale && (
        <Banner tone="warn">
          <b>No quorum responded.</b> These figures come from this node's replica.
        </Banner>
      )}
      {Number(limit.over) > 0 && (
        <Banner tone="bad">
          <b>The limit is exceeded by {amount(limit.over, limit.unit)}.</b> Settlements were above
          their reservations, or the limit was lowered.
        </Banner>
      )}
      <Use limit={limit} />
      <Holders limit={limit} />
      {limit.shares.length > 0 && <Shares limit={limit} />}
      <Shell command={command("limit show", [limit.name])} />
    </div>
  );
}

export function LimitDetails({ name }: { name: string }) {
  useWhere(name);
  const limit = useResource<Api.Limit>(route`/v1/limits/${name}`, "limits beat", {
    name,
    restMs: 3000,
  });
  return <Loaded from={limit}>{(data) => <Details limit={data} />}</Loaded>;
}
