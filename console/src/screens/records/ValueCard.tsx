// A written value with its author, time and reason.

import type { ReactNode } from "react";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { agentName, clock, quoted } from "../../text/format";
import { differingFields } from "../../text/values";
import { Facts } from "../../ui/Facts";
import { Age } from "../../ui/Time";
import { Value } from "../../ui/Value";

type Props = {
  write: Api.ConcurrentValue | Api.Entry;
  number?: number;
  marked?: string[];
  tag?: ReactNode;
  children?: ReactNode;
};

/** The fields in which the written values of a conflict differ. */
export function contestedFields(values: Api.ConcurrentValue[]): string[] {
  const written = values.filter((each) => !each.deleted && !each.type);
  return differingFields(written.map((each) => each.value));
}

export function Expiry({ at }: { at: string }) {
  return (
    <>
      {clock(at)}, in <Age at={at} until />
    </>
  );
}

export function ValueCard({ write, number, marked, tag, children }: Props) {
  const node = useNames().node(write.node);
  const deleted = "deleted" in write && write.deleted;
  const expiry = "expires_at" in write && write.expires_at;
  return (
    <div className="card">
      <div className="head">
        <h2>
          {number && `${number}. `}
          {node ? `${deleted ? "Deleted" : "Written"} on ${node}` : "Value"}
        </h2>
        <div className="push line">{tag}</div>
      </div>
      <div className="body stack tight">
        {deleted ? <p>The key was deleted.</p> : <Value value={write.value} marked={marked} />}
        <Facts
          rows={[
            ["By", agentName(write.agent)],
            ["At", clock(write.written_at, true)],
            ["Expires", expiry && <Expiry key="expiry" at={expiry} />],
            ["Reason", quoted(write.reason)],
          ]}
        />
        {children}
      </div>
    </div>
  );
}
