import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { z } from "zod";
import {
  type AcceptOptions, type Agent, connect, Decline, type Mesh, type SkillOptions,
} from "../src/index.js";
import { agentAt, suspended } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

const PAY = 'await task.step("pay", () => books.push("paid"));';
const WAIT = 'await task.waitEvent("go", "go", { subject: task.key });';
let nodes: Nodes;
let mesh: Mesh;
let modules = 0;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

/** One task, and the versions of its skill. Each is a module, as its text makes the build. */
class Deploys {
  readonly books: string[] = [];
  readonly id = `order-${modules}`;
  #agent?: Agent & { lines: string[] };

  constructor(readonly context: TestContext) {}

  async deploy(body: string, options: SkillOptions = {}): Promise<void> {
    const file = join(nodes.folder, `${modules++}.mjs`);
    writeFileSync(file, `export default (agent, skill, options, books, z) =>
      agent.skill(skill, options, async (input, task) => { ${body} });`);
    await this.#agent?.stop();
    this.#agent = agentAt(this.context, nodes.address());
    const declare = (await import(pathToFileURL(file).href)).default;
    declare(this.#agent, this.id, { suspendAfter: 0, ...options }, this.books, z);
    await this.#agent.start();
  }

  /** The code runs up to the wait. */
  async begin(body: string, options?: SkillOptions): Promise<void> {
    await this.deploy(body, options);
    await mesh.submit(this.id, null, { id: this.id });
    await eventually(async () => (await mesh.task(this.id)).waits.some((x) => x.name === "go"));
    await suspended(mesh, this.id);
  }

  /** The new code is accepted without differences, and resumes. */
  async replace(old: string, now: string, options?: SkillOptions): Promise<void> {
    await this.begin(old);
    await this.deploy(now, options);
    await this.accept();
    await this.go();
  }

  accept(differences: Pick<AcceptOptions, "add" | "drop" | "rename" | "reuse"> = {}) {
    return mesh.acceptTasks({ skill: this.id, ...differences });
  }

  go(): Promise<unknown> {
    return mesh.publish("go", null, { subject: this.id });
  }

  logged(pattern: RegExp): Promise<string> {
    return eventually(() => this.#agent?.lines.find((line) => pattern.test(line)));
  }

  /** Returns the worker's message, with the reason and the commands. */
  async stopped(): Promise<string> {
    const line = await this.logged(/is stopped/);
    await eventually(async () => (await mesh.task(this.id)).why === "diverged");
    return line;
  }

  async finished(): Promise<string[]> {
    await mesh.result(this.id);
    return this.books;
  }
}

const CHARGE = PAY.replace('"pay"', '"charge"');
const CHECK = 'await task.step("check", () => books.push("checked"));';

test("a task waits for its build, and a starting worker says how to accept", async (t) => {
  const task = new Deploys(t);
  await task.begin(PAY + WAIT);
  await task.deploy(PAY + WAIT + CHECK);
  await task.logged(/1 .*starling task accept/s);
  await task.go();
  await eventually(async () => (await mesh.task(task.id)).why === "diverged");
  assert.equal((await mesh.strandedTasks(task.id)).items[0]?.tasks, 1);
  await assert.rejects(mesh.acceptTasks({} as never), /either a task or a skill/);
  await mesh.acceptTasks({ task: task.id });
  assert.deepEqual(await task.finished(), ["paid", "checked"]);
});

test("a revision needs no acceptance, but an added step needs its declaration", async (t) => {
  const [task, revision] = [new Deploys(t), "1"];
  await task.begin(PAY + WAIT, { revision });
  await task.deploy(CHECK + PAY + WAIT, { revision });
  await task.go();
  assert.match(await task.stopped(), /--add check/);
  await task.deploy(CHECK + PAY + WAIT, { revision, changed: { check: "add" } });
  assert.deepEqual(await task.finished(), ["paid", "checked"]);
});

const REMEDIES: Record<string, [payments: number, (task: Deploys) => Promise<unknown>]> = {
  "--rename": [1, (task) => task.accept({ rename: { pay: "charge" } })],
  "--reuse": [1, (task) => task.accept({ reuse: ["pay", "charge"] })],
  "--drop and --add": [2, (task) => task.accept({ drop: ["pay"], add: ["charge"] })],
  "a rollback": [1, (task) => task.deploy(PAY + WAIT)],
  changed: [1, async (task) => {
    await task.deploy(CHARGE + WAIT, { changed: { pay: "reuse", charge: "reuse" } });
    await task.accept();
  }],
};

for (const [remedy, [payments, apply]] of Object.entries(REMEDIES)) {
  test(`a renamed step stops its task, which goes on after ${remedy}`, async (t) => {
    const task = new Deploys(t);
    await task.replace(PAY + WAIT, CHARGE + WAIT);
    assert.match(await task.stopped(), /charge.*pay.*starling task accept/s);
    assert.deepEqual(task.books, ["paid"]);
    await apply(task);
    assert.equal((await task.finished()).length, payments);
  });
}

test("a task that its only agent declines for good is dead-lettered", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("refuse", {}, () => {
    throw new Decline("too long", { final: true });
  });
  await agent.start();
  await assert.rejects(mesh.offer("refuse", null), /too long/);
});

test("two calls that would get one record stop their task", async (t) => {
  const task = new Deploys(t);
  await task.replace(PAY + WAIT, CHECK + PAY + WAIT, { changed: { pay: "reuse", check: "reuse" } });
  assert.match(await task.stopped(), /--rename pay=pay --add check/);
  await task.accept({ rename: { pay: "pay" }, add: ["check"] });
  assert.deepEqual(await task.finished(), ["paid", "checked"]);
});

test("a handler that returns before a recorded step stops its task", async (t) => {
  const task = new Deploys(t);
  await task.replace(PAY + WAIT, WAIT);
  assert.match(await task.stopped(), /--drop pay/);
  await task.accept({ drop: ["pay"] });
  await task.finished();
});

test("a new call waits for a slow branch that reaches the record", async (t) => {
  const task = new Deploys(t);
  const slow = `await new Promise((done) => setTimeout(done, 600)); ${PAY}`;
  await task.replace(PAY + WAIT,
    `await Promise.all([(async () => { ${WAIT}${CHECK} })(), (async () => { ${slow} })()]);`);
  assert.deepEqual(await task.finished(), ["paid", "checked"]);
});

test("a reused step still wins its race, and keeps its key", async (t) => {
  const task = new Deploys(t);
  const racing = (name: string) => `const late = task.sleep("late", 1000);
    const key = await Promise.race([task.step("${name}", ({ key }) => key), late]);
    await late; ${WAIT} books.push(key === task.stepKey("${name}"));`;
  await task.replace(racing("pay"), racing("charge"), {
    changed: { pay: "reuse", charge: "reuse" },
  });
  assert.deepEqual(await task.finished(), [true]);
});

test("a record is not reused by a step whose key was read before", async (t) => {
  const task = new Deploys(t);
  const now = `task.stepKey("charge"); ${CHARGE}${WAIT}`;
  await task.replace(PAY + WAIT, now, { changed: { pay: "reuse", charge: "reuse" } });
  assert.match(await task.stopped(), /--rename/);
});

const asking = (more: string) => `await task.askHuman("x", ${more}, within: 1000 });`;
const UNFIT: Record<string, [old: string, now: string]> = {
  question: [asking('"Refund 5?", [], { to: "eva"'), asking('"Refund 50?", [], { to: "eva"')],
  details: [asking('"Refund?", [], { details: 5'), asking('"Refund?", [], { details: 50')],
  kind: ['await task.sleep("x", 1);', 'await task.step("x", String);'],
  key: ['await task.lock("x", "a", String);', 'await task.lock("x", "b", String);'],
  type: ['await task.step("x", Number);', 'await task.step("x", String, { returns: z.string() });'],
};

for (const [what, [old, now]] of Object.entries(UNFIT)) {
  test(`a record with another ${what} stops its task, and runs anew after --drop`, async (t) => {
    const task = new Deploys(t);
    await task.replace(old + WAIT, `${now}${WAIT} await task.sleep("nap", 5);`);
    assert.match(await task.stopped(), /--drop x/);
    await task.accept({ drop: ["x"] });
    await task.finished();
    const { steps } = await mesh.task(task.id);
    assert.equal(steps.filter(({ name }) => name.startsWith("x/changed")).length, 1);
  });
}

test("a half-done step stops its task if new code would make another write", async (t) => {
  const task = new Deploys(t);
  const booking = (euros: number, end: string) => `await task.step("book", async () => {
    await agent.mesh.add(task.key, ${euros}); ${end} }, { attempts: 1000, backoff: 50 });`;
  await task.deploy(booking(5, 'throw new Error("down");'));
  await mesh.submit(task.id, null, { id: task.id });
  await suspended(mesh, task.id);
  await task.deploy(booking(7, ""));
  await task.accept();
  await eventually(async () => (await mesh.task(task.id)).diverged?.next.includes("--reuse book"));
  await task.accept({ reuse: ["book"] });
  await task.finished();
  assert.equal(await mesh.get(task.id), 5);
});

test("a payload that fails the old schema is left to a worker with the new one", async (t) => {
  const [old, now] = [agentAt(t, nodes.address(), "old"), agentAt(t, nodes.address(), "new")];
  old.skill("rolled", { input: z.number(), bid: { cost: 1 } }, () => "old");
  now.skill("rolled", { input: z.string(), bid: { cost: 2 } }, () => "new");
  await Promise.all([old.start(), now.start()]);
  assert.equal(await mesh.offer("rolled", "text", { prefer: "cheapest", id: "rolled" }), "new");
  const [declined] = (await mesh.task("rolled")).attempts;
  // Workers of 0.4.0 find the code in the reason.
  assert.match(declined?.tag ?? "", /^\w+\/[0-9a-f]{8}$/);
  assert.ok(declined?.reason.startsWith(`undecodable in build ${declined.tag}: `));
});
