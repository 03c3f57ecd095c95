// Places the steps of a story: one row for each step, and one lane for each agent.
// The sizes match styles/story.css.

import { agentName } from "../../text/format";
import type { Step } from "./steps";

export const LANE_WIDTH = 58;
const ROW_HEIGHT = 52;
const GAP_HEIGHT = 26;
const LANES_MAX = 6;
const GAP_MS = 10_000;

export type Placed = {
  step: Step;
  x: number;
  y: number;
  /** The pause before this step, if it is long enough to be shown. */
  gapMs: number | null;
  /** The time since the first step after the latest pause; null for that step. */
  offsetMs: number | null;
};

/** A narrow window has room for only one lane. */
export function layOut(steps: Step[], narrow: boolean) {
  const most = narrow ? 1 : LANES_MAX;
  const owner = (step: Step) => (step.agent ? agentName(step.agent) : "(mesh)");
  const agents = [...new Set(steps.map(owner))];
  const lanes = agents.length > most ? [...agents.slice(0, most - 1), "(others)"] : agents;
  let height = 0;
  let origin = 0;
  const rows = steps.map((step, index): Placed => {
    const ms = step.at_us / 1000;
    const pause = ms - (steps[index - 1]?.at_us ?? step.at_us) / 1000;
    const gapMs = pause >= GAP_MS ? pause : null;
    const begins = index === 0 || gapMs !== null;
    if (begins) origin = ms;
    height += ROW_HEIGHT + (gapMs === null ? 0 : GAP_HEIGHT);
    const lane = Math.min(agents.indexOf(owner(step)), most - 1);
    return {
      step,
      x: (lane + 0.5) * LANE_WIDTH,
      y: height - ROW_HEIGHT / 2,
      gapMs,
      offsetMs: begins ? null : ms - origin,
    };
  });
  return { lanes, rows, height };
}

/** The causes of a step, without those that already lead to another of its causes. */
export function directCauses(step: Step, byId: Map<string, Placed>): string[] {
  const causesOf = (id: string) => byId.get(id)?.step.causes ?? [];
  if (step.causes.length < 2) return step.causes;
  const indirect = new Set(step.causes.flatMap(causesOf));
  for (const id of indirect) for (const cause of causesOf(id)) indirect.add(cause);
  return step.causes.filter((id) => !indirect.has(id));
}

/** The path from a cause to its effect. It avoids the dots of the steps between them if it can. */
export function arrow(from: Placed, to: Placed, rows: Placed[]): string {
  const blocked = (x: number) => rows.some((row) => row.x === x && row.y > from.y && row.y < to.y);
  const start = `M${from.x} ${from.y}`;
  if (from.x === to.x)
    return blocked(from.x) ? `${start}q-18 4-18 26V${to.y - 26}q0 22 18 26` : `${start}V${to.y}`;
  const turn = Math.sign(to.x - from.x) * 14;
  if (!blocked(from.x)) return `${start}V${to.y - 14}q0 14 ${turn} 14H${to.x}`;
  if (!blocked(to.x)) return `${start}H${to.x - turn}q${turn} 0 ${turn} 14V${to.y}`;
  return `${start}q${turn * 1.3} 4 ${turn * 1.3} 26V${to.y - 14}q0 14 ${turn} 14H${to.x}`;
}
