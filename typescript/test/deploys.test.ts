import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { z } from "zod";
import { type Agent, connect, type Mesh, type SkillOptions } from "../src/index.js";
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
  #agent?: Agent;

  constructor(readonly context: TestContext) {}

  async deploy(body: string, options: SkillOptions = {}): Promise<void> {
    const file = join(nodes.folder, `${modules++}.mjs`);
    writeFileSync(file, `export default (agent, skill, options, books) =>
      agent.skill(skill, options, async (input, task) => { ${body} });`);
    await this.#agent?.stop();
    this.#agent = agentAt(this.context, nodes.address());
    const declare = (await import(pathToFileURL(file).href)).default;
    declare(this.#agent, this.id, { suspendAfter: 0, ...options }, this.books);
    await this.#agent.start();
  }

  /** The old code runs up to the wait, and the new code resumes. */
  async replace(old: string, now: string): Promise<void> {
    await this.deploy(old);
    await mesh.submit(this.id, null, { id: this.id });
    await eventually(async () => (await mesh.task(this.id)).waits.some((x) => x.name === "go"));
    await suspended(mesh, this.id);
    await this.deploy(now);
    await mesh.publish("go", null, { subject: this.id });
  }

  stopped(): Promise<string> {
    return eventually(async () => (await mesh.task(this.id)).diverged?.reason);
  }

  async finished(): Promise<string[]> {
    await mesh.result(this.id);
    return this.books;
  }
}

for (const [remedy, books] of [["reuse", 1], ["repeat", 2], ["rollback", 1]] as const) {
  test(`a renamed step stops its task, which goes on after "${remedy}"`, async (t) => {
    const [task, renamed] = [new Deploys(t), PAY.replace('"pay"', '"charge"') + WAIT];
    await task.replace(PAY + WAIT, renamed);
    assert.equal(await task.stopped(), '"charge" would repeat the recorded "pay"');
    assert.deepEqual(task.books, ["paid"]);
    if (remedy === "rollback") await task.deploy(PAY + WAIT);
    else await task.deploy(renamed, { changed: { pay: remedy } });
    assert.equal((await task.finished()).length, books);
  });
}

test("a step with a new name and a new text stops its task too", async (t) => {
  const [task, edited] = [new Deploys(t), 'await task.step("bill", () => books.push("billed"));'];
  await task.replace(PAY + WAIT, edited + WAIT);
  assert.match(await task.stopped(), /"bill" would repeat/);
  await task.deploy(edited + WAIT, { changed: { pay: "reuse" } });
  assert.deepEqual(await task.finished(), ["paid"]);
});

test("a computed name is recognized by the function's text", async (t) => {
  const task = new Deploys(t);
  const named = (word: string) => WAIT.replace("await", `${PAY} await`)
    .replace('"pay"', `\`${word}-\${task.key}\``);
  await task.replace(named("pay"), named("charge"));
  assert.match(await task.stopped(), /"charge-order-\d+" would repeat the recorded "pay-order/);
});

test("an added step stops nothing", async (t) => {
  const task = new Deploys(t);
  await task.replace(PAY + WAIT, `await task.step("check", () => books.push("ok")); ${PAY}${WAIT}`);
  assert.deepEqual(await task.finished(), ["paid", "ok"]);
});

test("an answer is not applied to another question", async (t) => {
  const task = new Deploys(t);
  const asking = (text: string) =>
    `await task.askHuman("ask", "${text}", [], { within: 1000 }); ${WAIT}`;
  await task.replace(asking("Refund 5?"), asking("Refund 500?"));
  assert.match(await task.stopped(), /the question "ask" differs/);
});

test("a half-done step stops its task if new code would make another write", async (t) => {
  const task = new Deploys(t);
  const booking = (euros: number, end: string) => `await task.step("book", async () => {
    await agent.mesh.add(task.key, ${euros}); ${end} }, { attempts: 1000, backoff: 50 });`;
  await task.deploy(booking(5, 'throw new Error("down");'));
  await mesh.submit(task.id, null, { id: task.id });
  await suspended(mesh, task.id);
  await task.deploy(booking(7, ""));
  await task.stopped();
  await task.deploy(booking(7, ""), { changed: { book: "reuse" } });
  await task.finished();
  assert.equal(await mesh.get(task.id), 5);
});

test("a payload that fails the old schema is left to a worker with the new one", async (t) => {
  const [old, now] = [agentAt(t, nodes.address(), "old"), agentAt(t, nodes.address(), "new")];
  old.skill("rolled", { input: z.number(), bid: { cost: 1 } }, () => "old");
  now.skill("rolled", { input: z.string(), bid: { cost: 2 } }, () => "new");
  await Promise.all([old.start(), now.start()]);
  assert.equal(await mesh.offer("rolled", "text", { prefer: "cheapest", id: "rolled" }), "new");
  assert.match((await mesh.task("rolled")).attempts[0]?.reason ?? "", /^undecodable in build/);
});
