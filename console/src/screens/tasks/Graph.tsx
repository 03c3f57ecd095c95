// The predecessors and dependents of a task, with their states.

import { useEffect, useRef, useState } from "react";
import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { dotted, shortId } from "../../text/format";
import { Card } from "../../ui/Card";
import { Icon, type Look } from "../../ui/Icon";
import { Loaded } from "../../ui/Loaded";
import { variables } from "../../ui/Meter";
import { Scroll } from "../../ui/Table";
import { type Family, familyLoader } from "./family";
import { BOX_HEIGHT, BOX_WIDTH, layOut } from "./layers";
import { lookOf, taskName } from "./looks";

const EXPIRED: Look = { name: "clock", tone: "faint", label: "Expired" };

function Box({ id, task, family }: { id: string; task?: Api.Task | null; family: Family }) {
  const look = task ? lookOf(task) : EXPIRED;
  const name = task ? taskName(task) : shortId(id);
  const earlier = task?.after.flatMap((each) => family.tasks.get(each) ?? []) ?? [];
  return (
    <>
      <Icon name={look.name} tone={look.tone} />
      <b className="cut" title={name}>
        {name}
      </b>
      <span className="sub cut">{dotted(look.label, task?.skill)}</span>
      {earlier.length > 0 && (
        <span className="hidden">after {earlier.map(taskName).join(" and ")}</span>
      )}
    </>
  );
}

function Drawing({ family, current }: { family: Family; current: string }) {
  const address = useAddress();
  const { width, height, boxes, arrows } = layOut(
    new Map([...family.tasks].map(([id, task]) => [id, task?.after ?? []])),
  );
  const graph = useRef<HTMLDivElement>(null);
  const centre = (boxes.find((box) => box.id === current)?.x ?? 0) + BOX_WIDTH / 2;
  useEffect(() => {
    const frame = graph.current?.parentElement;
    if (!frame) return undefined;
    // A frame that is narrower than the graph starts at the open task.
    const sizes = new ResizeObserver(() => frame.scrollTo(centre - frame.clientWidth / 2, 0));
    sizes.observe(frame);
    return () => sizes.disconnect();
  }, [centre]);
  const size = variables({ "--width": `${BOX_WIDTH}px`, "--height": `${BOX_HEIGHT}px` });
  return (
    <Scroll label="Graph">
      <div className="graph" ref={graph} style={size}>
        <svg width={width} height={height} aria-hidden="true">
          <path className="cause" d={arrows} />
        </svg>
        <ul aria-label="Tasks of the graph">
          {boxes.map(({ id, x, y }) => (
            <li key={id} style={variables({ "--x": `${x}px`, "--y": `${y}px` })}>
              <a
                className="item"
                href={address.with({ id })}
                aria-current={id === current || undefined}
              >
                <Box id={id} task={family.tasks.get(id)} family={family} />
              </a>
            </li>
          ))}
        </ul>
      </div>
    </Scroll>
  );
}

export function Graph({ id }: { id: string }) {
  const [get] = useState(familyLoader);
  const family = useResource(route`/v1/tasks/${id}`, "tasks", { get, restMs: 4000 });
  const notes = [
    family.data?.cut && "Only the nearest tasks are drawn. Open one to continue from there.",
    family.data?.partial && "Some nodes did not respond, so tasks may be missing.",
  ];
  return (
    <Card
      title="Graph"
      hint="each task starts after those that point to it"
      note={notes.filter(Boolean).join(" ")}
    >
      <Loaded from={family}>{(data) => <Drawing family={data} current={id} />}</Loaded>
    </Card>
  );
}
