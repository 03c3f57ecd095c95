// Who owns a record, who changed it, and is it fresh?

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { useNames, useSummary } from "../../shell/summary";
import { Empty, NoMatch } from "../../ui/Empty";
import { FilterField, Paged, Tabs } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes } from "../../ui/Panes";
import { foldersOf, KeyTree, keysOf, useLevel } from "./KeyTree";
import { RecordDetails } from "./RecordDetails";

function Conflicts() {
  const address = useAddress();
  const names = useNames();
  const path = withQuery("/v1/conflicts", {
    prefix: address.get("prefix"),
    after: address.get("after"),
  });
  return (
    <Loaded from={useResource<Api.ConflictPage>(path, "conflicts records", { restMs: 3000 })}>
      {(page) => (
        <>
          {page.items.length === 0 && (
            <NoMatch
              title="No key is in conflict"
              clear={address.with({ view: null, prefix: null, after: null })}
            />
          )}
          <Paged page={page} rows={page.items}>
            {(rows) => (
              <List label="Keys" items={rows} keyOf={(conflict) => conflict.type + conflict.key}>
                {({ key, values }) => (
                  <Row
                    href={address.with({ key })}
                    current={key === address.get("key")}
                    icon={<Icon name="fork" tone="warn" label="Conflict" />}
                    sub={values.map((each) => names.actor(each.agent, each.node)).join(", ")}
                  >
                    <code className="cut">{key}</code>
                  </Row>
                )}
              </List>
            )}
          </Paged>
        </>
      )}
    </Loaded>
  );
}

/** The number of keys, if the first page counts them all. */
function totalOf(page: Api.EntryPage | undefined): number | undefined {
  const prefixes = page ? foldersOf(page) : [];
  if (!page || page.more || prefixes.some((each) => !each.exact)) return undefined;
  return prefixes.reduce((sum, each) => sum + each.keys, keysOf(page).length);
}

export function Records() {
  const address = useAddress();
  const [key, prefix] = [address.get("key"), address.get("prefix")];
  const top = useLevel(prefix);
  const tabs = [
    { value: "", label: "All", count: top.paged ? undefined : totalOf(top.data) },
    { value: "conflicts", label: "Conflicts", count: useSummary()?.counts.conflicts },
  ];
  const list = (
    <>
      <div className="filters stack tight">
        <FilterField name="prefix" label="Keys that begin with" />
        <Tabs name="view" tabs={tabs} />
      </div>
      {address.get("view") === "conflicts" ? (
        <Conflicts />
      ) : (
        <Loaded from={top}>{(page) => <KeyTree prefix={prefix} page={page} />}</Loaded>
      )}
    </>
  );
  return (
    <Panes look="records" selection={["key"]} list={list}>
      {key ? (
        <RecordDetails key={key} name={key} />
      ) : (
        <Empty icon="records" title="Choose a key">
          You see its value, its history, its conflicts and the rules that apply to it.
        </Empty>
      )}
    </Panes>
  );
}
