// The mesh's overview, which the shell loads once for all screens.

import { createContext, useContext, useEffect, useMemo, useRef } from "react";
import { withQuery } from "../api/client";
import { type Resource, useResource } from "../api/resource";
import { Store, useStore } from "../api/store";
import type * as Api from "../openapi";
import { agentName, shortId } from "../text/format";
import { useAddress } from "./address";

export const WINDOWS = [
  { name: "5m", label: "5 min", ms: 300_000 },
  { name: "30m", label: "30 min", ms: 1_800_000 },
  { name: "3h", label: "3 h", ms: 10_800_000 },
  { name: "24h", label: "24 h", ms: 86_400_000 },
] as const;

const SHORTEST_MS = WINDOWS[0].ms;

/** The window of an address that names none. The first overview decides it. */
const defaultWindow = new Store("");

export function useWindow() {
  const named = (wanted: string) => WINDOWS.find(({ name }) => name === wanted);
  const [chosen, fallback] = [useAddress().get("window"), useStore(defaultWindow)];
  return named(chosen) ?? named(fallback) ?? WINDOWS[1];
}

/** True if the shortest window holds all samples, as in a mesh that has just started. */
function isYoung({ gauges, step_ms }: Api.Overview): boolean {
  return [gauges.decision_latency, gauges.staleness, gauges.conflict_rate].every(({ history }) =>
    history.slice(0, -Math.ceil(SHORTEST_MS / step_ms)).every((value) => value === null),
  );
}

/** Loads the value of the context Summary. */
export function useLoadedSummary(): Resource<Api.Overview> {
  const path = withQuery("/v1/overview", { window: useWindow().name });
  const { data: loaded, failure } = useResource<Api.Overview>(path, "beat nodes questions", {
    restMs: 2100,
  });
  useEffect(() => {
    if (!loaded || defaultWindow.get()) return;
    defaultWindow.set(loaded.window_ms > SHORTEST_MS && isYoung(loaded) ? "5m" : "30m");
  }, [loaded]);
  // Node names and counts stay in view while another window of time loads.
  const latest = useRef<Api.Overview>();
  latest.current = loaded ?? latest.current;
  const data = latest.current;
  return useMemo(() => ({ data, failure }), [data, failure]);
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
