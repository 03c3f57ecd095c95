// The concurrent values of a key, of which a person can take one.

import type { Failure } from "../../api/client";
import { member } from "../../api/json";
import type * as Api from "../../openapi";
import { count, quoted } from "../../text/format";
import { brief } from "../../text/values";
import { ActionButton, TextField } from "../../ui/ActionDialog";
import { Banner } from "../../ui/Banner";
import { Tag } from "../../ui/Tag";
import { isWritable, Lifetime, News, Seen } from "./Seen";
import { contestedFields, ValueCard } from "./ValueCard";

const RUNGS: Record<string, string> = {
  negotiation: "The writers are negotiating.",
  arbiter: "The arbiter is deciding.",
  human: "A question waits in the inbox.",
};

const GONE: Failure = {
  name: "conflict",
  message: "this value is no longer part of a conflict",
  hint: "close the dialog, and choose again or write another value",
  changed: "no",
};

function Summary({ conflict, fields }: { conflict: Api.Conflict; fields: string[] }) {
  const { values } = conflict;
  if (values.some((each) => each.type)) return <b>The key holds values of different types.</b>;
  if (values.some((each) => each.overwritten)) {
    return <b>A write lost a conflict, and was overwritten later.</b>;
  }
  if (values.some((each) => each.deleted)) {
    return <b>The key was written and deleted at the same time.</b>;
  }
  return (
    <b>
      {values.length === 2 ? "Two" : count(values.length)} writes changed{" "}
      {fields.length > 0 ? <code>{fields.slice(0, 4).join(", ")}</code> : "the value"}
      {fields.length > 4 && ` and ${count(fields.length - 4)} more`} at the same time.
    </b>
  );
}

function tagOf(conflict: Api.Conflict, write: Api.ConcurrentValue) {
  if (write.type) return <Tag>{write.type}</Tag>;
  if (write.overwritten) return <Tag tone="warn">Overwritten</Tag>;
  const isRead = write === conflict.values[0] && conflict.type !== "mv" && !write.deleted;
  return isRead && <Tag>Readers get this</Tag>;
}

function effectOf(write: Api.ConcurrentValue): string {
  if (write.type) return "The values of the other types will be deleted.";
  const result = write.deleted
    ? "The key will be deleted."
    : `All readers will get ${brief(write.value, 200)}.`;
  return `${result} The other values remain only in the history.`;
}

type Props = { conflict: Api.Conflict; entry?: Api.Entry; rule?: Api.KeyRule; refusal?: string };
type Choice = { write: Api.ConcurrentValue; label: string };

function Take({ conflict, entry, rule, refusal, write, label }: Props & Choice) {
  if (!rule) return null;
  const seen = new Seen(conflict.key, rule, { entry, conflict });
  return (
    <ActionButton
      label={label}
      refusal={refusal}
      title={`Resolve the conflict on ${conflict.key}?`}
      effect={effectOf(write)}
      confirm={label}
      fields={
        <>
          <News seen={seen} />
          {!write.deleted && !write.type && <Lifetime seen={seen} />}
          <TextField name="reason" label="Reason" />
        </>
      }
      send={async (field, id) => {
        const isChosen = (each: Api.ConcurrentValue) =>
          isWritable(write) ? each.version === write.version : each.type === write.type;
        const chosen = seen.get().conflict?.values.find(isChosen);
        if (!chosen) throw GONE;
        await seen.resolve(id, { take: chosen.version, reason: field("reason") });
        return "The conflict was resolved.";
      }}
    />
  );
}

export function Conflict(props: Props) {
  const { conflict } = props;
  const { values } = conflict;
  const fields = contestedFields(values);
  function label({ value, deleted, type }: Api.ConcurrentValue): string {
    if (deleted) return "the delete";
    if (type) return `the type ${type}`;
    const telling = fields.length === 1 ? member(value, fields[0] ?? "") : value;
    return telling === undefined || fields.length > 1 ? "this value" : quoted(brief(telling, 24));
  }
  return (
    <>
      <Banner tone="warn" icon="fork">
        <Summary conflict={conflict} fields={fields} />{" "}
        {conflict.type === "mv" ? "Readers get all values." : "Readers get only one value."}{" "}
        {conflict.state === "open" && RUNGS[conflict.rung]}
      </Banner>
      <div className="two">
        {values.map((write) => (
          <ValueCard key={write.version} write={write} marked={fields} tag={tagOf(conflict, write)}>
            <Take {...props} write={write} label={`Take ${label(write)}`} />
          </ValueCard>
        ))}
      </div>
    </>
  );
}
