// Why does a task wait? Who won it, and why?

import { useContext } from "react";
import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { Summary } from "../../shell/summary";
import { Empty, NoMatch } from "../../ui/Empty";
import { FilterField, Pager, Tabs } from "../../ui/Filters";
import { List } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Panes, useSelection } from "../../ui/Panes";
import { RequeueListed } from "./RequeueListed";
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
    const which = state === "diverged" ? "stopped" : state;
    const title = q ? `No ${which} task matches “${q}”` : `There is no ${which} task`;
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
  const [stuck, diverged] = [state === "stuck", state === "diverged"];
  const isFlag = stuck || diverged;
  const query = { newest: true, counts: true, max: PAGE, q: address.get("q") };
  const filter = isFlag ? { [state]: true } : { state: STATES.get(state) ?? state };
  const path = withQuery("/v1/tasks", { ...query, ...filter, after: address.get("after") });
  // A task gets stuck when nothing changes.
  const tasks = useResource<Api.TaskPage>(path, stuck ? "tasks beat" : "tasks", { restMs: 2000 });
  // A listing of stuck or stopped tasks counts only those.
  const others = isFlag ? withQuery("/v1/tasks", { ...query, max: 1 }) : null;
  const unfiltered = useResource<Api.TaskPage>(others, "tasks", { restMs: 4000 });
  const id = useSelection(address.get("id"), tasks.data?.items[0]?.id, path);
  const counts = (isFlag ? unfiltered : tasks).data?.counts;
  const flagged = tasks.data?.counts?.total;
  const stops = useContext(Summary).data?.attention.some(({ name }) => name === "tasks_diverged");
  const tabs = [
    { value: "", label: "All", count: counts?.total },
    { value: "waiting", label: "Waiting", count: counts && counts.waiting + counts.open },
    { value: "running", label: "Running", count: counts && counts.awarded + counts.running },
    { value: "stuck", label: "Stuck", count: stuck ? flagged : null },
    { value: "dead", label: "Dead", count: counts?.dead },
    ...(diverged || stops
      ? [{ value: "diverged", label: "Stopped", count: diverged ? flagged : null }]
      : []),
    // The overview links to this tab, for which the row has no room.
    ...(state === "done" ? [{ value: "done", label: "Done", count: counts?.done }] : []),
  ];
  const list = (
    <>
      <div className="filters stack tight">
        <FilterField name="q" label="Filter by skill, agent, node or key" />
        <Tabs name="state" tabs={tabs} />
        {state === "dead" && counts && counts.dead > 0 && (
          <RequeueListed q={query.q} total={counts.dead} />
        )}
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
            A task appears here with its attempts, its steps, its bids and its result.
          </Empty>
        )
      )}
    </Panes>
  );
}
