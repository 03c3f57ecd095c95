import { request, route } from "../../api/client";
import { printJson, verbatim } from "../../api/json";
import type * as Api from "../../openapi";
import { ActionButton, TextField } from "../../ui/ActionDialog";

/** Replaces a value, provided that it is still the one that the person saw. */
export function Write({ entry, resolves }: { entry: Api.Entry; resolves: boolean }) {
  async function send(field: (name: string) => string, id: string): Promise<string> {
    const change = { value: verbatim(field("value")), reason: field("reason") };
    const condition = {
      id,
      if_version: entry.version,
      type: entry.type === "mv" ? "mv" : undefined,
    };
    if (resolves) await request("POST", route`/v1/resolutions/${entry.key}`, change);
    else await request("PUT", route`/v1/state/${entry.key}`, { ...change, ...condition });
    return "The value was written.";
  }
  return (
    <ActionButton
      label="Write another value"
      title={`Write ${entry.key}?`}
      effect={
        resolves
          ? "The value replaces all concurrent values, and ends the conflict."
          : "The value replaces the present one for all agents, " +
            "unless the key has changed on this node meanwhile."
      }
      confirm="Write another value"
      fields={
        <>
          <TextField
            name="value"
            label="Value as JSON"
            initial={printJson(entry.value, "")}
            rows={8}
            code
          />
          <TextField name="reason" label="Reason" />
        </>
      }
      send={send}
    />
  );
}
