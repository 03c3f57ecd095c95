import type { ReactNode } from "react";
import type { Failure } from "../api/client";
import { useResource } from "../api/resource";
import type * as Api from "../openapi";
import { useSummary } from "../shell/summary";
import { sentence } from "../text/format";
import { Icon, type IconName } from "./Icon";

type Props = {
  tone?: "warn" | "bad";
  icon?: IconName;
  role?: "alert" | "status";
  children: ReactNode;
};

export function Banner({ tone, icon, role, children }: Props) {
  return (
    <div className={`banner ${tone ?? ""}`} role={role}>
      <Icon name={icon ?? (tone === "bad" ? "dead" : "alert")} />
      <p>{children}</p>
    </div>
  );
}

// The protocol level of the first release that knows each of these fields.
const FIELD_LEVELS: Record<string, number> = { by_deadline: 16, newest: 16 };

/** Explains a refused field by the node's release, if that is older than the field. */
function useTooOld({ field = "" }: Failure): Failure | undefined {
  const [needed, node] = [FIELD_LEVELS[field], useSummary()?.node];
  const members = useResource<Api.UpgradeStatus>(needed ? "/v1/upgrade" : null, "nodes").data;
  const own = members?.items.find(({ id }) => id === node);
  if (!needed || !own || own.max_level >= needed) return undefined;
  return {
    name: "query_malformed",
    message: `the node ${own.name} is too old for this screen`,
    hint: "upgrade the node, or open the console of its own release",
    changed: "no",
  };
}

/** An error of the API. A change with an unknown outcome is shown as neither done nor failed. */
export function Problem(props: { failure: Failure }) {
  const failure = useTooOld(props.failure) ?? props.failure;
  const undecided = failure.changed === "unknown";
  // The name and the usual hint of this error are for authors of HTTP clients.
  const ofField = failure.name === "query_malformed";
  const hint = ofField && failure.hint?.includes("openapi") ? "correct the input" : failure.hint;
  return (
    <Banner tone={undecided ? "warn" : "bad"} icon={undecided ? "clock" : "dead"} role="alert">
      <b>{undecided ? "Undecided" : "Error"}:</b> {sentence(failure.message)}{" "}
      {!ofField && <code>{failure.name}</code>}
      {hint && (
        <>
          <br />
          <b>Next step:</b> {hint}
        </>
      )}
    </Banner>
  );
}

/** Says that some nodes are missing from a result. */
export function Partly({ missing = [], children }: { missing?: string[]; children: ReactNode }) {
  const more = missing.length > 5 ? " and others" : "";
  return (
    <Banner tone="warn">
      <b>
        {missing.slice(0, 5).join(", ") || "Some nodes"}
        {more} did not respond.
      </b>{" "}
      {children}
    </Banner>
  );
}
