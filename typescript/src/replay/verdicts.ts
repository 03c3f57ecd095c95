// The verdicts of `starling-mesh replay`, and its report as text and as JSON.

import { shellWord } from "../steps/failures.js";

export const HARMLESS = ["same", "adds"] as const;
/** The command exits with 1 for these. */
export const FINDINGS = ["keeps", "drops", "replaces", "stops", "fails", "unknown"] as const;

const OPTIONS_MAX = 64; // of an acceptance; beyond that, the numbers in names become stars
const LINES_MAX = 5; // of one verdict, because each task may have its own detail
const EXAMPLES = 3;

/** Options of `starling task accept`, each with its value. */
export type Choice = [option: string, value: string][];

/** How the new code would continue one task. */
export interface Verdict {
  verdict: (typeof HARMLESS | typeof FINDINGS)[number];
  detail: string;
  /** The ways to continue it, the likelier first. */
  choices: Choice[];
}

export interface Checked extends Verdict {
  id: string;
  key: string;
  skill: string;
  dead?: true;
}

/** The new code of a skill. */
export interface Code {
  build: string;
  revision?: string;
}

export function isFinding({ verdict }: Pick<Verdict, "verdict">): boolean {
  return verdict !== "same" && verdict !== "adds";
}

export class Report {
  readonly tasks: Checked[] = [];
  /** The tasks of these skills that belong to other agents. */
  others = 0;
  /** The tasks of each skill, after --accept. */
  accepted: Record<string, number> | null = null;

  constructor(readonly agent: string, readonly skills: Map<string, Code>) {}

  get isSafe(): boolean {
    return !this.tasks.some(isFinding);
  }

  /** The first choices of all tasks of a skill, then the second ones, and so on. */
  choices(skill: string): Choice[] {
    const found = this.tasks.filter((x) => x.skill === skill && x.choices.length);
    const count = found.reduce((most, each) => Math.max(most, each.choices.length), 1);
    return distinct(Array.from({ length: count }, (_, index) => {
      const options = distinct(found.flatMap((x) => x.choices[index] ?? x.choices.at(-1) ?? []));
      if (options.length <= OPTIONS_MAX) return options;
      return distinct<Choice[0]>(options.map(([x, name]) => [x, starred(name)]));
    }));
  }

  document(): object {
    const skills = this.#bySkill().map(([skill, tasks]) => ({
      skill,
      checked: tasks.length,
      counts: Object.fromEntries([...HARMLESS, ...FINDINGS].map((name) =>
        [name, tasks.filter((each) => each.verdict === name).length])),
      tasks: tasks.filter((each) => each.verdict !== "same")
        .map(({ id, key, verdict, detail, dead }) => ({ id, key, verdict, detail, dead })),
      commands: this.#commands(skill).map(([, command]) => command),
    }));
    const { isSafe: safe, accepted, tasks, others } = this;
    return { safe, accepted, checked: tasks.length, of_other_agents: others, skills };
  }

  *lines(): Generator<string> {
    for (const [skill, tasks] of this.#bySkill()) {
      const dead = tasks.filter((each) => each.dead).length;
      const also = dead ? `, and ${counted(dead, "dead letter")} as if requeued` : "";
      yield `${skill}: ${counted(tasks.length - dead, "unfinished task")}${also}`;
      const width = String(tasks.length).length + 2;
      for (const verdict of [...HARMLESS, ...FINDINGS]) {
        for (const [count, text] of groupsOf(tasks.filter((each) => each.verdict === verdict))) {
          yield `${String(count).padStart(width)}  ${verdict.padEnd(8)}  ${text}`.trimEnd();
        }
      }
      if (!tasks.length || this.isSafe) continue;
      for (const [choice, command] of this.#commands(skill)) {
        yield `  ${conditionOf(choice)}:\n    ${command}`;
      }
    }
    if (this.others) {
      yield `left out ${counted(this.others, "task")} of agents other than "${this.agent}"`;
    }
    const total = Object.values(this.accepted ?? {}).reduce((sum, each) => sum + each, 0);
    if (this.accepted) yield `accepted ${counted(total, "task")} for this build`;
    else if (!this.isSafe) yield "nothing is accepted";
  }

  #bySkill(): [string, Checked[]][] {
    const tasks = this.tasks.toSorted((one, other) => (one.key < other.key ? -1 : 1));
    return [...new Set([...this.skills.keys(), ...tasks.map((each) => each.skill)])].sort()
      .map((skill) => [skill, tasks.filter((each) => each.skill === skill)]);
  }

  #commands(skill: string): [Choice, string][] {
    const { build, revision } = this.skills.get(skill) ?? {};
    if (!build) return [];
    const words = ["--skill", skill, "--to", build, "--agent", this.agent];
    if (revision) words.push("--revision", revision);
    const quoted = (word: string): string => (/^[\w=-]+$/.test(word) ? word : shellWord(word));
    return this.choices(skill).map((choice) =>
      [choice, `starling task accept ${[...words, ...choice.flat()].map(quoted).join(" ")}`]);
  }
}

function distinct<T>(items: T[]): T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}

function starred(name: string): string {
  return name.replace(/[0-9a-f]*\d[0-9a-f]*/g, "*");
}

function conditionOf(choice: Choice): string {
  const has = (...options: string[]): boolean => choice.some(([x]) => options.includes(x));
  if (has("--rename", "--reuse")) return "if the recorded outcomes still stand for the new calls";
  if (has("--drop")) return "if no new call repeats the effect of a dropped one";
  return "if the new code may continue these tasks";
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

function* groupsOf(tasks: Checked[]): Generator<[count: number, text: string]> {
  const byDetail = new Map<string, Checked[]>(tasks.map((each) => [each.detail, []]));
  for (const each of tasks) byDetail.get(each.detail)?.push(each);
  const groups = [...byDetail].sort(([, one], [, other]) => other.length - one.length);
  for (const [detail, group] of groups.slice(0, LINES_MAX)) {
    const names = group.slice(0, EXAMPLES).map((each) => each.key || each.id);
    if (group.length > EXAMPLES) names.push("...");
    yield [group.length, group.some(isFinding) ? `${detail} (${names.join(", ")})` : detail];
  }
  const rest = groups.slice(LINES_MAX).flatMap(([, group]) => group).length;
  if (rest) yield [rest, "with other details, which --json lists"];
}
