// A handler's own timers and I/O: as rivals of its calls in a replay, and beside its waits.

import assert from "node:assert/strict";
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

/** A race as libraries such as p-timeout make it. The timer gives undefined. */
function limited<T>(work: Promise<T>, ms: number): Promise<T | undefined> {
  let timer: NodeJS.Timeout;
  return new Promise<T | undefined>((resolve, reject) => {
    work.then(resolve, reject);
    timer = setTimeout(() => resolve(undefined), ms);
  }).finally(() => clearTimeout(timer));
}

/** Stands for I/O, which the package cannot see. */
function io(ms: number): Promise<undefined> {
  return sleep(ms, undefined, { ref: false });
}

for (const version of ["old", "new"]) {
  test(`a call that has lost to a timer or I/O loses again in the ${version} build`, async (t) => {
    const races: Record<string, (late: () => Promise<unknown>) => Promise<unknown>> = {
      library: (late) => limited(late(), 300),
      wrapped: (late) => Promise.race([(async () => await late())(), sleep(300)]),
      all: (late) => Promise.race([Promise.all([late()]), io(300)]),
    };
    const ids = Object.keys(races).flatMap((race) =>
      ["wait", "step", "failure"].map((kind) => `${race} ${kind} ${version}`));
    const acted = new Map(ids.map((id) => [id, gate()]));
    const serve = async (version: string) => {
      const agent = agentAt(t, nodes.address(), "worker", { version, revision: "1" });
      agent.skill("order", QUICK, async (_, task) => {
        const [[race = "", kind], act] = [task.key.split(" "), acted.get(task.key)];
        const slow = () => act?.opened.then(() => kind === "step" || assert.fail("late"));
        let call: Promise<unknown> | undefined;
        const late = () => (call = kind === "wait" ? reply(task) : task.step("slow", slow));
        const isLate = !(await races[race]?.(late).catch(() => true));
        await task.step("act", () => mesh.publish("reply", 1, { subject: task.key }));
        act?.open();
        await call?.catch(String);
        await task.waitEvent("end", "end", { subject: task.key });
        return isLate ? "cancelled" : "shipped";
      });
      await agent.start();
      return agent;
    };
    const first = await serve("old");
    for (const id of ids) await mesh.submit("order", null, { id, runLimit: "10s" });
    for (const id of ids) {
      await eventually(async () => (await mesh.task(id)).waits.some((x) => x.name === "end"));
    }
    await first.stop();
    await serve(version);
    for (const subject of ids) await mesh.publish("end", 1, { subject });
    for (const id of ids) assert.equal(await mesh.result(id), "cancelled", id);
  });
}

test("a timer wins again although the loser has ended before the next call", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), new Map<string, unknown[]>()];
  const hasLost = async (work: Promise<unknown>, ms: number): Promise<boolean> =>
    !(await limited((async () => await work.then(() => true, () => true))(), ms));
  /** The step ends only after it has lost. */
  const late = async (task: Task, end: () => unknown, ms = 300): Promise<boolean> => {
    const lost = gate();
    const slow = task.step("slow", () => lost.opened.then(end));
    const result = await hasLost(slow, ms);
    lost.open();
    await slow.catch(String);
    return result;
  };
  const handlers: Handlers = {
    step: (task) => late(task, String),
    failure: (task) => late(task, () => assert.fail("late")),
    wait: async (task) => {
      const event = reply(task);
      return Promise.all([hasLost(event, 300), event]).then(([result]) => result);
    },
    // The outcome of "quick" is behind that of "slow", so its timer must not fire meanwhile.
    beside: async (task) => {
      const first = late(task, String, 6000);
      await task.step("pause", () => sleep(4500));
      return !(await hasLost(task.step("quick", () => first), 5500)) && first;
    },
  };
  agent.skill("quiet", QUICK, async (_, task) => {
    const result = await handlers[task.key.replace("quiet ", "")]?.(task);
    seen.set(task.key, [...(seen.get(task.key) ?? []), result]);
    await task.step("act", String);
    if (task.attempt === 1) throw new Error("again");
  });
  await agent.start();
  const ids = Object.keys(handlers).map((name) => `quiet ${name}`);
  for (const id of ids) await mesh.submit("quiet", null, { id });
  await suspended(mesh, "quiet wait");
  await mesh.publish("reply", 1, { subject: "quiet wait" });
  for (const id of ids) await mesh.result(id);
  assert.deepEqual(ids.map((id) => seen.get(id)), ids.map(() => [true, true]));
});

