// Common JavaScript that must not lose work, repeat it or hang.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import { z } from "zod";
import {
  connect, type Mesh, NoQuorum, Overloaded, Reject, type Transaction, ValueUnavailable,
} from "../src/index.js";
import { agentAt, spawnShop, suspended } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

const QUICK = { backoffMin: 1, backoffMax: 1, suspendAfter: 0 };
let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
  await mesh.mergePolicy({ records: { "strict/": { strict: true } } });
});
after(() => nodes.stop());

test("what a validator computes is equal in all runs, and a constant is not stored", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), [] as unknown[]];
  const Order = z.object({
    id: z.string().default(() => randomUUID()),
    at: z.date().default(() => new Date()),
    salt: z.string().transform((text) => text + Math.random()),
    key: z.string().default("a secret"),
  });
  agent.skill("echo", (value: unknown) => value);
  agent.skill("defaults", { ...QUICK, input: Order }, async (order, task) => {
    const step = await task.step("step", () => ({ salt: "" }), { returns: Order });
    seen.push([order, step, await task.offer("echo", { salt: "" }, { returns: Order })]);
    await task.sleep("nap", 5);
  });
  await agent.start();
  await mesh.offer("defaults", { salt: "" }, { id: "defaults" });
  assert.deepEqual(seen, [seen[0], seen[0]]);
  assert.doesNotMatch(JSON.stringify(await mesh.task("defaults")), /a secret/);
});

test("a refusal of the node uses no attempt of a task, a step or an event", async (t) => {
  const [agent, left] = [agentAt(t, nodes.address()), { task: 2, step: 2, event: 2 }];
  const refuse = (kind: keyof typeof left): void => {
    if (left[kind]-- > 0) throw left[kind] ? new Overloaded("full") : new NoQuorum("alone");
  };
  agent.skill("refused", { attempts: 1 }, async (_: null, task) => {
    refuse("task");
    await task.step("call", () => refuse("step"), { attempts: 1, backoff: 1 });
    return "done";
  });
  agent.on("refused", { group: "refused", attempts: 1 }, () => refuse("event"));
  await agent.start();
  await mesh.publish("refused", null);
  assert.equal(await mesh.offer("refused"), "done");
  await eventually(() => left.event < 0);
});

test("no run begins with what an earlier one has entered", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), [] as unknown[]];
  const tenant = new AsyncLocalStorage<string>();
  const handle = (): void => {
    seen.push(tenant.getStore());
    tenant.enterWith("acme");
  };
  agent.skill("entered", handle);
  agent.on("entered", { group: "entered" }, handle);
  await agent.start();
  for (let n = 0; n < 5; n++) {
    await Promise.all([mesh.offer("entered"), mesh.publish("entered", n)]);
  }
  await eventually(() => seen.length === 10);
  assert.deepEqual(new Set(seen), new Set([undefined]));
});

test("a dead letter shows the errors that its error wraps", async (t) => {
  const [agent, cause] = [agentAt(t, nodes.address()), new RangeError("no total")];
  const errors = [
    new Error("no invoice", { cause: new Error("no row", { cause }) }),
    new Reject("damaged", { cause }), new AggregateError([cause]),
  ];
  agent.skill("wraps", { attempts: 1 }, (index: number, task) =>
    task.step("load", () => Promise.reject(errors[index] as Error)));
  await agent.start();
  for (const index of errors.keys()) {
    await assert.rejects(mesh.offer("wraps", index, { id: `wraps-${index}` }));
    assert.match(JSON.stringify(await mesh.task(`wraps-${index}`)), /RangeError: no total/);
  }
});

test("a repeated update does not return the value of a later one", async () => {
  const terms = "x".repeat(2000);
  const draw = (id: string) => mesh.update<{ last: number }>(
    "invoices", (value) => ({ last: (value?.last ?? 0) + 1, terms }), { id });
  await draw("order-17");
  await draw("order-18");
  await assert.rejects(draw("order-17"), ValueUnavailable);
});

test("a short timer ends its wait, although the task is suspended early", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("timer", QUICK, (hasSignal: boolean, task) => hasSignal
    ? task.waitEvent("wait", "none", { signal: AbortSignal.timeout(500) }).catch((x) => x.name)
    : Promise.race([task.waitEvent("wait", "none"), sleep(500, "slept")]));
  await agent.start();
  const results = await Promise.all([mesh.offer("timer", true), mesh.offer("timer", false)]);
  assert.deepEqual(results, ["TimeoutError", "slept"]);
});

test("a rejection that is handled late or never does not end the worker", async (t) => {
  const shop = spawnShop(t, nodes, "late");
  assert.equal(await mesh.offer("late", true), "caught");
  await assert.rejects(mesh.offer("late", false, { attempts: 1 }), /early/);
  shop.kill("SIGUSR2"); // a rejection outside every handler still ends it
  assert.deepEqual(await once(shop, "exit"), [1, null]);
});

