// The lag of each group over time. The node stores no such history, so the page samples it.

import { useMemo, useRef } from "react";
import type * as Api from "../../openapi";

export type Sample = { at: number; lag: number };

const SAMPLES_MAX = 60;
const SPACING_MS = 4000;

export function useLagSamples(groups: Api.Group[]): Map<string, Sample[]> {
  const samples = useRef(new Map<string, Sample[]>());
  return useMemo(() => {
    const at = Date.now();
    const extended = groups.map(({ group, lag }): [string, Sample[]] => {
      const known = samples.current.get(group) ?? [];
      const due = at - (known.at(-1)?.at ?? 0) >= SPACING_MS;
      return [group, due ? [...known, { at, lag }].slice(-SAMPLES_MAX) : known];
    });
    samples.current = new Map(extended);
    return samples.current;
  }, [groups]);
}

/** The change of the lag in events per minute, or null with fewer than two samples. */
export function growth(samples: Sample[]): number | null {
  const [first, last] = [samples.at(-12) ?? samples[0], samples.at(-1)];
  return first && last && first !== last
    ? ((last.lag - first.lag) * 60_000) / (last.at - first.at)
    : null;
}