test("a race inside a step that is handed over keeps its winner", async (t) => {
  const [old, now] = [agentAt(t, nodes.address()), agentAt(t, nodes.address())];
  const acted = gate();
  for (const agent of [old, now]) {
    agent.skill("nested", QUICK, (_, task) => task.step("outer", async () => {
      const late = reply(task);
      const winner = await limited(late, 300);
      await task.step("act", () => mesh.publish("reply", 1, { subject: task.key }));
      await late;
      await task.step("rest", String);
      acted.open();
      await task.waitEvent("end", "end", { subject: task.key });
      return winner ? "shipped" : "cancelled";
    }));
  }
  await old.start();
  await mesh.submit("nested", null, { id: "nested" });
  await acted.opened;
  await old.stop({ grace: 0 });
  await now.start();
  await mesh.publish("end", 1, { subject: "nested" });
  assert.equal(await mesh.result("nested"), "cancelled");
});

test("a replay that cannot repeat the order of a race fails, and does not guess", async (t) => {
  const [agent, runs] = [agentAt(t, nodes.address()), new Set<string>()];
  agent.skill("unordered", QUICK, async (_, task) => {
    const [isReplay, asked] = [runs.has(task.key), gate()];
    runs.add(task.key);
    const slow = task.step("slow", () => asked.opened.then(() => true));
    const work = isReplay ? new Promise(String) : io(100);
    void work.then(() => task.step("ask", asked.open));
    const winner = await (task.key === "overtaken" ? limited(slow, isReplay ? 100 : 1e6) : slow);
    await task.step("act", () => winner);
    await task.sleep("rest", 5);
  });
  await agent.start();
  await Promise.all(["missing", "overtaken"].map((id) => assert.rejects(
    mesh.offer("unordered", null, { id, attempts: 1, runLimit: "6s", timeout: "30s" }),
    /an earlier run made "ask" before it got "slow"/, id)));
});

test("a timer beside a wait keeps its task on the worker, and survives a hand-over", async (t) => {
  const handlers: Record<string, (task: Task, ms: number) => Promise<unknown>> = {
    race: (task, ms) => Promise.race([reply(task), sleep(ms, undefined, { signal: task.signal })]),
    library: (task, ms) => limited(reply(task), ms),
    controller: (task, ms) => {
      const limit = new AbortController();
      setTimeout(() => limit.abort(), ms);
      return reply(task, limit.signal).catch(() => undefined);
    },
  };
  const [old, now] = [agentAt(t, nodes.address()), agentAt(t, nodes.address())];
  for (const agent of [old, now]) {
    agent.skill("kept", QUICK, async (_, task) =>
      (await handlers[task.key]?.(task, agent === old ? 16_000 : 1)) ?? "expired");
  }
  const ids = Object.keys(handlers);
  await old.start();
  for (const id of ids) await mesh.submit("kept", null, { id });
  for (const id of ids) await eventually(async () => (await mesh.task(id)).waits.length);
  await old.stop();
  await now.start();
  for (const id of ids) assert.equal(await mesh.result(id, { timeout: "10s" }), "expired", id);
});

test("a timer that is too long to stay for is refused before the suspension", async (t) => {
  const [agent, end] = [agentAt(t, nodes.address()), new AbortController()];
  t.after(() => end.abort());
  const timer = (ms: number) => sleep(ms, 0, { signal: end.signal }).catch(String);
  const handlers: Handlers = {
    hour: (task) => Promise.race([reply(task), timer(3_600_000)]),
    nap: (task) => Promise.race([task.sleep("reply", "1d"), timer(3_600_000)]),
    early: (task) =>
      Promise.race([timer(3_600_000), task.step("a", String).then(() => reply(task))]),
    limit: (task) => Promise.race([reply(task), timer(20_000)]),
    any: (task) => reply(task, AbortSignal.any([task.signal, AbortSignal.timeout(3_600_000)])),
  };
  agent.skill("long", QUICK, (_, task) => handlers[task.key]?.(task));
  await agent.start();
  await Promise.all(Object.keys(handlers).map((id) => assert.rejects(
    mesh.offer("long", null, { id, runLimit: id === "hour" ? "1d" : "4s", timeout: "15s" }),
    /(a timer of \d+ ms is pending beside the wait|AbortSignal.timeout limits) "reply"/, id)));
});

test("timers that cannot limit a wait do not prevent its suspension", async (t) => {
  const [agent, end] = [agentAt(t, nodes.address()), new AbortController()];
  t.after(() => end.abort());
  const before: Handlers = {
    cleared: (task) => limited(task.step("quick", String), 3_600_000),
    expired: (task) => Promise.race([task.step("quick", String), sleep(300)]),
    step: (task) =>
      task.step("pool", () => void sleep(3_600_000, 0, { signal: end.signal }).catch(String)),
    own: async () => void agent.mesh.watch("none", { signal: end.signal }).next().catch(String),
  };
  agent.skill("free", QUICK, (_, task) => before[task.key]?.(task).then(() => reply(task)));
  await agent.start();
  for (const id of Object.keys(before)) await mesh.submit("free", null, { id });
  for (const id of Object.keys(before)) await suspended(mesh, id);
});
