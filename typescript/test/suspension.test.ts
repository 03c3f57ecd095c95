// The rule of suspension, and the context in which a step runs.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Mesh, type Task } from "../src/index.js";
import { agentAt, gate, suspended } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

type Handlers = Record<string, (task: Task) => Promise<unknown>>;

const QUICK = { backoffMin: 1, backoffMax: 1, suspendAfter: 0, slots: 16 };
let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

function reply(task: Task, signal?: AbortSignal): Promise<unknown> {
  return task.waitEvent("reply", "reply", { subject: task.key, signal });
}

test("a step runs in the context of its call, in each try and beside others", async (t) => {
  const [agent, tenant] = [agentAt(t, nodes.address()), new AsyncLocalStorage<string>()];
  const failed = new Set<string>();
  agent.skill("tenants", QUICK, (_, task) => {
    const bill = (name: string) => tenant.run(name, () => task.step(name, () => {
      if (!failed.has(name) && failed.add(name)) throw new Error("again");
      return task.step(`${name}/inner`, () => tenant.getStore());
    }, { attempts: 2, backoff: 0 }));
    const locked = tenant.run("c", () => task.lock("lock", "c", () => bill("c")));
    return Promise.all([bill("a"), bill("b"), locked, task.step("none", () => tenant.getStore())]);
  });
  await agent.start();
  assert.deepEqual(await mesh.offer("tenants"), ["a", "b", "c", null]);
});

test("a lazy thenable does its work inside its step, and inside its lock", async (t) => {
  const agent = agentAt(t, nodes.address());
  const lazy = <T>(work: () => Promise<T>): PromiseLike<T> =>
    ({ then: (done, failed) => work().then(done, failed) });
  agent.skill("lazy", QUICK, async (_, task) => {
    await task.step("add", () => lazy(async () => {
      await agent.mesh.add("lazy");
      if (task.attempt === 1) throw new Error("again");
    }));
    return task.lock("outer", "k", () => lazy(() => task.lock("inner", "k", String).catch(String)));
  });
  await agent.start();
  assert.match(await mesh.offer<string>("lazy", null, { within: "30s" }), /would wait for ever/);
  assert.equal(await mesh.get("lazy"), 1);
});

// The test runner's own listener fails a test that has an unhandled rejection.
test("a call that fails before it is awaited is no unhandled rejection", async (t) => {
  const agent = agentAt(t, nodes.address());
  const fail = () => Promise.reject(new Error("early"));
  const calls: Handlers = {
    step: (task) => task.step("early", fail),
    retried: (task) => task.step("early", fail, { attempts: 2, backoff: 0 }),
    derived: (task) => task.step("early", fail).then(String).finally(String),
    lock: (task) => task.lock("early", task.id, fail),
    wait: (task) => reply(task, AbortSignal.abort(new Error("early"))),
  };
  agent.skill("later", QUICK, async ([kind, awaits]: [string, boolean], task) => {
    const early = calls[kind]?.(task);
    await task.step("slow", () => sleep(500));
    try {
      return awaits && await early;
    } catch {
      return "caught";
    }
  });
  await agent.start();
  await Promise.all(Object.keys(calls).map(async (kind) => {
    assert.equal(await mesh.offer("later", [kind, true]), "caught", kind);
    await assert.rejects(mesh.offer("later", [kind, false], { attempts: 1 }), /early/, kind);
  }));
});

test("a timer that a suspension would reset in every run dead-letters its task", async (t) => {
  const [agent, timer, runs] = [agentAt(t, nodes.address()), gate(), new Map<string, number>()];
  const handlers: Record<string, (task: Task, fired: Promise<void>) => Promise<unknown>> = {
    returns: (task, fired) => Promise.race([reply(task), fired]),
    throws: (task, fired) => Promise.race([reply(task), fired.then(() => assert.fail("late"))]),
    calls: (task, fired) => Promise.all([reply(task), fired.then(() => task.step("ask", String))]),
    emits: (task, fired) => Promise.race([reply(task), fired]).then(() => task.emit("late")),
    saves: (task, fired) => task.save(1).then(() =>
      Promise.all([reply(task), fired.then(() => task.save(2))])),
    aborts: (task, fired) => {
      const limit = new AbortController();
      void fired.then(() => limit.abort());
      return reply(task, limit.signal);
    },
  };
  agent.skill("long", QUICK, (_, task) => {
    const isFirst = !runs.has(task.key);
    runs.set(task.key, (runs.get(task.key) ?? 0) + 1);
    const fired = isFirst ? timer.opened : new Promise<void>(String);
    return handlers[task.key]?.(task, fired) ?? reply(task, AbortSignal.timeout(3_600_000));
  });
  await agent.start();
  const [ids, runLimit] = [Object.keys(handlers), "10s"]; // a run is suspended before its limit
  for (const id of ["signal", ...ids]) await mesh.submit("long", null, { id, runLimit });
  for (const id of ids) await suspended(mesh, id);
  timer.open();
  for (const id of ids) await assert.rejects(mesh.result(id), /timer or I\/O beside.*"reply"/, id);
  await assert.rejects(mesh.result("signal"), /AbortSignal.timeout limits "reply"/);
  assert.deepEqual([runs.get("signal"), runs.get("calls")], [1, 2]);
});

