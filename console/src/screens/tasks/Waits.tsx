// What a task waits for.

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
  vote: "The vote",
};

function describe({ kind, subject, until_at }: Wait): [IconName, string] {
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
  const [icon, text] = describe(wait);
  const question = wait.kind === "human" && link("inbox", { id: wait.subject });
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
