// The concurrent values of a key, of which a person can take one.

import { request, route } from "../../api/client";
import { member } from "../../api/json";
import type * as Api from "../../openapi";
import { count, quoted } from "../../text/format";
import { brief, differingFields } from "../../text/values";
import { ActionButton, TextField } from "../../ui/ActionDialog";
import { Banner } from "../../ui/Banner";
import { Tag } from "../../ui/Tag";
import { ValueCard } from "./ValueCard";

const RUNGS: Record<string, string> = {
  negotiation: "The writers are negotiating.",
  arbiter: "The arbiter is deciding.",
  human: "A question waits in the inbox.",
};

export function Conflict({ conflict, refusal }: { conflict: Api.Conflict; refusal?: string }) {
  const { key, values } = conflict;
  const fields = differingFields(values.map((each) => each.value));
  function label(value: unknown): string {
    const telling = fields.length === 1 ? member(value, fields[0] ?? "") : value;
    return telling === undefined || fields.length > 1 ? "this value" : quoted(brief(telling, 24));
  }
  return (
    <>
      <Banner tone="warn" icon="fork">
        {values.some((each) => each.overwritten) ? (
          <b>A write lost a conflict, and was overwritten later.</b>
        ) : (
          <b>
            {values.length === 2 ? "Two" : count(values.length)} writes changed{" "}
            {fields.length > 0 ? <code>{fields.slice(0, 4).join(", ")}</code> : "the value"}
            {fields.length > 4 && ` and ${count(fields.length - 4)} more`} at the same time.
          </b>
        )}{" "}
        {conflict.type === "mv" ? "Readers get all values." : "Readers get only one value."}{" "}
        {conflict.state === "open" && RUNGS[conflict.rung]}
      </Banner>
      <div className="two">
        {values.map((write, index) => (
          <ValueCard
            key={write.version}
            write={write}
            marked={fields}
            tag={
              write.overwritten ? (
                <Tag tone="warn">Overwritten</Tag>
              ) : (
                index === 0 && conflict.type !== "mv" && <Tag>Readers get this</Tag>
              )
            }
          >
            <ActionButton
              label={`Take ${label(write.value)}`}
              refusal={refusal}
              title={`Resolve the conflict on ${key}?`}
              effect={
                `All readers will get ${brief(write.value, 200)}. ` +
                "The other values remain only in the history."
              }
              confirm={`Take ${label(write.value)}`}
              fields={<TextField name="reason" label="Reason" />}
              send={async (field) => {
                await request("POST", route`/v1/resolutions/${key}`, {
                  take: write.version,
                  reason: field("reason"),
                });
                return "The conflict was resolved.";
              }}
            />
          </ValueCard>
        ))}
      </div>
    </>
  );
}
