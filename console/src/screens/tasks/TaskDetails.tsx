import { useState } from "react";
import { request, route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { useNames } from "../../shell/summary";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import { agentName, capital, clock, duration, quoted, sentence, shortId } from "../../text/format";
import { Banner, Partly } from "../../ui/Banner";
import { Part } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { WhyButton } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Title } from "../../ui/Panes";
import { Copy, Shell } from "../../ui/Shell";
import { Tag } from "../../ui/Tag";
import { TextOrValue } from "../../ui/Value";
import { Attempts } from "./Attempts";
import { Auction } from "./Auction";
import { useMessages } from "./agent/steps";
import { Transcript } from "./agent/Transcript";
import { Cost } from "./Cost";
import { dependentsOf, followersPath } from "./family";
import { Graph } from "./Graph";
import { LastFailure } from "./LastFailure";
import {
  attemptsIn,
  deadReason,
  freshReason,
  hasEnded,
  isStopped,
  isWaiting,
  lookOf,
  taskName,
  tookMs,
  waitReason,
} from "./looks";
import { Output } from "./Output";
import { Steps } from "./Steps";
import { Stopped } from "./Stopped";
import { Subtasks } from "./Subtasks";
import { TaskAction } from "./TaskAction";
import { TaskLabel } from "./TaskLabel";
import { Waits } from "./Waits";

const CONDITIONS: Record<string, string> = {
  failed: "if a predecessor fails",
  ended: "however its predecessors end",
};

function Standing({ task }: { task: Api.Task }) {
  if (isStopped(task)) return <Stopped stop={task.diverged} />;
  if (isWaiting(task))
    return (
      <Banner icon="wait">
        <b>The task waits:</b> {waitReason(task)}.
        {task.stuck && " It is stuck, because it has waited longer than stuck_after."}
      </Banner>
    );
  if (task.state === "dead")
    return (
      <Banner tone="bad">
        <b>The task was dead-lettered.</b> {sentence(capital(deadReason(task)))}
      </Banner>
    );
  if (task.state === "cancelled")
    return (
      <Banner icon="dead">
        <b>The task was cancelled.</b> {quoted(task.why)}
      </Banner>
    );
  if (task.stuck)
    return (
      <Banner tone="warn">
        <b>The task is stuck.</b> It has made no progress, or has waited for a lock or a
        reservation, for longer than its skill’s <code>stuck_after</code>.
        {task.note && ` Its last note was ${quoted(task.note)}.`}
      </Banner>
    );
  return task.note ? (
    <Banner icon="run">
      <b>Progress:</b> {quoted(task.note)}
    </Banner>
  ) : null;
}

function FreshStart({ task: { attempts, fresh_starts = 0 } }: { task: Api.Task }) {
  const index = attempts.map((run) => run.afresh).lastIndexOf(true);
  const run = attempts[index];
  if (!run) return null;
  return (
    <Banner icon="fork">
      <b>{agentName(run.worker)} started the task afresh,</b> because{" "}
      {sentence(freshReason(attempts, index))} The earlier steps are discarded, and their cost still
      counts.{fresh_starts > 1 && ` It has started afresh ${fresh_starts} times.`}
    </Banner>
  );
}

function Terms({ task }: { task: Api.Task }) {
  const address = useAddress();
  const names = useNames();
  const { offer } = task;
  const took = tookMs(task);
  const deadline = offer?.deadline_ms ? ` of ${duration(offer.deadline_ms)}` : "";
  const parent = task.parent && (
    <a className="link" href={address.with({ id: task.parent })}>
      <TaskLabel id={task.parent} />
    </a>
  );
  return (
    <Strip
      rows={[
        ["Parent", parent],
        ["Offered by", names.actor(task.agent, task.announcer)],
        ["Offered at", clock(task.offered_at, true)],
        ["Scheduled for", task.scheduled_at !== null && clock(task.scheduled_at)],
        ["Not before", offer?.at_ms ? clock(offer.at_ms) : null],
        ["Runs", CONDITIONS[offer?.when ?? ""]],
        ["Order key", offer?.order_key && <code key="order">{offer.order_key}</code>],
        ["Checked by", offer?.check],
        ["Took", took !== null && duration(took) + deadline],
        ["Deadline", task.deadline_left_ms > 0 && `in ${duration(task.deadline_left_ms)}`],
        ["Attempts", attemptsIn(task.attempts)],
        ["Build", task.owner && <code key="build">{task.owner.build}</code>],
        ["Revision", task.owner?.revision],
        ["Other agents", task.repeatable && !hasEnded(task) && "may start afresh"],
        ["Priority", offer?.priority],
        ["Id", <code key="id">{shortId(task.id)}</code>],
      ]}
    />
  );
}

function Details({ task }: { task: Api.Task }) {
  const key = taskName(task);
  useWhere(`${task.skill} ${key}`);
  const { offer } = task;
  const messages = useMessages(task);
  const look = lookOf(task);
  // Only a task with a key can have subtasks or dependents.
  const path = task.key ? followersPath(task.id) : null;
  const followers = useResource<Api.TaskPage>(path, "tasks", { restMs: 4000 }).data;
  const dependents = dependentsOf(task.id, followers);
  const blocks = followers?.more || dependents.some((each) => each.state === "dead");
  return (
    <div className="pad stack">
      <Title
        tags={<Tag tone={look.tone}>{look.label}</Tag>}
        actions={
          <>
            <WhyButton thing={task.id} />
            <Copy text={task.id} label="Copy id" />
            <TaskAction task={task} blocks={blocks} />
          </>
        }
      >
        {task.skill} <code className="soft">{key}</code>
      </Title>
      <Terms task={task} />
      <Standing task={task} />
      <FreshStart task={task} />
      <LastFailure task={task} />
      {task.partial && <Partly>A replica of the task may know a newer state.</Partly>}
      {task.waits.length > 0 && <Waits waits={task.waits} />}
      <Transcript task={task} messages={messages} />
      {task.key && <Output key={task.id} id={task.id} runs={!hasEnded(task)} />}
      {task.after.length + dependents.length > 0 && <Graph id={task.id} />}
      {task.attempts.length > 0 && <Attempts task={task} messages={messages} />}
      <Cost task={task} />
      {task.steps.length > 0 && <Steps task={task} messages={messages} />}
      {followers && <Subtasks id={task.id} followers={followers} />}
      {(task.bids.length > 0 || task.attempts.length > 0) && <Auction task={task} />}
      <div className="two">
        <Part title="Payload">
          {offer && !task.payload_gone ? (
            <TextOrValue value={offer.payload} />
          ) : (
            <p className="faint">
              The payload was discarded. A done task keeps up to 16 KiB while there is room.
            </p>
          )}
        </Part>
        <Part title="Result">
          {task.state === "done" ? (
            <TextOrValue value={task.result} />
          ) : (
            <p className="faint">{hasEnded(task) ? "The task has no result." : "No result yet."}</p>
          )}
        </Part>
      </div>
      <Shell command={command("task show", [task.id])} />
    </div>
  );
}

/** A done task is final, and its result can have megabytes, so it is not loaded again. */
function untilDone(): (path: string) => Promise<Api.Task> {
  let task: Api.Task | undefined;
  return async (path) => {
    if (task?.state !== "done" || task.partial) task = await request<Api.Task>("GET", path);
    return task;
  };
}

export function TaskDetails({ id }: { id: string }) {
  const [get] = useState(untilDone);
  const task = useResource<Api.Task>(route`/v1/tasks/${id}`, "tasks", { get, restMs: 2000 });
  return <Loaded from={task}>{(data) => <Details task={data} />}</Loaded>;
}
