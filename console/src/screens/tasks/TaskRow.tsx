import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { shortId } from "../../text/format";
import { Icon } from "../../ui/Icon";
import { Row } from "../../ui/List";
import { Tag } from "../../ui/Tag";
import { Age } from "../../ui/Time";
import { standing, TASK_LOOKS } from "./looks";

export function TaskRow({
  task,
  href,
  current,
}: {
  task: Api.Task;
  href: string;
  current?: boolean;
}) {
  return (
    <Row
      href={href}
      current={current}
      icon={<Icon {...TASK_LOOKS[task.state]} />}
      aside={<Age at={task.offered_at} />}
      sub={standing(task, useNames())}
    >
      <b className="cut">{task.skill}</b>
      <code className="soft cut">{shortId(task.key || task.id)}</code>
      {task.executions > 1 && <Tag tone="warn">{task.executions} attempts</Tag>}
    </Row>
  );
}
