// The policy's rule for a key, and how fresh this node's replica is.

import type { Resource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useSummary } from "../../shell/summary";
import { capital, DASH, duration } from "../../text/format";
import { Part } from "../../ui/Card";
import { Facts } from "../../ui/Facts";
import { Loaded } from "../../ui/Loaded";
import { Age } from "../../ui/Time";
import { Expiry } from "./ValueCard";

function conflictRule(rule: Api.KeyRule): string {
  if (rule.strict) return "None: writes are ordered";
  const steps = [
    rule.merge !== "none" && `merged by ${[rule.merge, ...rule.preferred].join(" ")}`,
    rule.negotiate_ms > 0 && `negotiated for ${duration(rule.negotiate_ms)}`,
    rule.arbiter && `decided by ${rule.arbiter}`,
    rule.escalate && `sent to ${rule.escalate === "human" ? "a person" : rule.escalate}`,
  ];
  return capital(steps.filter(Boolean).join(", then ")) || "Open until the next write";
}

export function Rules({ rule }: { rule: Resource<Api.KeyRule> }) {
  const prefix = rule.data?.prefix;
  return (
    <Part title={prefix ? `Rules of ${prefix}` : "Rules"}>
      <Loaded from={rule}>
        {(data) => {
          const fields = Object.entries(data.field_owners ?? {}).map(
            ([field, agent]) => `${field}: ${agent}`,
          );
          return (
            <Facts
              rows={[
                ["Kind", data.strict ? "Strict" : data.is_volatile ? "Volatile" : "Shared"],
                ["Owner", data.owner || fields.join(", ") || "None"],
                ["Contract", data.contract && <code key="contract">{data.contract}</code>],
                ["Time to live", data.ttl_ms > 0 && duration(data.ttl_ms)],
                [
                  "Vector",
                  data.vector && `${data.vector.field}, ${data.vector.dimensions} dimensions`,
                ],
                ["Conflicts", conflictRule(data)],
                ["Defers to", data.defers_to.join(", ")],
                ["Policy", prefix === null && "No rule matches"],
              ]}
            />
          );
        }}
      </Loaded>
    </Part>
  );
}

export function Freshness({ page }: { page: Api.EntryPage }) {
  const node = useSummary()?.name || "this node";
  // The concurrent values of a conflict do not carry the key's expiry.
  const expiry = page.items.find((entry) => entry.conflicted)?.expires_at;
  return (
    <Part title={`Freshness on ${node}`}>
      <Facts
        rows={[
          ["Age", <Age key="age" at={page.items[0]?.written_at} />],
          ["As of", page.as_of_ms === null ? DASH : `${duration(page.as_of_ms)} ago`],
          ["Expires", expiry && <Expiry key="expiry" at={expiry} />],
        ]}
      />
    </Part>
  );
}
