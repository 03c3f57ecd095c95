// A task's attempts on a time axis that begins with the offer.

import { now } from "../../api/live";
import { useStore } from "../../api/store";
import type * as Api from "../../openapi";
import { useNames } from "../../shell/summary";
import { dotted, duration, plural, shorten, words } from "../../text/format";
import { Card } from "../../ui/Card";
import { Scroll } from "../../ui/Table";

const [WIDTH, LEFT, RIGHT, TOP, ROW] = [790, 216, 760, 30, 44];
const SHOWN = 20;
const LOST = ["lease_lost", "crashed", "left"];
const FAILED = [...LOST, "failed", "run_limit"];

// Distances between the ticks of the axis, in milliseconds.
const STEPS = [
  1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 2e4, 6e4, 12e4, 3e5, 6e5, 18e5, 36e5,
];

function axis(spanMs: number): number[] {
  const step = STEPS.find((each) => each * 6 >= spanMs) ?? Math.ceil(spanMs / 6 / 36e5) * 36e5;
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

function Bar({
  attempt,
  number,
  ms,
  from,
  to,
}: {
  attempt: Api.Attempt;
  number: number;
  ms: number;
  from: number;
  to: number;
}) {
  const tone = FAILED.includes(attempt.outcome) ? "bad" : undefined;
  const text = dotted(
    duration(ms),
    !attempt.executed && attempt.outcome !== "running" && "never started",
    shorten(attempt.reason, 44),
  );
  const late = from > (LEFT + RIGHT) / 2;
  return (
    <>
      <text className="name" x="16" y="15">
        Attempt {number}
      </text>
      <text className={tone} x="92" y="15">
        {words(attempt.outcome)}
      </text>
      <text x="16" y="32">
        {shorten(useNames().actor(attempt.worker, attempt.node), 32)}
      </text>
      <rect
        className={fill(attempt.outcome)}
        x={from}
        y="3"
        width={Math.max(to - from, 3)}
        height="16"
        rx="3"
      />
      <text className={tone} x={late ? to : from} y="32" textAnchor={late ? "end" : "start"}>
        {text}
      </text>
    </>
  );
}

export function Attempts({ task }: { task: Api.Task }) {
  const present = useStore(now);
  const offered = Date.parse(task.offered_at ?? "");
  const spans = task.attempts.slice(-SHOWN).map((attempt, index, shown) => {
    const start = Math.max(Date.parse(attempt.awarded_at ?? "") - offered || 0, 0);
    const elapsed = attempt.outcome === "running" ? present - offered - start || 0 : 0;
    return {
      attempt,
      start,
      ms: Math.max(attempt.took_ms, elapsed),
      number: task.attempts.length - shown.length + index + 1,
    };
  });
  const ticks = axis(Math.max(...spans.map(({ start, ms }) => start + ms)));
  const x = (ms: number) => LEFT + ((RIGHT - LEFT) * ms) / (ticks.at(-1) ?? 1);
  const height = TOP + spans.length * ROW + 4;
  const label = spans
    .map(
      ({ attempt, number, ms }) =>
        `Attempt ${number}: ${words(attempt.outcome)}, ${duration(ms)}. ${attempt.reason}`,
    )
    .join(" ");
  const late =
    task.stale_refused > 0 ? `; ${plural(task.stale_refused, "late result")} refused` : "";
  return (
    <Card
      title="Attempts"
      hint={`${plural(task.executions, "execution")}${late}`}
      note={task.attempts.length > SHOWN && `Only the last ${SHOWN} attempts are drawn.`}
    >
      <Scroll label="Attempts">
        <svg
          className="chart timeline"
          viewBox={`0 0 ${WIDTH} ${height}`}
          role="img"
          aria-label={label}
        >
          {ticks.map((ms) => (
            <g key={ms}>
              <path className="grid" d={`M${x(ms)} 26V${height - 8}`} />
              <text x={x(ms)} y="18" textAnchor="middle">
                {ms === 0 ? "offer" : duration(ms)}
              </text>
            </g>
          ))}
          {spans.map(({ attempt, start, ms, number }, row) => (
            <g key={number} transform={`translate(0 ${TOP + row * ROW})`}>
              <Bar attempt={attempt} number={number} ms={ms} from={x(start)} to={x(start + ms)} />
            </g>
          ))}
        </svg>
      </Scroll>
    </Card>
  );
}
