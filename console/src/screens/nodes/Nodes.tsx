// Which node is slow or gone?

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { useSummary } from "../../shell/summary";
import { compareNames, dotted, plural } from "../../text/format";
import { NoMatch } from "../../ui/Empty";
import { Pager } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes, useSelection } from "../../ui/Panes";
import { Tag } from "../../ui/Tag";
import { useDiagnosis } from "./diagnosis";
import { NODE_LOOKS } from "./looks";
import { memberName, NodeDetails, roundTrip } from "./NodeDetails";

const PAGE = 100;

function troubledFirst(a: Api.Member, b: Api.Member): number {
  const rank = (member: Api.Member) =>
    ["dead", "suspect", "alive", "absent", "left"].indexOf(member.state);
  return rank(a) - rank(b) || compareNames(memberName(a), memberName(b));
}

/** Loads a member that is not on the page. Members are listed by id, after a cursor. */
function useMemberWithId(id: string | undefined): Api.Member | undefined {
  const previous = id && (BigInt(`0x${id}`) - 1n).toString(16).padStart(id.length, "0");
  const page = useResource<Api.MemberPage>(
    previous ? withQuery("/v1/members", { after: previous, max: 1 }) : null,
    "nodes beat",
  );
  return page.data?.items.find((member) => member.id === id);
}

function NodePanes({ page }: { page: Api.MemberPage }) {
  const address = useAddress();
  const diagnosis = useDiagnosis();
  const members = [...page.items].sort(troubledFirst);
  const name = useSelection(address.get("name"), members[0] && memberName(members[0])) ?? "";
  const listed = members.find((member) => memberName(member) === name || member.id === name);
  const id = /^[0-9a-f]{64}$/.test(name) ? name : undefined;
  const known = useSummary()?.nodes.find((node) => node.name === name)?.id ?? id;
  const unlisted = useMemberWithId(listed ? undefined : known);
  const selected = listed ?? unlisted;
  const list = (
    <>
      <List label="Nodes" items={members} keyOf={(member) => member.id}>
        {(member) => (
          <Row
            href={address.with({ name: memberName(member), programs: null, skip: null })}
            current={member.id === selected?.id}
            icon={<Icon {...NODE_LOOKS[member.state]} />}
            aside={member.self ? "you" : roundTrip(member)}
            sub={dotted(
              NODE_LOOKS[member.state].label,
              member.mode !== "up" && member.mode,
              member.via.length > 0 && plural(member.via.length + 1, "hop"),
              member.addresses[0],
            )}
          >
            <b className="cut">{memberName(member)}</b>
            {member.voter && <Tag>voter</Tag>}
          </Row>
        )}
      </List>
      <Pager page={page} note="Troubled nodes first." />
    </>
  );
  return (
    <Panes look="plain" selection={["name"]} list={list}>
      {selected ? (
        <NodeDetails key={selected.id} member={selected} diagnosis={diagnosis} />
      ) : (
        <NoMatch title={`No listed node is named “${name}”`} clear={address.with({ name: null })} />
      )}
    </Panes>
  );
}

export function Nodes() {
  const after = useAddress().get("after");
  const members = useResource<Api.MemberPage>(
    withQuery("/v1/members", { max: PAGE, after }),
    "nodes beat",
  );
  return <Loaded from={members}>{(page) => <NodePanes page={page} />}</Loaded>;
}