test("a worker exits after its grace period if a step ignores its signal", async (t) => {
  const shop = spawnShop(t, nodes, "brief");
  const { id } = await mesh.submit("hang");
  await eventually(() => mesh.get("hangs"));
  shop.kill("SIGTERM");
  assert.deepEqual(await once(shop, "exit"), [1, null]);
  await mesh.cancel(id);
});

test("a copy of an error has its getters and members, or the task is refused", async (t) => {
  class Refused extends Error {
    readonly #status = 402;
    get status(): number {
      return this.#status;
    }
  }
  const agent = agentAt(t, nodes.address());
  const errors = { Refused, ZodError: z.ZodError };
  agent.skill("copies", { ...QUICK, errors }, async (parses: boolean, task) => {
    if (parses) return task.step("parse", () => z.string().parse(1)).catch(() => "other branch");
    const one = await task.step("one", () => Promise.reject(new Refused())).catch((x) => x);
    const any = await task.step("any", () => Promise.any([Promise.reject(new Error("first"))]))
      .catch((x) => x);
    return [one instanceof Refused, one.status, any.errors[0].message];
  });
  await agent.start();
  assert.deepEqual(await mesh.offer("copies", false), [true, 402, "first"]);
  await assert.rejects(mesh.offer("copies", true), /"parse" is no ZodError/);
});

test("a recorded error keeps a minified class, and stops code without the class", async (t) => {
  const deploy = async (version: string, errors: Record<string, new () => Error>) => {
    const agent = agentAt(t, nodes.address(), "worker", { version, revision: "1" });
    const [Kind = Error] = Object.values(errors);
    agent.skill("renamed", { ...QUICK, errors }, async (_, task) => {
      const error = await task.step("card", () => Promise.reject(new Kind())).catch((x) => x);
      await task.waitEvent("go", "renamed.go");
      return error instanceof Kind;
    });
    await agent.start();
    return agent;
  };
  const first = await deploy("1", { Declined: class Declined extends Error {} });
  const { id } = await mesh.submit("renamed");
  await suspended(mesh, id);
  await first.stop();
  const second = await deploy("2", { Refused: class Refused extends Error {} });
  await mesh.publish("renamed.go");
  assert.match(await eventually(async () => (await mesh.task(id)).diverged?.reason), /Declined/);
  await second.stop();
  await deploy("3", { Declined: class a extends Error {} });
  assert.equal(await mesh.result(id), true);
});

test("forgotten calls and a loser that would take the next event are named", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("loose", QUICK, async (mistake: string, task) => {
    if (mistake === "forEach") return [1, 2].forEach((n) => void task.step(`mail-${n}`, () => n));
    if (mistake === "map") return task.step("all", () => [1].map(async (n) => n));
    await Promise.race([task.waitEvent("first", "news"), task.sleep("limit", 5)]);
    if (mistake === "race") await task.waitEvent("second", "news", { timeout: 1 });
  });
  await agent.start();
  await assert.rejects(mesh.offer("loose", "forEach"), /not awaited \["mail-1","mail-2"\]/);
  await assert.rejects(mesh.offer("loose", "map"), /result of "all": .*Promise.*await it/);
  await assert.rejects(mesh.offer("loose", "race"), /"first" may take the event of "second"/);
  await mesh.offer("loose", "none");
  assert.match(agent.lines.join(), /returned before \["first"\]/);
});

test("a step cannot use an id twice", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("ids", QUICK, (_, task) => task.step("ids", async ({ key }) => {
    const raise = () => agent.mesh.update<number>("raised", (n = 0) => n + 1, { id: key });
    await raise();
    await assert.rejects(raise(), /needs an id of its own/);
    if (task.attempt === 1) throw new Error("again");
  }));
  await agent.start();
  await mesh.offer("ids");
  assert.equal(await mesh.get("raised"), 1);
});

test("a generator, whose body would never run, and a class that is none are refused", async (t) => {
  const agent = agentAt(t, nodes.address());
  assert.throws(() => agent.on("any", { group: "any" }, async function* () {}), /generator/);
  await assert.rejects(mesh.transact(["strict/a"], function* () {}), /generator/);
  assert.throws(() => agent.skill("any", { errors: { A: "A" as never } }, String), /errors/);
});

test("a handler of events that ignores its signal does not keep its slot", async (t) => {
  const agent = agentAt(t, nodes.address(), "worker", { grace: 1 });
  let calls = 0;
  const options = { group: "stuck", slots: 1, runLimit: 50, attempts: 0, backoff: 1 };
  agent.on("stuck", options, () => calls++ || new Promise(String));
  await agent.start();
  await mesh.publish("stuck");
  await eventually(() => calls > 1 && agent.lines.join().includes("ignores its signal"));
});

