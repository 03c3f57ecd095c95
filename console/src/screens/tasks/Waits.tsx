// What a task waits for.

import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { clock, quoted } from "../../text/format";
import { Card } from "../../ui/Card";
import { Icon, type IconName } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Age } from "../../ui/Time";
import { labelOf } from "./agent/steps";
import { TaskLabel } from "./TaskLabel";

type Wait = Api.TaskWaitInfo;

/** The node lists at most this many. */
const LISTED = 32;

const TASK_KINDS: Record<string, string> = {
  check: "The acceptance check of its result",
  dependency: "The end of a predecessor",
  offer: "The result of a task that it offered",
  subtask: "The result of a subtask",
};

const OWNED_KINDS: Record<string, string> = {
  lock: "The lock",
  reservation: "The reservation",
};

function describe({ kind, subject, until_at }: Wait, vote?: Api.Decision): [IconName, string] {
  if (vote?.question_id) return ["ask", `A person's answer to ${quoted(vote.question)}`];
  if (kind === "vote") return ["wait", vote ? `The vote on ${quoted(vote.question)}` : "A vote"];
  if (kind === "sleep") return ["clock", `Until ${clock(until_at)}`];
  if (kind === "human") return ["ask", "The answer to a question"];
  if (kind === "order")
    return ["wait", `The end of the earlier tasks with the order key ${quoted(subject)}`];
  if (kind in OWNED_KINDS) return ["wait", `${OWNED_KINDS[kind]} ${quoted(subject)}`];
  if (kind !== "event") return ["tasks", TASK_KINDS[kind] ?? kind];
  const about = subject ? ` about ${quoted(subject)}` : "";
  return ["events", `An event${about}${until_at ? `, until ${clock(until_at)}` : ""}`];
}

function Awaited({ wait: { kind, name, task } }: { wait: Wait }) {
  if (kind === "order" && !task) return "Earlier tasks";
  if (name && kind !== "order") return labelOf({ name, kind });
  return task ? <TaskLabel id={task} /> : kind;
}

function WaitRow({ wait }: { wait: Wait }) {
  const address = useAddress();
  const path = wait.kind === "vote" ? route`/v1/decisions/${wait.subject}` : null;
  const vote = useResource<Api.Decision>(path, "questions").data;
  const [icon, text] = describe(wait, vote);
  const asked = wait.kind === "human" ? wait.subject : vote?.question_id;
  const question = asked && link("inbox", { id: asked });
  const href = question || (wait.task ? address.with({ id: wait.task }) : undefined);
  const left = wait.until_at && (
    <>
      <Age at={wait.until_at} until /> left
    </>
  );
  return (
    <Row href={href} icon={<Icon name={icon} tone="faint" />} aside={left} sub={text}>
      <b className={href ? "cut link" : "cut"}>
        <Awaited wait={wait} />
      </b>
    </Row>
  );
}

export function Waits({ waits }: { waits: Wait[] }) {
  return (
    <Card title="Waits for" note={waits.length >= LISTED && `At most ${LISTED} waits are listed.`}>
      <List label="Waits" items={waits} keyOf={(wait) => `${wait.kind} ${wait.name} ${wait.task}`}>
        {(wait) => <WaitRow wait={wait} />}
      </List>
    </Card>
  );
}
