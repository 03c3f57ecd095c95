import type * as Api from "../../openapi";
import type { Look } from "../../ui/Icon";

export function groupLook(group: Api.Group): Look {
  const unserved = group.members === 0;
  if (unserved && group.lag > 0) return { name: "dead", tone: "bad", label: "No consumer" };
  if (group.alarm) return { name: "alert", tone: "bad", label: "Lagging" };
  if (group.dead > 0) return { name: "alert", tone: "warn", label: "Has dead letters" };
  if (unserved) return { name: "dead", tone: "faint", label: "No consumer" };
  return group.lag > 0
    ? { name: "run", tone: "busy", label: "Working" }
    : { name: "done", tone: "ok", label: "Up to date" };
}

/** In the order of "Needs attention". The healthy groups keep theirs, however their lag changes. */
export function troubledFirst(groups: Api.Group[]): Api.Group[] {
  const overdue = (group: Api.Group) =>
    groupLook(group).tone === "bad" ? 1 + (group.oldest_ms ?? 0) : 0;
  return [...groups].sort((a, b) => overdue(b) - overdue(a) || b.dead - a.dead);
}
