import { type Resource, useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useSummary } from "../../shell/summary";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import {
  bytes,
  capital,
  count,
  DASH,
  duration,
  plural,
  sentence,
  shortId,
} from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { Loaded } from "../../ui/Loaded";
import { Title } from "../../ui/Panes";
import { Copy, Shell } from "../../ui/Shell";
import { Tag } from "../../ui/Tag";
import { Programs } from "../agents/Programs";
import { RecentTasks } from "../tasks/RecentTasks";
import { warningsIn } from "./diagnosis";
import { NODE_LOOKS } from "./looks";
import { hasPaths, Paths } from "./Paths";
import { Storage } from "./Storage";

export function memberName(member: Api.Member): string {
  return member.name || shortId(member.id);
}

export function roundTrip(member: Api.Member): string {
  return member.round_trip_us == null || member.state !== "alive"
    ? DASH
    : duration(member.round_trip_us / 1000);
}

function role(member: Api.Member): string {
  if (member.voter) return member.vacant ? "Voter with a vacant seat" : "Voter";
  if (member.ephemeral_ms != null)
    return `Ephemeral, removed after ${duration(member.ephemeral_ms)}`;
  return member.spare ? "Spare voter" : "Member";
}

/** The node counts voters, whatever the paths between them. */
function tolerated({ failures_tolerated: voters }: Api.Status, warnings: Api.Finding[]): string {
  const isFragile = voters > 0 && warnings.some(({ name }) => name === "single_path");
  return isFragile ? `${count(voters)}, unless a single path fails` : count(voters);
}

function Warning({ finding }: { finding: Api.Finding }) {
  return (
    <Banner tone={finding.severity === "problem" ? "bad" : "warn"}>
      <b>{sentence(capital(finding.message))}</b>
      {finding.advice && ` Next step: ${sentence(finding.advice)}`}
    </Banner>
  );
}

function OwnStatus({ warnings }: { warnings: Api.Finding[] }) {
  const status = useResource<Api.Status>("/v1/status", "beat");
  return (
    <Card title="Status" hint="this node serves the console">
      <Loaded from={status}>
        {(node) => (
          <div className="body">
            <Strip
              rows={[
                ["Version", node.version ?? false],
                ["Links", count(node.links)],
                ["Through others", node.routed_links > 0 && count(node.routed_links)],
                ["Voters available", `${node.voters_available} of ${node.voters}`],
                ["Waiting for", node.voters_awaited.join(", ") || DASH],
                ["Failures tolerated", tolerated(node, warnings)],
                ["In sync", node.as_of_ms === null ? DASH : `${duration(node.as_of_ms)} ago`],
                ["Free disk", bytes(node.free_bytes)],
                ["Change log", `${bytes(node.history_bytes)} of ${bytes(node.history_limit)}`],
              ]}
            />
          </div>
        )}
      </Loaded>
    </Card>
  );
}

type Props = { member: Api.Member; diagnosis: Resource<Api.Diagnosis> };

export function NodeDetails({ member, diagnosis }: Props) {
  const name = memberName(member);
  useWhere(name);
  const { quorum, nodes } = useSummary() ?? {};
  // Only the overview has this time for a node without a connection.
  const heardMs = member.last_heard_ms ?? nodes?.find(({ id }) => id === member.id)?.last_heard_ms;
  const look = NODE_LOOKS[member.state];
  const warnings = warningsIn(diagnosis);
  // The serving node stands for the whole mesh. Its pools have a card of their own.
  const own = warnings.filter(({ check, node }) =>
    member.self ? check !== "storage" : node === member.id && member.state === "alive",
  );
  return (
    <div className="pad stack">
      <Title
        tags={<Tag tone={look.tone}>{look.label}</Tag>}
        actions={<Copy text={member.id} label="Copy id" />}
      >
        {name}
      </Title>
      {(look.tone === "bad" || look.tone === "warn") && (
        <Banner tone={look.tone}>
          <b>{name} does not respond.</b>{" "}
          {quorum &&
            `${quorum.available} of ${plural(quorum.voters, "voter")} remain; ` +
              `a quorum is ${quorum.needed}.`}
        </Banner>
      )}
      {own.map((finding) => (
        <Warning key={finding.message} finding={finding} />
      ))}
      <Strip
        rows={[
          ["Role", role(member)],
          ["Mode", member.state === "alive" && capital(member.mode)],
          ["Round trip", !member.self && roundTrip(member)],
          ["Last heard", !member.self && heardMs != null && `${duration(heardMs)} ago`],
          [
            "Addresses",
            member.addresses.length > 0 && (
              <code key="addresses">{member.addresses.join(", ")}</code>
            ),
          ],
          ["Id", <code key="id">{shortId(member.id)}</code>],
        ]}
      />
      {member.state === "alive" && hasPaths(member) && <Paths member={member} />}
      {member.self && <OwnStatus warnings={warnings} />}
      {member.self && <Storage diagnosis={diagnosis} />}
      <Programs belongs={(program) => program.node === member.id} />
      <RecentTasks filter={{ node: member.id }} />
      <Shell command={command(member.state === "alive" ? "members" : "doctor")} />
    </div>
  );
}
