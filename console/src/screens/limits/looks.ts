import type * as Api from "../../openapi";
import type { Look } from "../../ui/Icon";

export function limitLook(limit: Api.LimitTotals): Look {
  if (Number(limit.over) > 0) return { name: "dead", tone: "bad", label: "Exceeded" };
  if (Number(limit.free) === 0) return { name: "alert", tone: "warn", label: "Used up" };
  return { name: "done", tone: "ok", label: "Available" };
}
