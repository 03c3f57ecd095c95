// Why does a task wait? Who won it, and why?

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { Empty, NoMatch } from "../../ui/Empty";
import { FilterField, Pager, Tabs } from "../../ui/Filters";
import { List } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes, useSelection } from "../../ui/Panes";
import { TaskDetails } from "./TaskDetails";
import { TaskRow } from "./TaskRow";

const PAGE = 50;

// The tabs that stand for several states.
const STATES = new Map([
  ["waiting", "waiting,open"],
  ["running", "awarded,running"],
]);

function TaskList({ page, selected }: { page: Api.TaskPage; selected?: string }) {
  const address = useAddress();
  const [state, q] = [address.get("state"), address.get("q")];
  if (page.items.length === 0 && (state || q || address.get("after"))) {
    const title = q ? `No ${state} task matches “${q}”` : `There is no ${state} task`;
    return <NoMatch title={title} clear={link("tasks")} />;
  }
  if (page.items.length === 0) {
    return (
      <Empty
        icon="tasks"
        title="No task was offered yet"
        command="starling task offer upper hello"
      />
    );
  }
  const partial = page.partial ? " Some nodes did not respond." : "";
  const bounds = page.counts?.exact === false ? " Counts are lower bounds." : "";
  return (
    <>
      <List label="Tasks" items={page.items} keyOf={(task) => task.id}>
        {(task) => (
          <TaskRow
            task={task}
            href={address.with({ id: task.id })}
            current={task.id === selected}
          />
        )}
      </List>
      <Pager page={page} note={`Newest first.${partial}${bounds}`} next="Older" />
    </>
  );
}

export function Tasks() {
  const address = useAddress();
  const state = address.get("state");
  const query = {
    newest: true,
    counts: true,
    max: PAGE,
    state: STATES.get(state) ?? state,
    q: address.get("q"),
    after: address.get("after"),
  };
  const tasks = useResource<Api.TaskPage>(withQuery("/v1/tasks", query), "tasks", { restMs: 2000 });
  const id = useSelection(address.get("id"), tasks.data?.items[0]?.id);
  const counts = tasks.data?.counts;
  const tabs = [
    { value: "", label: "All", count: counts?.total },
    { value: "waiting", label: "Waiting", count: counts && counts.waiting + counts.open },
    { value: "running", label: "Running", count: counts && counts.awarded + counts.running },
    { value: "dead", label: "Dead", count: counts?.dead },
  ];
  const list = (
    <>
      <div className="filters stack tight">
        <FilterField name="q" label="Filter by skill, agent, node or key" />
        <Tabs name="state" tabs={tabs} />
      </div>
      <Loaded from={tasks}>{(page) => <TaskList page={page} selected={id} />}</Loaded>
    </>
  );
  return (
    <Panes look="tasks" selection={["id"]} list={list}>
      {id ? (
        <TaskDetails key={id} id={id} />
      ) : (
        tasks.data && (
          <Empty icon="tasks" title="No task is selected">
            A task appears here with its attempts, its bids and its result.
          </Empty>
        )
      )}
    </Panes>
  );
}
