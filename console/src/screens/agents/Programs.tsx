// The attached programs of an agent or a node, with one row for each skill.

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { useNames } from "../../shell/summary";
import { capital, DASH, percent, words } from "../../text/format";
import { Card } from "../../ui/Card";
import { Paged } from "../../ui/Filters";
import { Loaded } from "../../ui/Loaded";
import { Meter } from "../../ui/Meter";
import { num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";
import { agentKey } from "./looks";

const HEAD = ["Agent", "Node", "Skill", num("Busy slots"), num("Reliability"), "Circuit breaker"];

function WorkerRow({ program, worker }: { program: Api.Agent; worker?: Api.Worker }) {
  const node = useNames().node(program.node);
  const breaker = worker && capital(words(worker.breaker));
  return (
    <tr>
      <th scope="row">
        <a href={link("agents", { name: agentKey(program) })}>{agentKey(program)}</a>
      </th>
      <td>
        <a href={link("nodes", { name: node })}>{node}</a>
      </td>
      <td>{worker ? <code>{worker.skill}</code> : <span className="faint">none</span>}</td>
      <td className="num">
        {worker ? (
          <Meter share={worker.running / worker.slots}>
            {worker.running} / {worker.slots}
          </Meter>
        ) : (
          DASH
        )}
      </td>
      <td className="num">{worker ? percent(worker.reliability) : DASH}</td>
      <td className="soft">
        {worker && worker.breaker !== "closed" ? (
          <Tag tone="warn">{breaker}</Tag>
        ) : (
          (breaker ?? DASH)
        )}
      </td>
    </tr>
  );
}

/** One row for each skill, and one for an agent that has no skill on its node. */
function rowsOf(programs: Api.Agent[]) {
  const placeOf = (program: Api.Agent) => `${program.node} ${program.agent}`;
  const shown = new Set(programs.filter(({ workers }) => workers.length > 0).map(placeOf));
  return programs.flatMap((program) => {
    const place = placeOf(program);
    if (!shown.has(place)) {
      shown.add(place);
      return [<WorkerRow key={place} program={program} />];
    }
    return program.workers.map((worker) => (
      <WorkerRow
        key={[place, program.session, worker.skill].join()}
        program={program}
        worker={worker}
      />
    ));
  });
}

export function Programs({ belongs }: { belongs: (program: Api.Agent) => boolean }) {
  const after = useAddress().get("programs");
  const agents = useResource<Api.AgentPage>(withQuery("/v1/agents", { after }), "agents beat", {
    restMs: 3000,
    wanted: belongs,
  });
  return (
    <Card
      title="Attached programs"
      note={agents.data?.partial && "Some nodes did not respond, so programs may be missing."}
    >
      <Loaded from={agents}>
        {(page) => (
          <Paged page={page} name="programs" rows={rowsOf(page.items.filter(belongs))}>
            {(rows) =>
              rows.length > 0 ? (
                <Table label="Programs" head={HEAD}>
                  {rows}
                </Table>
              ) : (
                <p className="body faint">{after ? "No others." : "None."}</p>
              )
            }
          </Paged>
        )}
      </Loaded>
    </Card>
  );
}
