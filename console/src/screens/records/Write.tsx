// Replaces the values of a key, provided that they are still those that the person saw.

import { request, route } from "../../api/client";
import { printJson, verbatim } from "../../api/json";
import { useStore } from "../../api/store";
import type * as Api from "../../openapi";
import { ActionButton, TextField } from "../../ui/ActionDialog";
import { ownerRefusal } from "./rights";
import { isContested, Lifetime, News, Seen } from "./Seen";

type Props = { entry: Api.Entry; rule: Api.KeyRule; conflict?: Api.Conflict };

function Effect({ seen }: { seen: Seen }) {
  const { conflict } = useStore(seen);
  const unless = seen.rule.is_volatile ? "" : ", unless the key has changed meanwhile";
  if (isContested(conflict))
    return `The value replaces all concurrent values and ends the conflict${unless}.`;
  const rest = conflict ? " Overwritten values stay listed until you take a value." : "";
  return `The value replaces the present one for all agents${unless}.${rest}`;
}

export function Write({ entry, rule, conflict }: Props) {
  const seen = new Seen(entry.key, rule, { entry, conflict });
  async function send(field: (name: string) => string, id: string): Promise<string> {
    const change = { value: verbatim(field("value")), reason: field("reason") };
    const path = route`/v1/state/${entry.key}`;
    const put = { ...change, id, type: entry.type === "mv" ? "mv" : undefined };
    const state = seen.get();
    // A derived value keeps the expiry. A volatile key has no versions to compare.
    const condition = { if_version: state.entry?.version ?? "", derived: true };
    if (rule.is_volatile) await request("PUT", path, put);
    else if (isContested(state.conflict)) await seen.resolve(id, change);
    else await seen.change(id, "PUT", path, { ...put, ...condition });
    return "The value was written.";
  }
  return (
    <ActionButton
      label="Write another value"
      refusal={ownerRefusal(rule, conflict)}
      title={`Write ${entry.key}?`}
      effect={<Effect seen={seen} />}
      confirm="Write another value"
      fields={
        <>
          <News seen={seen} />
          <Lifetime seen={seen} />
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
