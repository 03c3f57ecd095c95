// The steps as rows, with arrows from causes to effects.

import { Fragment, useEffect, useRef } from "react";
import { Store, useStore } from "../../api/store";
import { useAddress } from "../../shell/address";
import { clock, duration } from "../../text/format";
import { variables } from "../../ui/Meter";
import { Scroll } from "../../ui/Table";
import { Tag } from "../../ui/Tag";
import { arrow, directCauses, LANE_WIDTH, layOut, type Placed } from "./layout";
import { Headline, type Step, subline } from "./steps";

// The width matches styles/narrow.css.
const narrowWindow = matchMedia("(max-width: 800px)");
const narrow = new Store(narrowWindow.matches);
narrowWindow.addEventListener("change", () => narrow.set(narrowWindow.matches));

function Arrows({ lanes, rows, height }: ReturnType<typeof layOut>) {
  const byId = new Map(rows.map((row) => [row.step.id, row]));
  const arrows = rows.flatMap((to) =>
    directCauses(to.step, byId).flatMap((id) => {
      const from = byId.get(id);
      return from
        ? [
            {
              key: id + to.step.id,
              main: from.step.main && to.step.main,
              path: arrow(from, to, rows),
            },
          ]
        : [];
    }),
  );
  arrows.sort((a, b) => Number(a.main) - Number(b.main));
  return (
    <svg width={lanes.length * LANE_WIDTH} height={height} aria-hidden="true">
      <path
        className="lane"
        d={lanes.map((_, lane) => `M${(lane + 0.5) * LANE_WIDTH} 0V${height}`).join("")}
      />
      {arrows.map(({ key, main, path }) => (
        <path key={key} className={main ? "cause main" : "cause"} d={path} />
      ))}
      {rows.map(({ step, x, y }) => {
        const [look, radius] = step.behind ? ["flag", 8] : step.main ? ["main", 6] : ["", 4];
        return <circle key={step.id} className={`dot ${look}`} cx={x} cy={y} r={radius} />;
      })}
    </svg>
  );
}

function StepRow({ row: { step, offsetMs }, current }: { row: Placed; current: boolean }) {
  // The clocks of nodes differ, so an effect can seem to precede its cause.
  const offset = offsetMs !== null && `${offsetMs < 0 ? "−" : "+"} ${duration(Math.abs(offsetMs))}`;
  const address = useAddress();
  const item = useRef<HTMLLIElement>(null);
  const named = address.get("step") === step.id;
  useEffect(() => {
    if (named) item.current?.scrollIntoView({ block: "nearest" });
  }, [named]);
  return (
    <li className="step" ref={item} aria-current={current || undefined}>
      <time title={clock(step.at, true)}>{offset || clock(step.at).slice(-8)}</time>
      <div className="cut" title={`${step.what}\n${subline(step)}`}>
        <a href={address.with({ step: step.id })}>
          <Headline step={step} />
        </a>
        <p className="sub cut">{subline(step)}</p>
      </div>
      <span className="line">
        {step.behind && <Tag tone="warn">behind</Tag>}
        {step.kind === "conflict" && <Tag tone="warn">conflict</Tag>}
        {step.kind === "failure" && <Tag tone="bad">failed</Tag>}
      </span>
    </li>
  );
}

export function Story({ steps, selected }: { steps: Step[]; selected?: string }) {
  const layout = layOut(steps, useStore(narrow));
  return (
    <Scroll label="Story">
      <div className="story" style={variables({ "--lanes": layout.lanes.length })}>
        <div className="lanes">
          <span>Time</span>
          <p>
            {layout.lanes.map((lane) => (
              <span key={lane} className="cut" title={lane}>
                {lane}
              </span>
            ))}
          </p>
        </div>
        <ol aria-label="Steps">
          {layout.rows.map((row) => (
            <Fragment key={row.step.id}>
              {row.gapMs !== null && <li className="gap">{duration(row.gapMs)} later</li>}
              <StepRow row={row} current={row.step.id === selected} />
            </Fragment>
          ))}
        </ol>
        <Arrows {...layout} />
      </div>
    </Scroll>
  );
}
