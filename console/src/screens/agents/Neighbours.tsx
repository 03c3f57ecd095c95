// The steps of an agent that others caused, and the steps of others that it caused.

import { link } from "../../shell/address";
import { useWindow } from "../../shell/summary";
import { agentName, count, duration, plural, shorten, words } from "../../text/format";
import { Card } from "../../ui/Card";
import { Loaded } from "../../ui/Loaded";
import { num, Table } from "../../ui/Table";
import { useCauseMap } from "../overview/map";

const SHOWN = 8;
const HEAD = ["From", "To", "Step", num("Count"), num("Median delay")];

function AgentLink({ agent }: { agent: string }) {
  const name = agentName(agent);
  return <a href={link("agents", { name })}>{shorten(name, 24)}</a>;
}

export function Neighbours({ agent }: { agent: string }) {
  const map = useCauseMap();
  const edges =
    map.data?.items.filter(({ from, to }) => from !== to && (from === agent || to === agent)) ?? [];
  const omitted = edges.length - SHOWN;
  return (
    <Card
      title="Who affects whom"
      hint={`in the last ${useWindow().label}`}
      note={omitted > 0 && `${plural(omitted, "less frequent row")} not shown.`}
    >
      <Loaded from={map}>
        {() =>
          edges.length === 0 ? (
            <p className="body faint">It affected no other agent, and none affected it.</p>
          ) : (
            <Table label="Who affects whom" head={HEAD}>
              {edges.slice(0, SHOWN).map((edge) => (
                <tr key={[edge.from, edge.to, edge.kind, edge.name].join()}>
                  <th scope="row">
                    <AgentLink agent={edge.from} />
                  </th>
                  <td>
                    <AgentLink agent={edge.to} />
                  </td>
                  <td className="soft">
                    {words(edge.kind)} <code>{shorten(edge.name, 40)}</code>
                  </td>
                  <td className="num">{count(edge.count)}</td>
                  <td className="num">{duration(edge.median_ms)}</td>
                </tr>
              ))}
            </Table>
          )
        }
      </Loaded>
    </Card>
  );
}
