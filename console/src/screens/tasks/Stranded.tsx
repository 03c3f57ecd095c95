// The unfinished tasks that no attached worker may continue, also those that still sleep.

import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { plural } from "../../text/format";
import { Card } from "../../ui/Card";
import { Command, Copy } from "../../ui/Shell";
import { Accept } from "./Accept";

export function Stranded() {
  const { data } = useResource<Api.StrandedTasks>("/v1/stranded", "tasks agents", { restMs: 5000 });
  if (!data?.items.length) return null;
  return (
    <Card
      title="Stranded tasks"
      hint="No attached worker has their build"
      note={data.partial && "Some nodes did not respond, so the counts may be too low."}
    >
      {data.items.map(({ skill, tasks, command }) => {
        const what = `${plural(tasks, "task")} of ${skill}`;
        return (
          <div key={`${skill} ${command}`} className="body stack tight">
            <div className="line wrap">
              <b className="cut">{what}</b>
              <Copy text={command} label="Copy" quiet />
              <Accept what={what} commands={command} />
            </div>
            <Command text={command} />
          </div>
        );
      })}
    </Card>
  );
}
