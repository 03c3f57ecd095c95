import { route, withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import { agentName, clock } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { WhyButton } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Title } from "../../ui/Panes";
import { Shell } from "../../ui/Shell";
import { Tag } from "../../ui/Tag";
import { Conflict } from "./Conflict";
import { History } from "./History";
import { Freshness, Rules } from "./Rules";
import { isReserved, ownerRefusal } from "./rights";
import { isWritable } from "./Seen";
import { ValueCard } from "./ValueCard";
import { Write } from "./Write";

function Current({ entry }: { entry: Api.Entry }) {
  return (
    <>
      {entry.behind && (
        <Banner tone="warn">
          <b>This node lacks state that the writer had seen.</b>
        </Banner>
      )}
      {entry.acts?.map((act) => (
        <Banner key={act.id} tone={act.runs ? undefined : "warn"} icon="lock">
          <b>
            {agentName(act.agent)} began “{act.what}”
          </b>{" "}
          at {clock(act.began_at)}.{" "}
          {act.runs
            ? "The act is running."
            : "The act was interrupted, and may have had an effect."}
        </Banner>
      ))}
      <ValueCard write={entry} tag={<Tag>{entry.type}</Tag>} />
    </>
  );
}

export function RecordDetails({ name }: { name: string }) {
  useWhere(name);
  const state = useResource<Api.EntryPage>(route`/v1/state/${name}`, "records conflicts", { name });
  const entries = state.data?.items ?? [];
  // A key that is no longer conflicted, or is deleted, may still have overwritten values.
  const conflicts = useResource<Api.ConflictPage>(
    withQuery("/v1/conflicts", { prefix: name }),
    "records conflicts",
    { name },
  );
  const conflict = conflicts.data?.items.find((each) => each.key === name);
  const contested = conflict?.values.map((each) => each.type ?? conflict.type) ?? [];
  const writable = entries.find(isWritable);
  const rule = useResource<Api.KeyRule>(route`/v1/rules/${name}`, "policy");
  const absent = state.failure?.name === "key_missing";
  const refusal = isReserved(name)
    ? "This is one of the mesh's own keys, which the console cannot write."
    : ownerRefusal(rule.data, conflict);
  return (
    <div className="panes record">
      <div className="pad stack">
        <Title
          tags={conflict && <Tag tone="warn">Conflict</Tag>}
          actions={
            <>
              <WhyButton thing={name} />
              {writable && rule.data && !isReserved(name) && (
                <Write entry={writable} rule={rule.data} conflict={conflict} />
              )}
            </>
          }
        >
          <code>{name}</code>
        </Title>
        {absent && (
          <Banner icon="records">
            <b>This key has no value.</b> It was deleted, or never written.
          </Banner>
        )}
        {refusal && <p className="faint small">{refusal}</p>}
        {conflict && (
          <Conflict conflict={conflict} entry={writable} rule={rule.data} refusal={refusal} />
        )}
        {!absent && (
          <Loaded from={state}>
            {({ items }) =>
              items
                .filter((entry) => !contested.includes(entry.type))
                .map((entry) => <Current key={entry.type} entry={entry} />)
            }
          </Loaded>
        )}
        <History name={name} concurrent={conflict?.values.map((each) => each.version) ?? []} />
      </div>
      <div className="aside stack">
        <Rules rule={rule} />
        {state.data && <Freshness page={state.data} />}
        <Shell command={command(conflict ? "conflict show" : "history", [name])} />
      </div>
    </div>
  );
}
