// A written value with its author, time and reason.

import type { ReactNode } from "react";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { agentName, clock, quoted } from "../../text/format";
import { Facts } from "../../ui/Facts";
import { Age } from "../../ui/Time";
import { Value } from "../../ui/Value";

type Props = {
  write: Omit<Api.ConcurrentValue, "overwritten"> & { expires_at?: string | null };
  number?: number;
  marked?: string[];
  tag?: ReactNode;
  children?: ReactNode;
};

export function Expiry({ at }: { at: string }) {
  return (
    <>
      {clock(at)}, in <Age at={at} until />
    </>
  );
}

export function ValueCard({ write, number, marked, tag, children }: Props) {
  const node = useNames().node(write.node);
  return (
    <div className="card">
      <div className="head">
        <h2>
          {number && `${number}. `}
          {node ? `Written on ${node}` : "Value"}
        </h2>
        <div className="push line">{tag}</div>
      </div>
      <div className="body stack tight">
        <Value value={write.value} marked={marked} />
        <Facts
          rows={[
            ["By", agentName(write.agent)],
            ["At", clock(write.written_at, true)],
            ["Expires", write.expires_at && <Expiry key="expiry" at={write.expires_at} />],
            ["Reason", quoted(write.reason)],
          ]}
        />
        {children}
      </div>
    </div>
  );
}
