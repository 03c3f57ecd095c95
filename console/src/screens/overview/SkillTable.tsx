// How long the handler of each skill runs, how often it fails, and how long its tasks take.

import { useState } from "react";
import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { compareNames, count, DASH, duration, percent } from "../../text/format";
import { Card } from "../../ui/Card";
import { Meter } from "../../ui/Meter";
import { Steady } from "../../ui/Steady";
import { num, Table } from "../../ui/Table";

type Skill = Api.OverviewSkill;

const SHOWN = 8;
/** The overview has at most so many skills. */
const LISTED_MAX = 100;
/** The name under which a node counts the skills past its limit. */
const OTHERS = "(other)";

const HEAD = [
  "Skill",
  num("Done"),
  num("Failed"),
  num("Failure rate"),
  num("Median run"),
  num("p95 run"),
  num("Longest run"),
  num("Median task"),
  num("p95 task"),
];

function SkillRow({ skill }: { skill: Skill }) {
  const ended = skill.done + skill.failed;
  return (
    <tr>
      <th scope="row">
        <a
          className="brief wide cut"
          href={link("tasks", { q: skill.skill === OTHERS ? "" : skill.skill })}
        >
          {skill.skill}
        </a>
      </th>
      <td className="num">{count(skill.done)}</td>
      <td className={skill.failed > 0 ? "num bad" : "num"}>{count(skill.failed)}</td>
      <td className="num">
        {ended === 0 ? (
          DASH
        ) : (
          <Meter share={skill.failed / ended} warn={skill.failed > 0}>
            {percent(skill.failed / ended)}
          </Meter>
        )}
      </td>
      <td className="num">{duration(skill.duration_p50_ms)}</td>
      <td className="num">{duration(skill.duration_p95_ms)}</td>
      <td className="num">{duration(skill.duration_max_ms)}</td>
      <td className="num">{duration(skill.task_p50_ms)}</td>
      <td className="num">{duration(skill.task_p95_ms)}</td>
    </tr>
  );
}

export function SkillTable({ skills }: { skills: Skill[] }) {
  const [all, setAll] = useState(false);
  if (skills.length === 0) return null;
  const sorted = [...skills].sort(
    (a, b) => b.failed - a.failed || b.done - a.done || compareNames(a.skill, b.skill),
  );
  const toggle = skills.length > SHOWN && (
    <button className="button quiet" type="button" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show ${count(skills.length - SHOWN)} more`}
    </button>
  );
  return (
    <Card
      title="Skills"
      hint="most failures first; a task lasts from its offer to its result"
      actions={toggle}
      note={skills.length >= LISTED_MAX && `At most ${LISTED_MAX} skills are listed.`}
    >
      <Steady
        key={String(all)}
        items={all ? sorted : sorted.slice(0, SHOWN)}
        keyOf={(each) => each.skill}
      >
        {(rows) => (
          <Table label="Skills" head={HEAD}>
            {rows.map((skill) => (
              <SkillRow key={skill.skill} skill={skill} />
            ))}
          </Table>
        )}
      </Steady>
    </Card>
  );
}
