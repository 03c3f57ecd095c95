import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { useWhere } from "../../shell/where";
import { command } from "../../text/command";
import { capital, clock, duration, quoted, sentence, shortId } from "../../text/format";
import { Banner, Partly } from "../../ui/Banner";
import { Part } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { WhyButton } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Title } from "../../ui/Panes";
import { Copy, Shell } from "../../ui/Shell";
import { Tag } from "../../ui/Tag";
import { Value } from "../../ui/Value";
import { Attempts } from "./Attempts";
import { Auction } from "./Auction";
import { deadReason, hasEnded, isWaiting, TASK_LOOKS, tookMs, waitReason } from "./looks";
import { TaskAction } from "./TaskAction";

function Standing({ task }: { task: Api.Task }) {
  if (isWaiting(task))
    return (
      <Banner icon="wait">
        <b>The task waits:</b> {waitReason(task)}.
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
  return task.note ? (
    <Banner icon="run">
      <b>Progress:</b> {quoted(task.note)}
    </Banner>
  ) : null;
}

function Details({ task }: { task: Api.Task }) {
  const key = shortId(task.key || task.id);
  useWhere(`${task.skill} ${key}`);
  const names = useNames();
  const { offer } = task;
  const look = TASK_LOOKS[task.state];
  const took = tookMs(task);
  const deadline = offer?.deadline_ms ? ` of ${duration(offer.deadline_ms)}` : "";
  return (
    <div className="pad stack">
      <Title
        tags={<Tag tone={look.tone}>{look.label}</Tag>}
        actions={
          <>
            <WhyButton thing={task.id} />
            <Copy text={task.id} label="Copy id" />
            <TaskAction task={task} />
          </>
        }
      >
        {task.skill} <code className="soft">{key}</code>
      </Title>
      <Strip
        rows={[
          ["Offered by", names.actor(task.agent, task.announcer)],
          ["Offered at", clock(task.offered_at, true)],
          ["Scheduled for", task.scheduled_at !== null && clock(task.scheduled_at)],
          ["Took", took !== null && duration(took) + deadline],
          ["Deadline", task.deadline_left_ms > 0 && `in ${duration(task.deadline_left_ms)}`],
          ["Attempts", task.attempts.length],
          ["Priority", offer?.priority],
          ["Id", <code key="id">{shortId(task.id)}</code>],
        ]}
      />
      <Standing task={task} />
      {task.partial && <Partly>A replica of the task may know a newer state.</Partly>}
      {task.attempts.length > 0 && <Attempts task={task} />}
      {(task.bids.length > 0 || task.attempts.length > 0) && <Auction task={task} />}
      <div className="two">
        <Part title="Payload">
          {offer && !task.payload_gone ? (
            <Value value={offer.payload} />
          ) : (
            <p className="faint">The payload was discarded when the task ended.</p>
          )}
        </Part>
        <Part title="Result">
          {task.state === "done" ? (
            <Value value={task.result} />
          ) : (
            <p className="faint">{hasEnded(task) ? "The task has no result." : "No result yet."}</p>
          )}
        </Part>
      </div>
      <Shell command={command("task show", [task.id])} />
    </div>
  );
}

export function TaskDetails({ id }: { id: string }) {
  const task = useResource<Api.Task>(route`/v1/tasks/${id}`, "tasks", { restMs: 2000 });
  return <Loaded from={task}>{(data) => <Details task={data} />}</Loaded>;
}
