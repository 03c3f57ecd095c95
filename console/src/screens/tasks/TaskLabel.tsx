import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { shortId } from "../../text/format";
import { taskName } from "./looks";

/** The skill and the key of a task that another one names only by its id. */
export function TaskLabel({ id }: { id: string }) {
  // They never change, so no topic loads them again.
  const task = useResource<Api.Task>(route`/v1/tasks/${id}`, "").data;
  return (
    <>
      {task?.skill} <code>{task ? taskName(task) : shortId(id)}</code>
    </>
  );
}
