import type { ReactNode } from "react";
import type { Failure } from "../api/client";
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

/** An error of the API. A change with an unknown outcome is shown as neither done nor failed. */
export function Problem({ failure }: { failure: Failure }) {
  const undecided = failure.changed === "unknown";
  // The name and the usual hint of this error are for authors of HTTP clients.
  const ofField = failure.name === "query_malformed";
  const hint = ofField ? "correct the input" : failure.hint;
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
