// Is all well, and what needs attention?

import { useContext } from "react";
import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { Summary } from "../../shell/summary";
import { clock } from "../../text/format";
import { Partly } from "../../ui/Banner";
import { Loaded } from "../../ui/Loaded";
import { AgentTable } from "./AgentTable";
import { Attention } from "./Attention";
import { Gauges } from "./Gauges";
import { Influence } from "./Influence";
import { Mesh } from "./Mesh";

function Panels({ overview }: { overview: Api.Overview }) {
  const map = useResource<Api.CauseMap>(
    withQuery("/v1/map", { window_ms: overview.window_ms }),
    "beat",
    { restMs: 20_000 },
  );
  return (
    <div className="pad stack">
      <Gauges overview={overview} />
      <div className="wide-narrow">
        <Attention overview={overview} shared={map.data?.shared ?? []} />
        <Mesh overview={overview} />
      </div>
      <div className="wide-narrow">
        <AgentTable overview={overview} />
        <Influence map={map} />
      </div>
      {overview.partial && <Partly missing={overview.missing}>Counts are lower bounds.</Partly>}
      {overview.since_at && (
        <p className="faint small">
          The figures are complete since {clock(overview.since_at)}, when a node started.
        </p>
      )}
    </div>
  );
}

export function Overview() {
  return <Loaded from={useContext(Summary)}>{(overview) => <Panels overview={overview} />}</Loaded>;
}
