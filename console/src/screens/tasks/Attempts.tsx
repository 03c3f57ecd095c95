// A task's attempts and steps on a time axis that begins with the offer.

import { useState, useSyncExternalStore } from "react";
import { now } from "../../api/live";
import { useStore } from "../../api/store";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { clock, dotted, duration, plural, shorten, shortId, words } from "../../text/format";
import { Card } from "../../ui/Card";
import { ROWS_MAX } from "../../ui/Steady";
import { Scroll } from "../../ui/Table";
import { isInternal, isOfModel, labelOf, type Messages, summaryOf } from "./agent/steps";
import { attemptsIn, freshReason } from "./looks";

type Step = Api.TaskStepInfo;
type Span = { key: string; start: number; ms: number };
type Run = Span & { name: string; attempt: Api.Attempt };
type Call = Span & { step: Step; text: string };
type Fresh = Span & { why: string };
type Row = Run | Call | Fresh;

/** The axis begins at `left`. On a phone, a bar is `drop` lower for each line of its names. */
type Frame = { width: number; left: number; drop: number };
type Placed = { from: number; to: number; frame: Frame };

const [TOP, ROW, STEP_ROW, CHARACTER, MARGIN, NARROW] = [30, 44, 24, 6.5, 30, 800];
const FRESH_ROW = 34;
const [SHOWN, STEPS_SHOWN] = [20, 12];
const RESUMED = "Resumed";
const LOST = ["lease_lost", "crashed", "left"];
const FAILED = [...LOST, "failed", "unable", "run_limit"];

// What a step of each kind of wait stands for.
const ENDINGS: Record<string, string> = {
  check: "check ended",
  dependency: "predecessor ended",
  event: "wait for an event ended",
  human: "question ended",
  sleep: "woke up",
  subtask: "subtask ended",
};

// Distances between the ticks of the axis, in milliseconds.
const TICKS = [
  1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 2e4, 6e4, 12e4, 3e5, 6e5, 18e5, 36e5,
];

function onResize(listener: () => void): () => void {
  addEventListener("resize", listener);
  return () => removeEventListener("resize", listener);
}

function useFrame(): Frame {
  const width = useSyncExternalStore(onResize, () => innerWidth);
  if (width > NARROW) return { width: 790, left: 216, drop: 0 };
  return { width: width - MARGIN, left: MARGIN, drop: 18 };
}

function axis(spanMs: number): number[] {
  const step = TICKS.find((each) => each * 6 >= spanMs) ?? Math.ceil(spanMs / 6 / 36e5) * 36e5;
  return Array.from(
    { length: Math.max(Math.ceil(spanMs / step), 1) + 1 },
    (_, index) => index * step,
  );
}

function fill(outcome: string): string {
  if (LOST.includes(outcome)) return "fill-ghost";
  if (FAILED.includes(outcome)) return "fill-bad";
  return outcome === "done" || outcome === "running" ? "fill-busy" : "fill-mark";
}

function Bar({ run: { name, attempt, ms }, from, to, frame }: Placed & { run: Run }) {
  const tone = FAILED.includes(attempt.outcome) ? "bad" : undefined;
  const text = dotted(
    duration(ms),
    !attempt.executed && attempt.outcome !== "running" && "never started",
    shorten(attempt.reason, 44),
  );
  const late = from > (frame.left + frame.width - MARGIN) / 2;
  const room = Math.floor((late ? to : frame.width - from) / CHARACTER);
  return (
    <>
      <text className="name" x="16" y="15">
        {name}
      </text>
      <text className={tone} x="92" y="15">
        {words(attempt.outcome)}
        {name === RESUMED && attempt.outcome === "suspended" && " again"}
      </text>
      <text x="16" y="32">
        {shorten(useNames().actor(attempt.worker, attempt.node), 32)}
      </text>
      <rect
        className={fill(attempt.outcome)}
        x={from}
        y={3 + 2 * frame.drop}
        width={Math.max(to - from, 3)}
        height="16"
        rx="3"
      />
      <text
        className={tone}
        x={late ? to : from}
        y={32 + 2 * frame.drop}
        textAnchor={late ? "end" : "start"}
      >
        {shorten(text, room)}
      </text>
    </>
  );
}

/** The steps of the runs above this line are discarded. */
function FreshLine({ why, frame: { width } }: { why: string; frame: Frame }) {
  return (
    <>
      <path className="fresh" d={`M16 4H${width - 16}`} />
      <text className="plain" x="16" y="22">
        {shorten(`Started afresh, because ${why}`, Math.floor((width - 32) / CHARACTER))}
      </text>
    </>
  );
}

function stepFill(step: Step): string {
  if (step.error) return "fill-bad";
  if (step.kind !== "step") return "fill-hollow";
  return isOfModel(step) ? "fill-model" : "fill-mark";
}

/** The last try of a step, or the whole of a wait. Its text is on the side that has more room. */
function StepBar({ call: { step, ms, text }, from, to, frame }: Placed & { call: Call }) {
  const { width, left, drop } = frame;
  const end = Math.max(to, from + 3);
  const late = from - left > width - end;
  const room = Math.floor(((late ? from - left : width - end) - 12) / CHARACTER);
  const label = dotted(ms > 0 && duration(ms), text);
  return (
    <>
      <title>{dotted(step.name, clock(step.recorded_at, true), label)}</title>
      <text className="plain" x="28" y="12">
        {shorten(shortId(labelOf(step)), 28)}
      </text>
      <rect className={stepFill(step)} x={from} y={4 + drop} width={end - from} height="8" rx="2" />
      <text x={late ? from - 8 : end + 8} y={12 + drop} textAnchor={late ? "end" : "start"}>
        {room > 3 && shorten(label, room)}
      </text>
    </>
  );
}

