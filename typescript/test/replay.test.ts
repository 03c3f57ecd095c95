// These tests use the compiled package in dist, because its command loads a CommonJS module.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { connect, type Mesh } from "../src/index.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

const COMMAND = fileURLToPath(new URL("../../dist/cjs/replay/main.js", import.meta.url));
const PAY = 'await task.step("pay", () => add("charged", 5));';
const CHARGE = PAY.replace("pay", "charge");
const AUDIT = 'await task.step("audit", () => add("audited", 1));';
const WAIT = 'await task.waitEvent("delivery", "delivered", { subject: task.key });';

let nodes: Nodes;
let mesh: Mesh;
let env: NodeJS.ProcessEnv;

before(async () => {
  nodes = await startNodes();
  env = { ...nodes.environment, STARLING_NODE: nodes.address() };
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

/** Each skill is the body of a handler, after its options and "|" if it has any. */
function deploy(agent: string, skills: Record<string, string>): string {
  const declarations = Object.entries(skills).map(([name, text]) => {
    const [body, options = ""] = text.split("|").reverse();
    return `agent.skill("${name}", { ${options} }, async (input, task) => { ${body} });`;
  });
  const file = join(nodes.folder, `${agent}.mjs`);
  writeFileSync(file, `import { writeFileSync } from "node:fs";
    import { z } from "${import.meta.resolve("zod")}";
    import { Agent, Decline } from "${new URL("../../dist/index.js", import.meta.url).href}";
    import { ToolLoopAgent } from "${import.meta.resolve("ai")}";
    import { MockLanguageModelV3 } from "${import.meta.resolve("ai/test")}";
    import { durable } from "${new URL("../../dist/ai/index.js", import.meta.url).href}";
    const agent = new Agent("${agent}");
    const modelOf = (modelId) => new MockLanguageModelV3({ modelId, doGenerate: ({ prompt }) => ({
      content: prompt.at(-1).role === "tool" ? [] :
        [{ type: "tool-call", toolCallId: "1", toolName: "pay", input: '{"n": 12}' }],
      finishReason: { unified: "tool-calls" }, usage: { inputTokens: {}, outputTokens: {} },
    }) });
    const add = (key, n) => agent.mesh.publish("${agent}." + key, n).then(() => n);
    ${declarations.join("\n")}
    await agent.run();`);
  return file;
}

function startWorker(t: TestContext, file: string) {
  const worker = spawn(process.execPath, [file], { env, stdio: "ignore" });
  t.after(() => worker.kill("SIGKILL"));
  return worker;
}

/** Leaves one task of each skill waiting, under the skill's name. */
async function begin(t: TestContext, agent: string, skills: Record<string, string>) {
  const worker = startWorker(t, deploy(agent, skills));
  const ids = Object.keys(skills);
  for (const id of ids) await mesh.submit(id, { order: 1, note: "x" }, { id });
  for (const id of ids) await eventually(async () => (await mesh.task(id)).waits[0]);
  worker.kill("SIGTERM");
  await once(worker, "exit");
}

function replay(file: string, ...options: string[]) {
  const words = [COMMAND, "replay", ...options, "--", process.execPath, file];
  return new Promise<{ status: number | null; out: string; log: string }>((resolve) => {
    const child = execFile(process.execPath, words, { env }, (_error, out, log) =>
      resolve({ status: child.exitCode, out, log }));
  });
}

async function countOf(type: string): Promise<number> {
  const { items } = await mesh.call("GET /v1/events/list", { query: { type, from: "start" } });
  return items.length;
}

test("replay accepts an added step without running it, and the task pays once", async (t) => {
  await begin(t, "shop", { order: PAY + WAIT });
  const file = deploy("shop", { order: `${AUDIT} ${PAY} ${WAIT} return "delivered";` });
  assert.match((await replay(file)).out, /1 {2}adds {6}"audit"\n$/);
  const { status, out } = await replay(file, "--accept");
  assert.deepEqual([status, await countOf("shop.audited")], [0, 0]);
  assert.match(out, /accepted 1 task for this build/);
  startWorker(t, file);
  await mesh.publish("delivered", null, { subject: "order" });
  assert.equal(await mesh.result("order"), "delivered");
  assert.deepEqual([await countOf("shop.audited"), await countOf("shop.charged")], [1, 1]);
});

test("an accepted step that leads past the record stops its task before any effect", async (t) => {
  await begin(t, "gate", { guarded: PAY + WAIT });
  const guard = 'if (await task.step("fraud", () => true) === true) return task.step("refuse", ' +
    '() => add("refused", 1));';
  const file = deploy("gate", { guarded: guard + PAY + WAIT });
  assert.match((await replay(file, "--accept")).out, /adds {6}"fraud"[^]*accepted 1 task/);
  startWorker(t, file);
  await mesh.publish("delivered", null, { subject: "guarded" });
  const { call, recorded } = await eventually(async () => (await mesh.task("guarded")).diverged);
  assert.deepEqual([call, recorded[0]], ["refuse", "pay"]);
  assert.deepEqual([await countOf("gate.refused"), await countOf("gate.charged")], [0, 1]);
});

test("replay accepts no rename, and prints the command that continues the task", async (t) => {
  await begin(t, "bank", { transfer: PAY + WAIT });
  const file = deploy("bank", { transfer: CHARGE + WAIT });
  const { status, out } = await replay(file, "--accept");
  assert.equal(status, 1);
  assert.match(out, /replaces {2}"pay" with "charge" \(transfer\)[^]*nothing is accepted/);
  const [, command = ""] = /starling (task accept .* --rename pay=charge)\n/.exec(out) ?? [];
  await nodes.cli(0, ...command.split(" "));
  assert.match((await replay(file)).out, /1 {2}same\n$/);
  startWorker(t, file);
  await mesh.publish("delivered", null, { subject: "transfer" });
  await mesh.result("transfer");
  assert.equal(await countOf("bank.charged"), 1);
});

test("each kind of change gets its verdict, and no effect happens", async (t) => {
  const touched = join(nodes.folder, "touched");
  const ask = (question: string) => `await task.askHuman("review", "${question}");`;
  const locked = (body: string) => `await task.lock("dock", task.key, async () => { ${body} });`;
  const branch = (body: string) => `(async () => { ${body} })()`;
  const check = 'const { ok } = await task.step("check", () => ({ ok: true }));';
  const changes: Record<string, [verdict: string, code: string, old?: string]> = {
    same: ["same", PAY + WAIT],
    appended: ["same", PAY + WAIT + AUDIT],
    parallel: ["same", `await Promise.all([${branch(AUDIT)}, ${branch(PAY + WAIT)}]);`],
    declared: ["same", `changed: { pay: "reuse", charge: "reuse" }|${CHARGE} ${WAIT}`],
    checked: ["adds", `${check} if (!ok) return; ${PAY} ${WAIT}`],
    sleepy: ["adds", `await task.sleep("nap", "1d"); ${PAY} ${WAIT}`],
    delegated: ["replaces", `await task.offer("pay", 5); ${WAIT}`],
    edited: ["keeps", PAY.replace("5", "500") + WAIT],
    retyped: ["keeps", PAY + WAIT.replace('"delivered"', '"shipped"')],
    dropped: ["drops", WAIT],
    returned: ["drops", PAY],
    narrowed: ["drops", `input: z.object({ order: z.number() })|${PAY} ${WAIT}`],
    reworded: ["stops", PAY + ask("Pay 9?"), PAY + ask("Pay 5?")],
    mistyped: ["stops", PAY.replace(/\);$/, ", { returns: z.string() });") + WAIT],
    relocked: ["stops", locked(PAY + AUDIT) + WAIT, locked(PAY) + WAIT],
    declined: ["stops", "throw new Decline();"],
    thrown: ["fails", `(${PAY.slice(0, -1)}).cents.toFixed(); ${WAIT}`],
    unfit: ["fails", `input: z.string()|${PAY} ${WAIT}`],
    writing: ["unknown", `await add("outside", 1).catch(String); ${PAY} ${WAIT}`],
    filing: ["unknown", `try { writeFileSync("${touched}", ""); } catch {} ${PAY} ${WAIT}`],
    hanging: ["unknown", `await new Promise(() => {}); ${PAY} ${WAIT}`],
  };
  const code = (pick: (change: (typeof changes)[string]) => string) =>
    Object.fromEntries(Object.entries(changes).map(([name, change]) => [name, pick(change)]));
  await begin(t, "mall", { ...code(([, , old]) => old ?? PAY + WAIT), removed: PAY + WAIT });
  const file = deploy("mall", code(([, text]) => text));
  const { status, out, log } = await replay(file, "--json", "--accept", "--timeout", "2s");
  assert.equal(status, 1, log);
  const report = JSON.parse(out) as
    { accepted: null; skills: { skill: string; tasks: { verdict: string }[] }[] };
  const verdicts = report.skills.map(({ skill, tasks }) => [skill, tasks[0]?.verdict ?? "same"]);
  assert.deepEqual(Object.fromEntries(verdicts), { ...code(([x]) => x), removed: "unknown" }, out);
  assert.deepEqual([report.accepted, existsSync(touched)], [null, false]);
  assert.deepEqual([await countOf("mall.outside"), await countOf("mall.audited")], [0, 0]);
});

test("replay accepts no record that may now mean something else", async (t) => {
  const run = (instructions: string) => `await durable(task, new ToolLoopAgent({
    instructions: "${instructions}", model: modelOf("small"), tools: { pay: {
      inputSchema: z.object({ n: z.number() }), execute: ({ n }) => n + 1 } },
    })).generate({ prompt: "order 17" });`;
  const [first, second] = [run("Is it spam?"), run("Is it German?")];
  const helper = "const step = (name, work) => task.step(name, () => work());";
  const loop =
    'for (const [i, to] of ["ann", "bob"].entries()) await task.step("p" + i, () => to);';
  const edits: Record<string, [old: string, from: string, to: string, line: string]> = {
    untouched: [first + loop, "await durable", `${AUDIT} await durable`, 'adds +"audit"'],
    swapped: [first + second, first + second, second + first, 'keeps +"agent.model"'],
    instructed: [first, "spam", "safe", 'keeps +"agent.model"'],
    remodelled: [first, "small", "large", 'keeps +"agent.model"'],
    retooled: [first, "n + 1", "n + 2", 'keeps +"agent.pay"'],
    rescaled: [first, "z.number()", "z.number().transform((x) => x * 9)", 'keeps +"agent.pay"'],
    prompted: [first, "order 17", "order 18", 'replaces .*"agent" gets another prompt'],
    wrapped: [`${helper} await step("q", () => 12);`, "12", "1200", 'keeps +"q"'],
    bound: ['await task.step("q", (() => 12).bind(null));', "12", "9", "keeps .*be compared"],
    reordered: [loop, '"ann", "bob"', '"bob", "ann"', 'keeps +"p0", "p1"'],
    transformed: [
      'await task.step("q", () => 12, { returns: z.number() });', "z.number()",
      "z.number().transform((cents) => cents / 100)", 'keeps +"q"',
    ],
  };
  const code = (pick: (edit: (typeof edits)[string]) => string) =>
    Object.fromEntries(Object.entries(edits).map(([name, edit]) => [name, pick(edit) + WAIT]));
  await begin(t, "desk", code(([old]) => old));
  const file = deploy("desk", code(([old, from, to]) => old.replace(from, to)));
  const { out, log } = await replay(file, "--accept");
  const wrong = Object.entries(edits).filter(([name, [, , , line]]) =>
    !new RegExp(`^${name}: .*\\n +1 +${line}`, "m").test(out));
  assert.deepEqual(wrong.map(([name]) => name), [], out + log);
  assert.match(out, /nothing is accepted/);
});

test("replay exits with 2 if the program ends early, or starts no such agent", async (t) => {
  await begin(t, "kiosk", { sell: PAY + WAIT });
  const file = deploy("kiosk", { sell: "process.exit(0);" });
  const [exiting, unknown] = [await replay(file, "--accept"), await replay(file, "--skill", "x")];
  assert.deepEqual([exiting.status, unknown.status, (await replay("--version")).status], [2, 2, 2]);
  assert.match(exiting.log + unknown.log, /while it replayed tasks such as sell[^]*has no skill x/);
});
