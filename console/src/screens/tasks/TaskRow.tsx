import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { Icon } from "../../ui/Icon";
import { Row } from "../../ui/List";
import { Tag } from "../../ui/Tag";
import { Age } from "../../ui/Time";
import { isStopped, lookOf, standing, taskName } from "./looks";

export function TaskRow({
  task,
  href,
  current,
}: {
  task: Api.Task;
  href: string;
  current?: boolean;
}) {
  // A task with steps also runs again after a wait, which is no sign of trouble.
  const runs =
    task.step_count > 0 ? (
      <Tag>{task.executions} runs</Tag>
    ) : (
      <Tag tone="warn">{task.executions} attempts</Tag>
    );
  return (
    <Row
      href={href}
      current={current}
      icon={<Icon {...lookOf(task)} />}
      aside={<Age at={task.offered_at} />}
      sub={standing(task, useNames())}
    >
      <b className="cut">{task.skill}</b>
      <code className="soft cut">{taskName(task)}</code>
      {isStopped(task) && <Tag tone="warn">stopped</Tag>}
      {task.stuck && <Tag tone="warn">stuck</Tag>}
      {task.executions > 1 && runs}
    </Row>
  );
}