function stepText(step: Step, messages: Messages): string {
  if (step.error) return step.error;
  const summary = summaryOf(step, messages);
  return step.kind === "step" ? summary : dotted(ENDINGS[step.kind] ?? step.kind, summary);
}

/** The runs and the steps in the order of time. `start` and `ms` count from the offer. */
function rowsOf(task: Api.Task, steps: Step[], messages: Messages, present: number): Row[] {
  const offered = Date.parse(task.offered_at ?? "");
  const since = (time: string | null) => Math.max(Date.parse(time ?? "") - offered || 0, 0);
  const runs = task.attempts.map((attempt, index): [Run, ...Fresh[]] => {
    const start = since(attempt.awarded_at);
    const elapsed = attempt.outcome === "running" ? present - offered - start || 0 : 0;
    const resumed = task.attempts[index - 1]?.outcome === "suspended";
    const name = resumed ? RESUMED : `Attempt ${attemptsIn(task.attempts.slice(0, index + 1))}`;
    const ms = Math.max(attempt.took_ms, elapsed);
    const run = { key: `run ${index}`, name, attempt, start, ms };
    if (!attempt.afresh) return [run];
    return [run, { key: `fresh ${index}`, start, ms: 0, why: freshReason(task.attempts, index) }];
  });
  const calls = steps.map((step, index): Row => {
    const end = since(step.recorded_at);
    const ms = Math.min(step.took_ms, end);
    return { key: `step ${index}`, step, text: stepText(step, messages), start: end - ms, ms };
  });
  // The clocks of nodes differ. Runs keep their order, and so do steps.
  const rows: Row[] = [];
  for (const [run, ...fresh] of runs.slice(-SHOWN)) {
    const later = calls.findIndex(({ start, ms }) => start + ms > run.start);
    rows.push(...calls.splice(0, later < 0 ? calls.length : later), ...fresh, run);
  }
  return [...rows, ...calls];
}

function spoken(row: Row): string {
  if ("why" in row) return `Started afresh, because ${row.why}.`;
  if ("step" in row) return `Step ${labelOf(row.step)}: ${row.text}.`;
  return `${row.name}: ${words(row.attempt.outcome)}, ${duration(row.ms)}. ${row.attempt.reason}`;
}

function heightOf(row: Row, drop: number): number {
  if ("why" in row) return FRESH_ROW;
  return "step" in row ? STEP_ROW + drop : ROW + 2 * drop;
}

function Timeline({ rows }: { rows: Row[] }) {
  const ticks = axis(Math.max(...rows.map(({ start, ms }) => start + ms)));
  const frame = useFrame();
  const { width, left, drop } = frame;
  const x = (ms: number) => left + ((width - MARGIN - left) * ms) / (ticks.at(-1) ?? 1);
  const top = (index: number) =>
    rows.slice(0, index).reduce((y, row) => y + heightOf(row, drop), TOP);
  const height = top(rows.length) + 4;
  return (
    <Scroll label="Attempts">
      <svg
        className="chart timeline fitted"
        viewBox={`0 0 ${width} ${height}`}
        role="img"
        aria-label={rows.map(spoken).join(" ")}
      >
        {ticks.map((ms) => (
          <g key={ms}>
            <path className="grid" d={`M${x(ms)} 26V${height - 8}`} />
            <text x={x(ms)} y="18" textAnchor="middle">
              {ms === 0 ? "offer" : duration(ms)}
            </text>
          </g>
        ))}
        {rows.map((row, index) => (
          <g key={row.key} transform={`translate(0 ${top(index)})`}>
            {"why" in row && <FreshLine frame={frame} why={row.why} />}
            {"step" in row && (
              <StepBar frame={frame} call={row} from={x(row.start)} to={x(row.start + row.ms)} />
            )}
            {"attempt" in row && (
              <Bar frame={frame} run={row} from={x(row.start)} to={x(row.start + row.ms)} />
            )}
          </g>
        ))}
      </svg>
    </Scroll>
  );
}

export function Attempts({ task, messages }: { task: Api.Task; messages: Messages }) {
  const [all, setAll] = useState(false);
  const listed = task.steps.filter((step) => !isInternal(step)).slice(SHOWN - ROWS_MAX);
  const steps = all ? listed : listed.slice(-STEPS_SHOWN);
  const toggle = listed.length > STEPS_SHOWN && (
    <button className="button quiet" type="button" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show ${plural(listed.length - STEPS_SHOWN, "earlier step")}`}
    </button>
  );
  const hint = [
    plural(task.executions, "execution"),
    task.step_count > 0 && plural(task.step_count, "step"),
    task.stale_refused > 0 && `${plural(task.stale_refused, "late result")} refused`,
  ];
  const internal = task.steps.filter(isInternal).length;
  const drawn = [
    task.attempts.length > SHOWN && `${SHOWN} runs`,
    steps.length > 0 && task.step_count > steps.length + internal && plural(steps.length, "step"),
  ].filter(Boolean);
  return (
    <Card
      title={task.step_count > 0 ? "Attempts and steps" : "Attempts"}
      hint={hint.filter(Boolean).join("; ")}
      actions={toggle}
      note={drawn.length > 0 && `Only the last ${drawn.join(" and ")} are drawn.`}
    >
      <Timeline rows={rowsOf(task, steps, messages, useStore(now))} />
    </Card>
  );
}
