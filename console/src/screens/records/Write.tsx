// Replaces a value, provided that it is still the one that the person saw, and keeps its expiry.

import { type Failure, failureOf, request, route } from "../../api/client";
import { printJson, verbatim } from "../../api/json";
import { Store, useStore } from "../../api/store";
import type * as Api from "../../openapi";
import { agentName, clock, duration } from "../../text/format";
import { ActionButton, TextField } from "../../ui/ActionDialog";
import { Banner } from "../../ui/Banner";
import { Value } from "../../ui/Value";
import { ownerRefusal } from "./rights";
import { Expiry } from "./ValueCard";

type Props = { entry: Api.Entry; rule: Api.KeyRule; conflict?: Api.Conflict };

/** The entry that a write would replace, or null if the key has no value any longer. */
type Base = Store<Api.Entry | null>;

const OVERTAKEN: Failure = {
  name: "conflict",
  message: "the key changed while you were editing, so nothing was written",
  hint: "check the present value, and write again to replace it",
  changed: "no",
};

async function presentEntry({ key, type }: Api.Entry): Promise<Api.Entry | null> {
  try {
    const query = type === "strict" ? "?latest=true" : `?type=${type}`;
    return (await request<Api.EntryPage>("GET", route`/v1/state/${key}` + query)).items[0] ?? null;
  } catch (error) {
    if (failureOf(error).name === "key_missing") return null;
    throw error;
  }
}

function Replaced({ base, entry, rule, conflict }: Props & { base: Base }) {
  const present = useStore(base);
  return (
    <>
      {present === null && <Banner icon="records">The key was deleted, or has expired.</Banner>}
      {present && present !== entry && (
        <div className="stack tight">
          <p>
            <b>Present value</b>{" "}
            <span className="soft">
              by {agentName(present.agent)} at {clock(present.written_at)}
            </span>
          </p>
          <Value value={present.value} />
        </div>
      )}
      {present?.expires_at && !conflict && (
        <Banner icon="clock">
          {rule.ttl_ms > 0 ? (
            `By the policy, the new value lives for at least ${duration(rule.ttl_ms)}.`
          ) : (
            <>
              The new value keeps the expiry: <Expiry at={present.expires_at} />.
            </>
          )}
        </Banner>
      )}
    </>
  );
}

export function Write(props: Props) {
  const { entry, rule, conflict } = props;
  const base: Base = new Store<Api.Entry | null>(entry);
  async function replace(change: object): Promise<void> {
    // A derived value keeps the expiry. A volatile key has no versions to compare.
    const condition = !rule.is_volatile && { if_version: base.get()?.version ?? "", derived: true };
    const type = entry.type === "mv" ? "mv" : undefined;
    try {
      await request("PUT", route`/v1/state/${entry.key}`, { ...change, ...condition, type });
    } catch (error) {
      if (failureOf(error).name !== OVERTAKEN.name) throw error;
      base.set(await presentEntry(entry));
      throw OVERTAKEN;
    }
  }
  async function send(field: (name: string) => string, id: string): Promise<string> {
    const change = { value: verbatim(field("value")), reason: field("reason") };
    if (conflict) await request("POST", route`/v1/resolutions/${entry.key}`, change);
    else await replace({ ...change, id });
    return "The value was written.";
  }
  const unless = rule.is_volatile ? "" : ", unless the key has changed meanwhile";
  return (
    <ActionButton
      label="Write another value"
      refusal={ownerRefusal(rule, conflict)}
      title={`Write ${entry.key}?`}
      effect={
        conflict
          ? "The value replaces all concurrent values, and ends the conflict."
          : `The value replaces the present one for all agents${unless}.`
      }
      confirm="Write another value"
      fields={
        <>
          <Replaced {...props} base={base} />
          <TextField
            name="value"
            label="Value as JSON"
            initial={printJson(entry.value, "")}
            rows={6}
            code
            required
          />
          <TextField name="reason" label="Reason" />
        </>
      }
      send={send}
    />
  );
}
