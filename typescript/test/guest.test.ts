// The package as a guest: beside a copy of itself, after a hot reload, and under test runners.
// These tests use both builds in dist.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import * as starling from "../src/index.js";
import { agentAt, gate } from "./harness.js";
import { type Nodes, startNodes } from "./nodes.js";

const copy = createRequire(import.meta.url)(resolve("dist/cjs/index.js")) as typeof starling;
const QUICK = { backoffMin: 1, backoffMax: 1 };
let nodes: Nodes;
let mesh: starling.Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await starling.connect("ann", { node: nodes.address(), timeout: "30s" });
  await mesh.mergePolicy({ records: { "strict/": { strict: true } } });
  mkdirSync(join(nodes.folder, "node_modules"));
  symlinkSync(resolve("."), join(nodes.folder, "node_modules/starling-mesh"));
  symlinkSync(resolve("node_modules/vitest"), join(nodes.folder, "node_modules/vitest"));
  writeFileSync(join(nodes.folder, "package.json"), "{}");
});
after(() => nodes.stop());

function runNode(...words: string[]) {
  const own = { STARLING_NODE: nodes.address(), NODE_TEST_CONTEXT: undefined, NO_COLOR: "1" };
  const env = { ...nodes.environment, ...own };
  return promisify(execFile)(process.execPath, words, { cwd: nodes.folder, env });
}

test("instanceof accepts the errors of another copy, and still tells classes apart", () => {
  class Declined extends starling.Reject {}
  const missing = new copy.KeyMissing("none");
  assert.notEqual(copy.KeyMissing, starling.KeyMissing);
  assert.ok(missing instanceof starling.KeyMissing && missing instanceof starling.StarlingError);
  assert.ok(new Declined() instanceof copy.Reject);
  assert.equal(new copy.NotFound("none") instanceof starling.KeyMissing, false);
  assert.equal(new copy.Reject() instanceof Declined, false);
});

test("the signals and writes of another copy belong to the step that makes them", async (t) => {
  const [agent, tries] = [agentAt(t, nodes.address()), [] as string[]];
  const library = await copy.connect("library", { node: nodes.address(), timeout: "30s" });
  t.after(() => library.close());
  agent.skill("shared", QUICK, (_, task) => task.step("count", async () => {
    await library.add("copies");
    throw tries.push("try") < 3 ? new copy.Retry({ after: 1 }) : new copy.Reject("no such article");
  }));
  await agent.start();
  await assert.rejects(mesh.offer("shared", null, { attempts: 2 }), /no such article/);
  assert.deepEqual([tries.length, await mesh.get("copies")], [3, 1]);
});

test("two copies leave the application's unhandled rejection to Node.js", async () => {
  const program = `import("starling-mesh").then((other) => {
    for (const { Agent } of [other, require("starling-mesh")]) new Agent("a").skill("b", String);
    Promise.reject(new Error("the database is gone"));
  });`;
  await assert.rejects(runNode("-e", program), { code: 1, stderr: /the database is gone/ });
});

test("an agent that starts again takes over, and the old one finishes its step", async (t) => {
  const [old, began, reloaded] = [agentAt(t, nodes.address(), "site"), gate(), gate()];
  old.skill("greet", (_, task) => task.step("slow", async () => {
    began.open();
    await reloaded.opened;
    return "old";
  }));
  old.onMail(() => "old");
  const [running, slow] = [old.run(), mesh.offer("greet")];
  await began.opened;
  const now = new copy.Agent("site", { node: nodes.address(), timeout: "30s" });
  t.after(() => now.stop({ grace: 0 }));
  now.skill("greet", () => "new");
  await Promise.all([now.start(), running]);
  reloaded.open();
  assert.equal(await slow, "old");
  for (let n = 0; n < 10; n++) assert.equal(await old.mesh.offer("greet"), "new");
  assert.match(old.lines.join(), /replaces the earlier one/);
  await assert.rejects(old.start(), /was replaced/);
});

test("a running agent takes a handler that is declared again", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("edited", () => 0);
  assert.throws(() => agent.skill("edited", () => 1), /already has a handler/);
  await agent.start();
  for (const version of [1, 2]) agent.skill("edited", () => version);
  await agent.start();
  for (let n = 0; n < 10; n++) assert.equal(await mesh.offer("edited"), 2);
});

test("agents with one name run side by side if their versions or handlers differ", async (t) => {
  const agents = [["1", "left"], ["2", "left"], ["2", "right"]].map(([version, skill = ""]) => {
    const agent = agentAt(t, nodes.address(), "twin", { version });
    agent.skill(skill, { labels: { version } }, () => version);
    return agent;
  });
  for (const agent of agents) await agent.start();
  for (const version of ["1", "2"]) {
    assert.equal(await mesh.offer("left", null, { require: `.version == "${version}"` }), version);
  }
  assert.deepEqual(agents.flatMap((agent) => agent.lines), []);
});

/** A test of an application. `mocks` is `jest` or `vi`. */
const APPLICATION = `
test("a task runs under fake timers", async () => {
  mocks.useFakeTimers();
  const agent = new Agent("tested", { timeout: "30s" });
  agent.skill("order", { suspendAfter: 0, backoffMin: 1, backoffMax: 1 }, async (item, task) => {
    const bytes = await task.step("pack", async ({ key }) => {
      await task.emit("packing");
      const stock = "strict/" + task.id;
      await agent.mesh.set(stock, { list: [1] });
      await agent.mesh.transact([stock], (tx) => tx.get(stock), { id: key });
      return Buffer.from(item);
    });
    await task.save({ bytes });
    await task.lock("dock", "dock", () => task.sleep("nap", 5));
    if (task.attempt === 1) throw new Error("once");
    return task.step("ship", () => ({ item: Buffer.from(bytes).toString() }));
  });
  await agent.start();
  const { signal } = new AbortController();
  expect(await agent.mesh.offer("order", "tea", { signal })).toStrictEqual({ item: "tea" });
  await expect(agent.mesh.delete("absent")).rejects.toBeInstanceOf(NotFound);
  await agent.stop();
}, 60_000);
`;

for (const environment of ["node", "jsdom"]) {
  test(`a task runs under Jest with fake timers in the environment ${environment}`, async () => {
    // The package is loaded under fake timers, as with the setting `enableGlobally`.
    const head = "const mocks = jest.useFakeTimers({ now: 0 });" +
      'const { Agent, NotFound } = require("starling-mesh");';
    writeFileSync(join(nodes.folder, "jest.test.js"), head + APPLICATION);
    const { stderr } = await runNode(
      resolve("node_modules/jest/bin/jest.js"), "jest.test.js", "--transform={}", "--no-cache",
      `--env=${resolve(`node_modules/jest-environment-${environment}`)}`);
    assert.match(stderr, /Tests: +1 passed/);
  });
}

test("a task runs under Vitest with fake timers in the environment jsdom", async () => {
  const head = 'import { expect, test, vi as mocks } from "vitest"; mocks.useFakeTimers();' +
    'const { Agent, NotFound } = await import("starling-mesh");';
  writeFileSync(join(nodes.folder, "vitest.test.mjs"), head + APPLICATION);
  const { stdout } = await runNode(
    resolve("node_modules/vitest/vitest.mjs"), "run", "vitest.test", "--environment=jsdom");
  assert.match(stdout, /1 passed/);
});
