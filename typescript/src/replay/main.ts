#!/usr/bin/env node
// The command `starling-mesh replay`: its options, the tasks that it checks, and its exit code.

import { realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import {
  Failed, Invalid, isPassing, NoQuorum, NotFound, StarlingError, TaskNotFound, Unknown,
} from "../errors.js";
import type { Task } from "../generated/routes.js";
import { connect, type Mesh } from "../mesh.js";
import { milliseconds } from "../options.js";
import { pause, Turns } from "../timing.js";
import type { Greeting } from "./channel.js";
import { Program } from "./program.js";
import { type Code, Report } from "./verdicts.js";

const [SAFE, UNSAFE, UNCHECKED] = [0, 1, 2];
const UNFINISHED = "waiting,open,awarded,running,dead"; // a requeue resumes a dead letter
const TASKS_AT_ONCE = 32;
const TRIES = 6; // of one read

const USAGE = `usage: starling-mesh replay [OPTION...] -- COMMAND...

Runs new code over the record of each unfinished task, without running a step. COMMAND starts a
worker with that code, as in: starling-mesh replay --accept -- node --import tsx desk.ts

  --accept         pass the tasks to this build, if all are safe
  --agent NAME     the agent to check, if the program has several
  --skill NAME     check only this skill; repeatable
  --node NODE      the node or connection string to use, instead of the agent's own
  --timeout TIME   how long a handler may make no progress (default 10s)
  --json           print the report as JSON

The exit code is 0 if every task has the verdict same or adds, 1 if one has another, and 2 if the
tasks could not be checked or accepted.`;

const OPTIONS = {
  accept: { type: "boolean" }, agent: { type: "string" }, skill: { type: "string", multiple: true },
  node: { type: "string" }, timeout: { type: "string" }, json: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const;

async function main(): Promise<number> {
  const { values: given, positionals: [verb, ...command] } =
    parseArgs({ options: OPTIONS, allowPositionals: true });
  if (given.help || verb !== "replay" || !command.length) {
    await print(given.help ? process.stdout : process.stderr, USAGE);
    return given.help ? SAFE : UNCHECKED;
  }
  const preload = join(dirname(realpathSync(process.argv[1] ?? "")), "preload.js");
  const timeout = milliseconds("--timeout", given.timeout ?? "10s");
  const program = new Program(command, preload, { agent: given.agent, timeout });
  process.on("exit", () => program.kill());
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(UNCHECKED));
  const greeting = await program.greeting();
  const report = new Report(greeting.agent, skillsOf(greeting, given));
  Object.assign(process.env, greeting.environment);
  const where = given.node === undefined ? greeting.where : { node: given.node };
  const mesh = await connect("", { ...where, timeout: "30s" });
  await check(mesh, program, report, given.skill);
  if (given.accept && report.isSafe) await accept(mesh, report);
  const lines = given.json ? [JSON.stringify(report.document())] : [...report.lines()];
  await print(process.stdout, lines.join("\n"));
  return report.isSafe ? SAFE : UNSAFE;
}

function skillsOf(
  { agent, agents, skills }: Greeting, given: { agent?: string; skill?: string[] },
): Map<string, Code> {
  if (given.agent === undefined && agents.length > 1) {
    const hint = "run this command for each of them, with --agent NAME";
    throw new Invalid(`the program has several agents: ${agents.join(", ")}`, { hint });
  }
  const names = skills.map(([name]) => name);
  const unknown = given.skill?.find((name) => !names.includes(name));
  if (unknown !== undefined || !names.length) {
    const hint = `declare it before the agent starts; it has the skills: ${names.join(", ")}`;
    throw new NotFound(`the agent ${agent} has no skill ${unknown ?? ""}`.trim(), { hint });
  }
  return new Map(skills.filter(([name]) => given.skill?.includes(name) ?? true));
}

async function check(mesh: Mesh, program: Program, report: Report, skills?: string[]) {
  const turns = new Turns(TASKS_AT_ONCE);
  const checkOne = async ({ id, key, skill, state, owner }: Task): Promise<void> => {
    const task = { id, key, skill, dead: state === "dead" || undefined } as const;
    if (!report.skills.has(skill)) {
      if (owner?.agent !== report.agent || task.dead) return;
      const detail = `the agent "${report.agent}" began it, but does not have this skill now`;
      report.tasks.push({ ...task, verdict: "unknown", detail, choices: [] });
    } else if (owner?.agent && owner.agent !== report.agent) {
      report.others++;
    } else {
      const read = () => mesh.call("GET /v1/tasks/{task}/replay", { path: { task: id } });
      const assignment = await patiently(read).catch((error: unknown) => {
        if (!(error instanceof TaskNotFound)) throw error; // else it has ended since the listing
      });
      const found = assignment && (await program.verdictOn({ ...assignment, id, key, skill }));
      // A dead letter has already failed, so it matters only if it would leave its record.
      const isMoot = task.dead && (found?.verdict === "fails" || found?.verdict === "unknown");
      if (found && !isMoot) report.tasks.push({ ...found, ...task });
    }
  };
  const tasks = await unfinished(mesh, skills ?? [undefined]);
  await Promise.all(tasks.map((task) => turns.run(() => checkOne(task))));
}

/** It throws if the listing may lack a task, because the deploy would then look safe. */
async function unfinished(mesh: Mesh, skills: (string | undefined)[]): Promise<Task[]> {
  const found = new Map<string, Task>();
  for (const skill of skills) {
    for (let after: string | undefined = ""; after !== undefined;) {
      const query: object = { state: UNFINISHED, skill, max: 256, after };
      const page = await patiently(() => mesh.call("GET /v1/tasks", { query }));
      for (const x of page.items) if (x.key || x.state !== "dead") found.set(x.id, x);
      after = page.more ? (page.last ?? undefined) : undefined;
    }
  }
  return [...found.values()];
}

async function patiently<T extends object>(read: () => Promise<T>): Promise<T> {
  for (let count = 1; ; await pause(100 * 2 ** count++)) {
    try {
      const document = await read();
      if (!("partial" in document && document.partial)) return document;
    } catch (error) {
      if (count === TRIES || !isPassing(error, NoQuorum, Unknown)) throw error;
    }
    if (count < TRIES) continue;
    const hint = "check starling members, and repeat the command";
    throw new Failed("the list of tasks may be incomplete, as a node did not respond", { hint });
  }
}

/** A skill without tasks is accepted too, because an old worker may still begin one. */
async function accept(mesh: Mesh, report: Report): Promise<void> {
  report.accepted = {};
  for (const [skill, { build: to, revision }] of report.skills) {
    const add = report.choices(skill)[0]?.map(([, name]) => name);
    const done = await mesh.acceptTasks({ skill, add, to, revision, agent: report.agent });
    report.accepted[skill] = done.tasks;
  }
}

/** An exit would cut off what a pipe has not taken yet. */
function print(stream: NodeJS.WriteStream, text: string): Promise<unknown> {
  return new Promise((resolve) => stream.write(`${text}\n`, resolve));
}

void main().catch(async (error: Error) => {
  const hint = (error instanceof StarlingError && error.hint) || "starling-mesh --help";
  await print(process.stderr, `error: ${error.message}\n  try: ${hint}`);
  const document = JSON.stringify({ safe: false, error: error.message, hint });
  if (process.argv.includes("--json")) await print(process.stdout, document);
  return UNCHECKED;
}).then((status) => process.exit(status));