test("values from another realm, as under Jest, and long texts keep their contents", async () => {
  const text = `1234567890123456${"\n".repeat(7_000_000)}`;
  await mesh.set("realm", { bytes: runInNewContext("new Uint8Array([7])"), text });
  const validate = () => ({ value: runInNewContext("({ n: 1 })") });
  const returns = { "~standard": { version: 1, vendor: "test", validate } } as const;
  await mesh.update("realm", (value) => value, { returns });
  assert.deepEqual(await mesh.get("realm"), { bytes: new Uint8Array([7]), n: 1, text });
});

test("a call that close() ends does not blame the node", async () => {
  const client = await connect("bob", { node: nodes.address(), timeout: "30s" });
  const ended = assert.rejects(client.result((await mesh.submit("unserved")).id), /was closed/);
  await client.get("absent");
  await client.close();
  await ended;
});

test("a try that ignores its signal cannot write, and the next one waits for it", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), [] as string[]];
  agent.skill("zombie", QUICK, (_, task) => task.step("slow", async ({ signal }) => {
    if (seen.push("began") > 1) return;
    await once(signal, "abort");
    await sleep(300);
    seen.push(await agent.mesh.set("zombie", 1).then(() => "wrote", (error) => error.name));
  }, { runLimit: 50, attempts: 2, backoff: 0 }));
  await agent.start();
  await mesh.offer("zombie");
  assert.deepEqual(seen, ["began", "TimedOut", "began"]);
});

test("an undefined condition, an empty id and an invalid date are refused", async () => {
  const seen = await mesh.entry("absent");
  await assert.rejects(mesh.set("absent", 1, { ifVersion: seen?.version }), { field: "ifVersion" });
  assert.throws(() => mesh.events("any", { subject: undefined }), { field: "subject" });
  await assert.rejects(mesh.set("absent", 1, { ifVersion: null as never }), { field: "ifVersion" });
  await assert.rejects(mesh.events("any", { subject: "" }).next(), { field: "subject" });
  await assert.rejects(mesh.get("absent", { signal: new AbortController() as never }), /signal/);
  await assert.rejects(mesh.set("absent", [new Date("x")]), /invalid date/);
  await assert.rejects(mesh.submit("any", 1, { id: "" }), { field: "id" });
  await assert.rejects(mesh.submit("any", 1, { at: new Date("x") }), { field: "at" });
});

test("an update and a transaction lose nothing", async () => {
  const [key, returns] = ["strict/a", z.object({ list: z.array(z.object({ n: z.number() })) })];
  await mesh.set(key, { list: [{ n: 1, inner: 1 }], outer: 1 });
  await assert.rejects(mesh.update(key, () => undefined), /got no new value/);
  await mesh.update(key, (old) => ({ ...old, list: [{ ...old?.list[0], n: 2 }] }), { returns });
  await assert.rejects(mesh.transact([key], (tx) => tx.get<{ list: [] }>(key)?.list.pop()), /copy/);
  let late: Transaction | undefined;
  await mesh.transact([key], (tx) => (late = tx));
  assert.throws(() => late?.set(key, 1), /has returned/);
  assert.deepEqual(await mesh.get(key), { list: [{ n: 2, inner: 1 }], outer: 1 });
});

test("a reply that cannot be stored is not handled again, even if the log throws", async (t) => {
  const log = () => assert.fail("the log is full");
  const [agent, seen] = [agentAt(t, nodes.address(), "cache", { log }), [] as unknown[]];
  t.mock.method(console, "error", () => undefined);
  agent.onMail({ backoff: 1 }, ({ data }) => new Set([seen.push(data)]));
  await agent.start();
  await mesh.send("cache", 1);
  await mesh.send("cache", 2);
  await eventually(() => seen.length > 1);
  assert.deepEqual(seen, [1, 2]);
});

test("a step's type is that of its stored result", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("typed", async (_, task) => {
    const { at }: { at: string } = await task.step("now", () => ({ at: new Date(0) }));
    return at.slice(0, 4);
  });
  await agent.start();
  assert.equal(await mesh.offer("typed"), "1970");
});

test("the wait for a result outlasts a node that is away beyond the timeout", async (t) => {
  const { id } = await mesh.submit("patient");
  const client = await eventually(() => connect("bob", { node: nodes.address(), timeout: 200 }));
  const result = client.result(id);
  await nodes.kill();
  assert.equal(await Promise.race([result, sleep(1000, "waits")]), "waits");
  await nodes.restart();
  const agent = agentAt(t, nodes.address());
  agent.skill("patient", () => "done");
  await agent.start();
  assert.equal(await result, "done");
});
