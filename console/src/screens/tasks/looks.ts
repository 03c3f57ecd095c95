// The states of tasks, and why a task is in its state.

import type * as Api from "../../openapi";
import type { Names } from "../../shell/summary";
import { agentName, capital, dotted, duration, quoted, shortId, words } from "../../text/format";
import type { Look } from "../../ui/Icon";

const TASK_LOOKS: Record<Api.Task["state"], Look> = {
  waiting: { name: "wait", tone: "faint", label: "Waiting" },
  open: { name: "wait", tone: "faint", label: "Open for bids" },
  awarded: { name: "run", tone: "busy", label: "Awarded" },
  running: { name: "run", tone: "busy", label: "Running" },
  done: { name: "done", tone: "ok", label: "Done" },
  dead: { name: "dead", tone: "bad", label: "Dead" },
  cancelled: { name: "dead", tone: "faint", label: "Cancelled" },
};

const STUCK: Look = { name: "alert", tone: "warn", label: "Stuck" };

const STOPPED: Look = { name: "pause", tone: "warn", label: "Stopped" };

/** No attached worker has the task's build, or its run did not repeat the record. */
export function isStopped(task: Api.Task): boolean {
  return isWaiting(task) && task.why === "diverged";
}

export function lookOf(task: Api.Task): Look {
  if (isStopped(task)) return STOPPED;
  return task.stuck ? STUCK : TASK_LOOKS[task.state];
}

/** The key that a client chose, or else the start of the id. */
export function taskName({ id, key }: Api.Task): string {
  return shortId(key === "" || key.startsWith("starling/subtask/") ? id : key);
}

/** How many of these runs count as attempts. A run after a suspension continues its attempt. */
export function attemptsIn(runs: Api.Attempt[]): number {
  return runs.filter((_, index) => runs[index - 1]?.outcome !== "suspended").length;
}

const RUN_ENDINGS: Record<string, string> = {
  declined: "declined",
  unable: "cannot do it",
  failed: "failed",
  postponed: "postponed it",
  crashed: "went away",
  lease_lost: "went away",
  left: "went away",
  stopped: "stopped",
  run_limit: "ran out of time",
};

/** Why the run at this index has started the task afresh, such as `cheap declined: “too hard”`. */
export function freshReason(runs: Api.Attempt[], index: number): string {
  const before = runs.filter((run, at) => at < index && run.executed).at(-1);
  if (!before) return "an earlier run did not finish";
  const ending = RUN_ENDINGS[before.outcome] ?? "did not finish";
  const said = before.reason && before.reason !== before.outcome;
  return `${agentName(before.worker)} ${ending}${said ? `: ${quoted(before.reason)}` : ""}`;
}

const WAIT_REASONS: Record<string, string> = {
  all_declined: "all workers declined it",
  backoff: "an attempt failed, and it is retried after a delay",
  check: "another agent has to accept its result",
  dependency: "its predecessors have not ended",
  event: "the event that it expects has not arrived",
  human: "a person has to answer its question",
  lock: "another task holds the lock that it needs",
  max_running: "it waits for a permit: the policy limits how many tasks of its skill run at once",
  no_bid: "no valid bid arrived in time",
  no_majority: "too few of its replicas are reachable",
  no_match: "no worker meets its condition",
  no_worker: "all workers with the skill are busy",
  order: "an earlier task with its order key has not ended",
  paused: "its skill is paused",
  rate: "it waits for a permit: the policy limits how often tasks of its skill start",
  recording: "it is being replicated",
  reservation: "its reservation is not granted yet",
  settling: "its replicas are storing a change",
  sleep: "it sleeps until a set time",
  subtask: "a subtask has not ended",
  vote: "its vote is not decided yet",
};

export function waitReason(task: Api.Task): string {
  if (task.why === "no_agent") return `no agent has the skill ${task.skill}`;
  return WAIT_REASONS[task.why] ?? (words(task.why) || "bids are being collected");
}

const CAUSES: Record<NonNullable<Api.Task["cause"]>, string> = {
  attempts: "the last attempt failed: ",
  failed: "the worker rejected it: ",
  deadline: "its deadline passed: ",
  dependency: "a predecessor did not succeed: ",
  check: "its check did not finish: ",
  rejected: "the check rejected its last result: ",
  lost: "",
  poison: "",
  deadlock: "",
};

export function deadReason({ cause, why }: Api.Task): string {
  const text = cause ? CAUSES[cause] + why.slice(`${cause}: `.length) : why;
  const namesTasks = cause === "dependency" || cause === "check" || cause === "deadlock";
  return namesTasks ? text.replace(/\w+/g, shortId) : text;
}

export function isWaiting(task: Api.Task): boolean {
  return task.state === "waiting" || task.state === "open";
}

export function hasEnded(task: Api.Task): boolean {
  return ["done", "dead", "cancelled"].includes(task.state);
}

/** The time from the offer to the end, or null. */
export function tookMs(task: Api.Task): number | null {
  if (!task.finished_at || !task.offered_at) return null;
  return Math.max(Date.parse(task.finished_at) - Date.parse(task.offered_at), 0);
}

/** One line on where the task stands. */
export function standing(task: Api.Task, names: Names): string {
  if (isStopped(task)) return "Waits: it needs its own build, or an acceptance";
  if (isWaiting(task)) return `Waits: ${waitReason(task)}`;
  if (task.state === "dead") return capital(deadReason(task));
  if (task.state === "cancelled") return task.why ? `Cancelled: ${task.why}` : "Cancelled";
  const took = tookMs(task);
  return dotted(
    names.actor(task.worker, task.winner),
    took === null ? quoted(task.note) : `took ${duration(took)}`,
  );
}
