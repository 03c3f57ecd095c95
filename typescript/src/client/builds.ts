// Passing tasks from one build of their code to another.

import { Invalid } from "../errors.js";
import type { Routes } from "../generated/routes.js";
import { type Abortable, fieldsOf } from "../options.js";
import { pathOf } from "../values.js";
import type { Session } from "./session.js";

type Route = Routes["POST /v1/skills/{skill}/accept"];

/** One task or all tasks of a skill, and the differences of the new code. */
export type AcceptOptions =
  ({ task: string; skill?: never } | { skill: string; task?: never }) & Route["body"] & Abortable;

export type Accepted = Route["response"];

export function acceptTasks(session: Session, options: AcceptOptions): Promise<Accepted> {
  const sent = ["add", "drop", "rename", "reuse", "from", "to", "agent", "revision", "afresh"];
  const fields = fieldsOf("mesh.acceptTasks", options, sent, ["task", "skill", "signal"]);
  const { task, skill, signal } = options;
  if ((task === undefined) === (skill === undefined)) {
    throw new Invalid("mesh.acceptTasks() needs either a task or a skill");
  }
  const path = task === undefined ? pathOf("skills", skill) : pathOf("tasks", task);
  return session.call("POST", `${path}/accept`, fields, { signal });
}
