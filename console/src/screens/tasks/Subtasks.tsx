// The newest subtasks of a task.

import { useState } from "react";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { count } from "../../text/format";
import { Card } from "../../ui/Card";
import { List } from "../../ui/List";
import { TaskRow } from "./TaskRow";

const SHOWN = 5;

export function Subtasks({ id, followers }: { id: string; followers: Api.TaskPage }) {
  const address = useAddress();
  const [all, setAll] = useState(false);
  const tasks = followers.items.filter((task) => task.parent === id);
  if (tasks.length === 0) return null;
  const done = tasks.filter((task) => task.state === "done").length;
  const toggle = tasks.length > SHOWN && (
    <button className="button quiet" type="button" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show ${count(tasks.length - SHOWN)} more`}
    </button>
  );
  const newest = followers.more ? "the newest " : "";
  return (
    <Card
      title="Subtasks"
      hint={`${count(done)} of ${newest}${count(tasks.length)} done`}
      actions={toggle}
      note={followers.partial && "Some nodes did not respond, so tasks may be missing."}
    >
      <List
        key={String(all)}
        label="Subtasks"
        items={all ? tasks : tasks.slice(0, SHOWN)}
        keyOf={(task) => task.id}
      >
        {(task) => <TaskRow task={task} href={address.with({ id: task.id })} />}
      </List>
    </Card>
  );
}
