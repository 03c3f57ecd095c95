// Work beside a wait, the losers of races, and callbacks in shared queues.

import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Mesh, type Task } from "../src/index.js";
import { agentAt, gate, suspended } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

type Wait = (name: string, signal?: AbortSignal) => Promise<{ data: unknown } | undefined>;
type Handlers = Record<string, (task: Task, wait: Wait) => Promise<unknown>>;

const QUICK = { backoffMin: 1, backoffMax: 1, suspendAfter: 0, slots: 16 };
let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

/** One skill for all handlers. Each task has its handler's name as its id and its subject. */
async function serve(agent: ReturnType<typeof agentAt>, handlers: Handlers): Promise<void> {
  agent.skill(agent.name, QUICK, (_, task) => {
    const wait: Wait = (name, signal) =>
      task.waitEvent(name, "news", { subject: task.key, signal });
    return handlers[task.key]?.(task, wait);
  });
  await agent.start();
  for (const id of Object.keys(handlers)) await mesh.submit(agent.name, null, { id });
}

function publish(subject: string, data = 1): Promise<unknown> {
  return mesh.publish("news", data, { subject });
}

function waitsFor(id: string, name: string): Promise<unknown> {
  return eventually(async () => (await mesh.task(id)).waits.some((each) => each.name === name));
}

test("a handler that goes on after an early suspension wakes its task", async (t) => {
  const [worked, emitter] = [gate(), new EventEmitter()];
  const server = createServer((_, response) => void worked.opened.then(() => response.end()));
  server.listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const works: Record<string, () => PromiseLike<unknown>> = {
    fetch: async () => (await fetch(url)).text(),
    shared: () => worked.opened,
    emitter: () => once(emitter, "done"),
    thenable: () => ({ then: (done: () => void) => void emitter.on("done", done) }) as never,
    watch: () => mesh.watch("worked").next(),
  };
  const handlers: Handlers = {};
  for (const [name, work] of Object.entries(works)) {
    const ask = async (task: Task) => {
      await work();
      await task.step("ask", () => publish(task.key));
    };
    handlers[`all ${name}`] = (task, wait) => Promise.all([wait("reply"), ask(task)]);
    handlers[`race ${name}`] = (_, wait) => Promise.race([wait("reply"), work()]);
    handlers[`later ${name}`] = async (task, wait) => {
      const reply = wait("reply").then(Boolean);
      await ask(task);
      return reply;
    };
  }
  const ids = Object.keys(handlers);
  await serve(agentAt(t, nodes.address(), "a"), handlers);
  for (const id of ids) await suspended(mesh, id);
  worked.open();
  const ticks = setInterval(() => emitter.emit("done"), 50); // each run starts the work again
  t.after(() => clearInterval(ticks));
  await mesh.set("worked", true);
  for (const id of ids) await assert.doesNotReject(mesh.result(id, { timeout: "60s" }), id);
});

test("a task that only waits is suspended, however its handler awaits the wait", async (t) => {
  const server = createServer((_, response) => response.end("ok")).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const handlers: Handlers = {
    read: (_, wait) => Promise.all([wait("go"), fetch(url).then((x) => x.text()), mesh.get("a")]),
    lost: (_, wait) => Promise.race([sleep(1), new Promise(String)]).then(() => wait("go")),
    block: (task, wait) => task.lock("lock", "a", () => task.emit(1).then(() => wait("go"))),
    wrapped: (_, wait) => new Promise((done) => void wait("go").then(done)),
    timer: (_, wait) => fetch(url, { signal: AbortSignal.timeout(1e6) }).then(() => wait("go")),
    generator: async (_, wait) => {
      for await (const event of (async function* () { yield await wait("go"); })()) return event;
    },
  };
  await serve(agentAt(t, nodes.address(), "b"), handlers);
  for (const id of Object.keys(handlers)) {
    await waitsFor(id, "go");
    await suspended(mesh, id);
  }
});

test("tasks that queue their subtasks do not fill the node", async (t) => {
  const [agent, start] = [agentAt(t, nodes.address()), gate()];
  const child = agent.skill("child", { slots: 8 }, (n: number) => n);
  const parent = agent.skill("parent", { suspendAfter: 0, slots: 256 }, async (n: number, task) => {
    await start.opened;
    return new Promise<number>((done) => void task.offer(child, n).then(done));
  });
  await agent.start();
  const numbers = Array.from({ length: 260 }, (_, n) => n);
  const tasks = await Promise.all(numbers.map((n) => mesh.submit(parent, n)));
  start.open();
  const results = tasks.map(({ id }) => mesh.result(id, { timeout: "120s" }));
  assert.deepEqual(await Promise.all(results), numbers);
});

