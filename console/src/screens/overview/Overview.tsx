// Is all well, and what needs attention?

import { useContext } from "react";
import type * as Api from "../../openapi";
import { Summary } from "../../shell/summary";
import { Loaded } from "../../ui/Loaded";
import { Stranded } from "../tasks/Stranded";
import { AgentTable } from "./AgentTable";
import { Attention } from "./Attention";
import { Gauges } from "./Gauges";
import { Influence } from "./Influence";
import { Mesh } from "./Mesh";
import { useCauseMap } from "./map";
import { SkillTable } from "./SkillTable";
import { TaskTotals } from "./TaskTotals";

function Panels({ overview }: { overview: Api.Overview }) {
  const map = useCauseMap();
  return (
    <div className="pad stack">
      <Stranded />
      <TaskTotals />
      <Gauges overview={overview} />
      <div className="wide-narrow">
        <Attention overview={overview} shared={map.data?.shared ?? []} />
        <Mesh overview={overview} />
      </div>
      <SkillTable skills={overview.skills} />
      <div className="wide-narrow">
        <AgentTable overview={overview} />
        <Influence map={map} />
      </div>
    </div>
  );
}

export function Overview() {
  return <Loaded from={useContext(Summary)}>{(overview) => <Panels overview={overview} />}</Loaded>;
}
