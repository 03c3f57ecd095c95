import type * as Api from "../../openapi";
import type { Look } from "../../ui/Icon";

export const NODE_LOOKS: Record<Api.MemberState, Look> = {
  alive: { name: "done", tone: "ok", label: "Alive" },
  suspect: { name: "alert", tone: "warn", label: "Suspect" },
  dead: { name: "dead", tone: "bad", label: "Dead" },
  left: { name: "wait", tone: "faint", label: "Left" },
  absent: { name: "wait", tone: "faint", label: "Never seen" },
};
