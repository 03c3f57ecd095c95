// Who holds how much of each limit?

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { amount, percent } from "../../text/format";
import { Empty, NoMatch } from "../../ui/Empty";
import { FilterField, Paged } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes, useSelection } from "../../ui/Panes";
import { LimitDetails } from "./LimitDetails";
import { limitLook } from "./looks";

function LimitList({ page, selected }: { page: Api.LimitPage; selected?: string }) {
  const address = useAddress();
  const prefix = address.get("prefix");
  if (page.items.length === 0) {
    return prefix ? (
      <NoMatch title={`No limit begins with “${prefix}”`} clear={link("limits")} />
    ) : (
      <Empty
        icon="limits"
        title="No limit is set"
        command="starling limit set credit/acme 1000 --unit EUR"
      >
        A limit is a budget that all agents share.
      </Empty>
    );
  }
  return (
    <Paged page={page} rows={page.items}>
      {(rows) => (
        <List label="Limits" items={rows} keyOf={(limit) => limit.name}>
          {(limit) => (
            <Row
              href={address.with({ name: limit.name })}
              current={limit.name === selected}
              icon={<Icon {...limitLook(limit)} />}
              aside={`${percent(1 - Number(limit.free) / Number(limit.amount))} used`}
              sub={`${amount(limit.free)} of ${amount(limit.amount, limit.unit)} free`}
            >
              <code className="cut">
                <b>{limit.name}</b>
              </code>
            </Row>
          )}
        </List>
      )}
    </Paged>
  );
}

export function Limits() {
  const address = useAddress();
  const path = withQuery("/v1/limits", {
    prefix: address.get("prefix"),
    after: address.get("after"),
  });
  const limits = useResource<Api.LimitPage>(path, "limits beat", { restMs: 3000 });
  const name = useSelection(address.get("name"), limits.data?.items[0]?.name, path);
  const list = (
    <>
      <div className="filters stack">
        <FilterField name="prefix" label="Limits that begin with" />
      </div>
      <Loaded from={limits}>{(page) => <LimitList page={page} selected={name} />}</Loaded>
    </>
  );
  return (
    <Panes look="plain" selection={["name"]} list={list}>
      {name && <LimitDetails key={name} name={name} />}
      {!name && limits.data && (
        <Empty icon="limits" title="No limit is selected">
          A limit appears here with its usage and the agents that hold a part of it.
        </Empty>
      )}
    </Panes>
  );
}
