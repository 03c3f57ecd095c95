// The recorded steps of the task that the selected step concerns, or of the last task that ran.

import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useMessages } from "../tasks/agent/steps";
import { taskName } from "../tasks/looks";
import { Steps } from "../tasks/Steps";
import type { Step } from "./steps";

function StepsOf({ task }: { task: Api.Task }) {
  const title = `Steps of ${task.skill} ${taskName(task)}`;
  return <Steps task={task} messages={useMessages(task)} title={title} />;
}

export function TaskSteps({ steps, selected }: { steps: Step[]; selected?: Step }) {
  const runs = steps.filter((step) => step.kind === "attempt").reverse();
  const run =
    runs.find((step) => step.subject === selected?.subject) ?? runs.find((step) => step.main);
  const path = run?.subject ? route`/v1/tasks/${run.subject}` : null;
  // A story outlives its tasks, so a missing task is no error.
  const task = useResource<Api.Task>(path, "tasks", { restMs: 4000 }).data;
  if (!task?.steps.length) return null;
  return <StepsOf key={task.id} task={task} />;
}
