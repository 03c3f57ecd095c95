// The mesh's overview, which the shell loads once for all screens.

import { createContext, useContext } from "react";
import type { Resource } from "../api/resource";
import type * as Api from "../openapi";
import { agentName, shortId } from "../text/format";

export const WINDOWS = [
  { name: "5m", label: "5 min" },
  { name: "30m", label: "30 min" },
  { name: "3h", label: "3 h" },
  { name: "24h", label: "24 h" },
] as const;

export function windowNamed(name: string) {
  return WINDOWS.find((each) => each.name === name) ?? WINDOWS[1];
}

export const Summary = createContext<Resource<Api.Overview>>({});

export function useSummary(): Api.Overview | undefined {
  return useContext(Summary).data;
}

export type Names = ReturnType<typeof useNames>;

/** Turns node ids into names. */
export function useNames() {
  const nodes = useSummary()?.nodes;
  const node = (id: string | null | undefined) =>
    id ? (nodes?.find((each) => each.id === id)?.name ?? shortId(id)) : "";
  const actor = (agent: string | null, id: string | null | undefined) =>
    id ? `${agentName(agent)} on ${node(id)}` : agentName(agent);
  return { node, actor };
}
