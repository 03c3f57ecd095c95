// The change that fits a task's state: accept, wake, cancel, requeue or offer again.

import { request, route, withQuery } from "../../api/client";
import type * as Api from "../../openapi";
import { go, link } from "../../shell/address";
import { plural } from "../../text/format";
import { ActionButton, SelectField, TextField } from "../../ui/ActionDialog";
import { Accept } from "./Accept";
import { hasEnded, taskName } from "./looks";

function Cancel({ task }: { task: Api.Task }) {
  return (
    <ActionButton
      label="Cancel"
      title={`Cancel ${task.skill} ${taskName(task)}?`}
      effect={
        "Its worker is asked to stop, no result is accepted, and its subtasks are cancelled. " +
        "Side effects that have already happened remain."
      }
      confirm="Cancel the task"
      fields={<TextField name="reason" label="Reason" />}
      send={async (field) => {
        const after = await request<Api.Task>(
          "DELETE",
          withQuery(route`/v1/tasks/${task.id}`, { reason: field("reason") }),
        );
        return `The task is ${after.state}.`;
      }}
    />
  );
}

function Wake({ task }: { task: Api.Task }) {
  return (
    <ActionButton
      label="Wake"
      title={`Wake ${task.skill} ${taskName(task)}?`}
      effect={
        "Its handler runs now with the deployed code, and skips its recorded steps. " +
        "If it reaches the same wait, the task waits on."
      }
      confirm="Wake the task"
      send={async () => {
        const { items } = await request<Api.WokenTasks>(
          "POST",
          route`/v1/tasks/${task.id}/wake`,
          {},
        );
        return items.length > 0 ? "The task was woken." : "The task was not suspended any more.";
      }}
    />
  );
}

/** A task that has not started, or that awaits its check, has no handler to run again. */
function isSuspended({ state, executions, waits: [first] }: Api.Task): boolean {
  return state === "waiting" && executions > 0 && first !== undefined && first.kind !== "check";
}

function Requeue({ task }: { task: Api.Task }) {
  return (
    <ActionButton
      label="Requeue"
      title={`Requeue ${task.skill} ${taskName(task)}?`}
      effect={
        "The task runs again with a full set of attempts, and skips its recorded steps. " +
        "Side effects of its earlier attempts may be repeated."
      }
      confirm="Requeue"
      send={async () => {
        await request("POST", route`/v1/dead-letters/${task.id}/requeue`, {});
        return "The task was requeued.";
      }}
    />
  );
}

function RequeueFromStep({ task }: { task: Api.Task }) {
  const calls = task.steps.filter(({ kind }) => kind !== "dependency" && kind !== "check");
  const names = calls.map(({ name }) => name);
  if (names.length === 0) return null;
  const initial = names.includes(task.failed_step) ? task.failed_step : names.at(-1);
  return (
    <ActionButton
      label="Requeue from a step"
      title={`Requeue ${task.skill} ${taskName(task)} from a step?`}
      effect={
        "The task forgets this step and all that began later. They run again with new " +
        "idempotency keys, so their side effects happen a second time."
      }
      confirm="Requeue"
      fields={<SelectField name="step" label="Step" options={names} initial={initial} />}
      send={async (field) => {
        const body = { from_step: field("step") };
        await request("POST", route`/v1/dead-letters/${task.id}/requeue`, body);
        return "The task was requeued.";
      }}
    />
  );
}

function RequeueGraph({ task }: { task: Api.Task }) {
  return (
    <ActionButton
      label="Requeue with dependents"
      title={`Requeue ${task.skill} ${taskName(task)} and its dependents?`}
      effect={
        "The task runs again, followed by all tasks that were dead-lettered because they " +
        "depend on it. Side effects of its earlier attempts may be repeated."
      }
      confirm="Requeue all"
      send={async () => {
        const path = route`/v1/dead-letters/${task.id}/requeue-graph`;
        const { count } = await request<{ count: number }>("POST", path, {});
        return `${plural(count, "task was", "tasks were")} requeued.`;
      }}
    />
  );
}

function OfferAgain({ offer }: { offer: Api.Offer }) {
  // The new task has its own key, author and trace, and no parent. Empty terms select defaults.
  const { key: _key, agent: _agent, trace: _trace, within: _within, payload, ...terms } = offer;
  const given = Object.fromEntries(
    Object.entries(terms).filter(([name, term]) => term || name === "priority"),
  );
  return (
    <ActionButton
      label="Offer again"
      title={`Offer ${offer.skill} again?`}
      effect={
        "This creates a new task with the same payload and terms, " +
        "so its work is done a second time."
      }
      confirm="Offer again"
      send={async (_, key) => {
        const task = await request<Api.Task>("POST", "/v1/tasks", { ...given, payload, key });
        go(link("tasks", { id: task.id }));
        return "The task was offered.";
      }}
    />
  );
}

/** `blocks` says that other dead letters may depend on the task. */
export function TaskAction({ task, blocks }: { task: Api.Task; blocks: boolean }) {
  if (!hasEnded(task)) {
    return (
      <>
        <Accept what={`${task.skill} ${taskName(task)}`} commands={task.diverged?.next ?? ""} />
        {isSuspended(task) && <Wake task={task} />}
        <Cancel task={task} />
      </>
    );
  }
  if (task.state === "dead") {
    return (
      <>
        <Requeue task={task} />
        <RequeueFromStep task={task} />
        {blocks && <RequeueGraph task={task} />}
      </>
    );
  }
  return task.offer && !task.payload_gone ? <OfferAgain offer={task.offer} /> : null;
}