test("a task whose race has dropped an event does not wait for it again", async (t) => {
  const races: Handlers = {
    sleep: (task, wait) => Promise.race([wait("first"), task.sleep("limit", 1)]),
    timer: (_, wait) => Promise.race([wait("first"), sleep(1)]),
    signal: (task, wait) => Promise.any([wait("first", task.signal), task.step("fast", String)]),
    derived: (_, wait) => Promise.race([wait("first").then((event) => event?.data), sleep(1)]),
    wrapped: (_, wait) => Promise.race([(async () => (await wait("first"))?.data)(), sleep(1)]),
    parsed: (_, wait) => Promise.race([sleep(1), (async () => {
      const event = await wait("first");
      return await Promise.resolve(event?.data);
    })()]),
    nested: (task, wait) =>
      Promise.race([Promise.all([wait("first"), task.sleep("day", "1d")]), sleep(1)]),
    manual: (_, wait) =>
      new Promise((done) => void [sleep(1).then(done), wait("first").then(done)]),
  };
  const handlers: Handlers = {};
  for (const [name, race] of Object.entries(races)) {
    handlers[`open ${name}`] = (task, wait) => race(task, wait).then(() => wait("second"));
    // A loser that has ended is known only if the race has got its promise.
    if (!["sleep", "timer", "signal", "derived"].includes(name)) continue;
    handlers[`ended ${name}`] = async (task, wait) => {
      await race(task, wait);
      await task.step("ask", () => publish(task.key));
      await task.step("work", () => eventually(async () =>
        (await mesh.task(task.id)).waits.every((each) => each.name !== "first")));
      await task.sleep("rest", 1); // a timer must win its race in the next run too
      return wait("second");
    };
  }
  handlers["open step"] = (task, wait) =>
    task.step("outer", () => Promise.race([wait("first"), sleep(1)]).then(() => wait("second")));
  await serve(agentAt(t, nodes.address(), "c"), handlers);
  for (const id of Object.keys(handlers)) {
    if (id.startsWith("open")) {
      await eventually(async () => {
        const { state, waits } = await mesh.task(id);
        return state === "dead" || waits.some((each) => each.name === "second");
      });
      await publish(id);
    }
    const result = mesh.result(id, { timeout: "60s" });
    await assert.rejects(result, /"first" (may take|has lost).*"second"/, id);
  }
});

test("races that drop no event that a wait needs are not refused", async (t) => {
  const handlers: Handlers = {
    aborted: async (task, wait) => {
      const loser = new AbortController();
      await Promise.race([wait("first", loser.signal), task.sleep("limit", 1)]);
      loser.abort();
      await task.step("ask", async () => [await publish(task.key), await publish(task.key, 2)]);
      await wait("second");
      return (await wait("third"))?.data;
    },
    reused: async (task, wait) => {
      const first = wait("first");
      await Promise.race([first, task.sleep("limit", 1)]);
      await task.step("ask", async () => [await publish(task.key), await publish(task.key, 2)]);
      await task.sleep("rest", 20);
      await Promise.race([first, task.sleep("day", "1d")]);
      return (await wait("second"))?.data;
    },
    joined: async (task, wait) => {
      const ask = task.sleep("limit", 1).then(() => task.step("ask", () => publish(task.key)));
      await (async () => Promise.all([wait("first"), ask, task.sleep("rest", 50)]))();
      await task.step("again", () => publish(task.key, 2));
      return (await wait("second"))?.data;
    },
    sequence: async (task, wait) => {
      await task.step("ask", async () => [await publish(task.key), await publish(task.key, 2)]);
      await wait("first");
      await Promise.race([task.sleep("day", "1d"), 1]);
      return (await wait("second"))?.data;
    },
    other: async (task, wait) => {
      await Promise.race([task.waitEvent("first", "other", { subject: task.key }), sleep(1)]);
      await task.step("other", () => mesh.publish("other", 1, { subject: task.key }));
      await task.sleep("rest", 20);
      await task.step("ask", () => publish(task.key, 2));
      return (await wait("second"))?.data;
    },
  };
  await serve(agentAt(t, nodes.address(), "d"), handlers);
  for (const id of Object.keys(handlers)) assert.equal(await mesh.result(id), 2, id);
});

test("a step that has lost a race to a timer loses it in each run", async (t) => {
  const [agent, seen, late] = [agentAt(t, nodes.address()), [] as unknown[], gate()];
  agent.skill("timed", QUICK, async (_, task) => {
    const slow = task.step("slow", () => late.opened.then(() => "step"));
    seen.push(await Promise.race([slow, sleep(200, "timer")]));
    await task.step("fallback", late.open);
    await slow;
    await task.sleep("rest", 5);
  });
  await agent.start();
  await mesh.offer("timed");
  assert.deepEqual(seen, ["timer", "timer"]);
});

test("a bound callback writes once in any queue, and an unbound one gets a warning", async (t) => {
  for (const owner of ["module", "step"]) {
    const [agent, queue] = [agentAt(t, nodes.address(), owner), [] as (() => void)[]];
    const startQueue = (): void => {
      const timer = setInterval(() => queue.shift()?.(), 5);
      t.after(() => clearInterval(timer));
    };
    if (owner === "module") startQueue();
    agent.skill(owner, QUICK, async (_, task) => {
      if (owner === "step") await task.step("start", startQueue);
      await task.step("add", async () => {
        const add = (key: string) => agent.mesh.add(`${owner}/${key}`);
        await new Promise((done) => queue.push(AsyncResource.bind(() => done(add("bound")))));
        assert.doesNotMatch(agent.lines.join(), /AsyncResource/);
        if (task.attempt === 1) throw new Error("again");
        await new Promise((done) => queue.push(() => done(add("unbound"))));
      });
    });
    await agent.start();
    await mesh.offer(owner);
    assert.equal(await mesh.get(`${owner}/bound`), 1);
    assert.match(agent.lines.join(), /use AsyncResource.bind/, owner);
  }
});
