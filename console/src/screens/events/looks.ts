import type * as Api from "../../openapi";
import type { Look } from "../../ui/Icon";

export function groupLook(group: Api.Group): Look {
  if (group.members === 0)
    return { name: "dead", tone: group.lag > 0 ? "bad" : "faint", label: "No consumer" };
  if (group.alarm) return { name: "alert", tone: "bad", label: "Lagging" };
  if (group.dead > 0) return { name: "alert", tone: "warn", label: "Has dead letters" };
  return group.lag > 0
    ? { name: "run", tone: "busy", label: "Working" }
    : { name: "done", tone: "ok", label: "Up to date" };
}
