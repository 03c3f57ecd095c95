// The newest tasks, for other screens.

import { type Query, withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { count } from "../../text/format";
import { Card } from "../../ui/Card";
import { List } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { TaskRow } from "./TaskRow";

export function RecentTasks({
  filter,
  open = (id) => link("tasks", { id }),
}: {
  filter: Query;
  open?: (id: string) => string;
}) {
  const tasks = useResource<Api.TaskPage>(
    withQuery("/v1/tasks", { newest: true, max: 6, ...filter }),
    "tasks",
    { restMs: 4000 },
  );
  return (
    <Card
      title="Recent tasks"
      hint={tasks.data?.more && `only the newest ${count(tasks.data.items.length)}`}
      actions={
        tasks.data?.more && (
          <a className="link small" href={link("tasks")}>
            All tasks
          </a>
        )
      }
      note={tasks.data?.partial && "Some nodes did not respond, so tasks may be missing."}
    >
      <Loaded from={tasks}>
        {({ items }) =>
          items.length === 0 ? (
            <p className="body faint">None.</p>
          ) : (
            <List label="Recent tasks" items={items} keyOf={(task) => task.id}>
              {(task) => <TaskRow task={task} href={open(task.id)} />}
            </List>
          )
        }
      </Loaded>
    </Card>
  );
}