test("a handler that has caught up, or has obeyed its signal, is not refused", async (t) => {
  const [agent, runs, work] = [agentAt(t, nodes.address()), [] as string[], gate()];
  const handlers: Handlers = {
    ask: (task) => Promise.all([reply(task), work.opened.then(() => task.step("ask", String))]),
    keeps: (task) => Promise.all([reply(task), work.opened.then(() => task.save(1))]),
    obeys: (task) =>
      Promise.race([reply(task), sleep(1e6, 0, { signal: task.signal, ref: false })]),
    cleans: (task) => Promise.race([reply(task), once(task.signal, "abort")]),
    passes: (task) => reply(task, task.signal),
  };
  agent.skill("fine", QUICK, (_, task) => runs.push(task.key) && handlers[task.key]?.(task));
  await agent.start();
  const ids = Object.keys(handlers);
  for (const id of ids) await mesh.submit("fine", null, { id, runLimit: "10s" });
  for (const id of ["ask", "keeps"]) await suspended(mesh, id);
  work.open();
  await eventually(() => runs.length === 9);
  for (const id of ids) await suspended(mesh, id);
  assert.deepEqual(ids.map((id) => runs.filter((each) => each === id).length), [2, 2, 2, 2, 1]);
  for (const subject of ids) await mesh.publish("reply", 1, { subject });
  for (const id of ids) await mesh.result(id);
});

test("a timer that fires after its wait has ended does not harm the task", async (t) => {
  const [agent, timer] = [agentAt(t, nodes.address()), gate()];
  let runs = 0;
  agent.skill("stale", QUICK, async (_, task) => {
    const rival = runs++ ? new Promise(String) : timer.opened;
    if (!(await Promise.race([reply(task), rival]))) return "late";
    await task.waitEvent("end", "stale.end");
    return "in time";
  });
  await agent.start();
  await mesh.submit("stale", null, { id: "stale", runLimit: "10s" });
  await suspended(mesh, "stale");
  await mesh.publish("reply", 1, { subject: "stale" });
  await eventually(() => runs === 2);
  await suspended(mesh, "stale");
  timer.open();
  await eventually(() => runs === 3);
  await suspended(mesh, "stale");
  await mesh.publish("stale.end");
  assert.equal(await mesh.result("stale"), "in time");
});

test("a draining worker hands a waiting task over, so that its timer starts again", async (t) => {
  const [old, now] = [agentAt(t, nodes.address()), agentAt(t, nodes.address())];
  for (const agent of [old, now]) {
    agent.skill("drained", { suspendAfter: "1h" }, (_, task) =>
      Promise.race([reply(task), agent === old ? new Promise(String) : sleep(1, "fired")]));
  }
  await old.start();
  const { id } = await mesh.submit("drained");
  await eventually(async () => (await mesh.task(id)).waits.length);
  await old.stop();
  await now.start();
  assert.equal(await mesh.result(id, { timeout: "60s" }), "fired");
});

test("a worker with the scope work wakes its own task", async (t) => {
  const words = ["token", "create", "--agent", "narrow", "--allow", "work,read", "--json"];
  const url = JSON.parse(await nodes.cli(0, ...words)).url.replace(/@[^?]*/, `@${nodes.apis[0]}`);
  const [agent, timer] = [agentAt(t, nodes.address(), "narrow", { node: undefined, url }), gate()];
  agent.skill("narrow", QUICK, (_, task) =>
    Promise.race([reply(task), timer.opened.then(() => sleep(300, "fired", { ref: false }))]));
  await agent.start();
  const { id } = await mesh.submit("narrow");
  await suspended(mesh, id);
  timer.open();
  assert.equal(await mesh.result(id, { timeout: "30s" }), "fired");
});

test("a new call of unchanged code waits for a branch that works outside steps", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("branches", QUICK, async (_, task) => {
    const old = () => task.step("old", () => 1);
    if (task.attempt === 1) await old().then(() => assert.fail("again"));
    return Promise.all([sleep(2000).then(old), task.step("new", () => 2)]);
  });
  await agent.start();
  assert.deepEqual(await mesh.offer("branches", null, { within: "30s" }), [1, 2]);
});

test("locks that win their races side by side are not refused", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("rooms", QUICK, (_, task) => Promise.all(["a", "b", "c"].map((room) => Promise.race([
    task.lock(room, room, () => task.step(`book ${room}`, () => {
      if (room === "c") throw new Error("full");
      return room;
    })),
    task.sleep(`limit ${room}`, "1h"),
  ]).catch(() => "full"))));
  await agent.start();
  assert.deepEqual(await mesh.offer("rooms"), ["a", "b", "full"]);
});
