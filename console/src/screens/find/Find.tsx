// The results of the search in the top bar.

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress, whyLink } from "../../shell/address";
import { useWhere } from "../../shell/where";
import { capital, plural } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Empty } from "../../ui/Empty";
import { Icon, type IconName } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";

// For each kind: its icon, its screen, and the parameter that selects it there.
const KINDS: Record<string, [IconName, string, string]> = {
  agent: ["agents", "agents", "name"],
  group: ["events", "events", "group"],
  key: ["records", "records", "key"],
  limit: ["limits", "limits", "name"],
  node: ["nodes", "nodes", "name"],
  question: ["inbox", "inbox", "id"],
  task: ["tasks", "tasks", "id"],
};

function Results({ q, found }: { q: string; found: Api.MatchList }) {
  const explain = (
    <a className="button" href={whyLink(q)}>
      <Icon name="why" />
      Look it up as an event or trace
    </a>
  );
  return (
    <div className="pad stack single">
      {found.partial && (
        <Banner tone="warn">
          <b>The search is incomplete.</b> A node did not respond, or there was too much to search.
        </Banner>
      )}
      {found.items.length === 0 ? (
        <Empty icon="search" title={`Nothing matches “${q}”`} action={explain} />
      ) : (
        <Card
          title="Results"
          hint={plural(found.items.length, "match", "matches")}
          note={found.more && "There are more matches. Type more of the name."}
        >
          <List label="Results" items={found.items} keyOf={(item) => `${item.kind} ${item.id}`}>
            {({ kind, id, title, detail }) => {
              const [icon, screen, parameter] = KINDS[kind] ?? ["why", "why", "thing"];
              return (
                <Row
                  href={link(screen, { [parameter]: id })}
                  icon={<Icon name={icon} tone="faint" />}
                  aside={capital(kind)}
                  sub={detail}
                >
                  <b className="cut">{title}</b>
                </Row>
              );
            }}
          </List>
        </Card>
      )}
    </div>
  );
}

export function Find() {
  const q = useAddress().get("q");
  useWhere(q);
  const found = useResource<Api.MatchList>(q ? withQuery("/v1/find", { q }) : null, "");
  if (!q)
    return (
      <Empty icon="search" title="Type into the search field">
        Press / to go there.
      </Empty>
    );
  return <Loaded from={found}>{(data) => <Results q={q} found={data} />}</Loaded>;
}
