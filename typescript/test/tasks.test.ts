import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import {
  connect, DeadLettered, LimitReached, type Mesh, Retry, StepFailed, TaskCancelled, TimedOut,
} from "../src/index.js";
import { agentAt, gate, spawnShop, suspended } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

const QUICK = { backoffMin: 1, backoffMax: 1, suspendAfter: 0 };
let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

test("each kind of wait suspends the task, and no step runs twice", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address(), "desk"), [] as string[]];
  const input = z.object({ order: z.string() });
  const price = agent.skill("price", (order: string) => order.length);
  agent.onVote(() => "yes");
  const refund = agent.skill("refund", { ...QUICK, input }, async ({ order }, task) => {
    try {
      await task.step("quote", ({ key }) => seen.push(key));
      await task.sleep("nap", "5ms");
      const euros = await task.offer(price, order);
      const paid = await task.waitEvent("paid", "paid", { subject: order, returns: z.bigint() });
      const none = await task.waitEvent("none", "none", { timeout: 1 });
      const vote = await task.decide("vote", "Refund?", ["yes", "no"], { electors: ["desk"] });
      const review = await task.askHuman("review", `Refund ${euros} EUR?`, ["yes", "no"]);
      return [paid?.data, none, vote.decided, review.answer];
    } finally {
      seen.push("finally");
    }
  });
  await agent.start();
  const { id } = await mesh.submit(refund, { order: "o-17" });
  await mesh.publish("paid", 2n ** 60n, { subject: "o-17" });
  const question = await eventually(async () => (await mesh.questions().next()).value);
  assert.equal(question.question, "Refund 4 EUR?");
  await suspended(mesh, id);
  await mesh.answer(question.id, "no");
  assert.deepEqual(await mesh.result(id), [2n ** 60n, null, "yes", "no"]);
  assert.match(seen.join(), new RegExp(`^${id}/quote@[0-9a-f]{16},finally$`));
  await assert.rejects(mesh.offer("refund", { order: 17 }), /does not fit its schema at order/);
});

test("the calls in a step take effect once, and an update needs an id there", async (t) => {
  const agent = agentAt(t, nodes.address());
  let tries = 0;
  agent.skill("book", QUICK, (_, task) => task.step("book", async ({ key }) => {
    await agent.mesh.add("booked", 5);
    await agent.mesh.publish("booked", 5);
    await agent.mesh.send("clerk", "booked");
    await assert.rejects(agent.mesh.update("sum", () => 1), /mesh.update\(\) needs an id/);
    await assert.rejects(agent.mesh.transact(["sum"], () => 1), /mesh.transact\(\) needs an id/);
    const sum = await agent.mesh.update<number>("sum", (old = 0) => old + 5, { id: key });
    if (++tries < 3) throw tries === 1 ? new Error("again") : new Retry({ after: 1 });
    return sum;
  }));
  await agent.start();
  assert.deepEqual([await mesh.offer("book"), tries, await mesh.get("booked")], [5, 3, 5]);
  const events =
    await mesh.call("GET /v1/events/list", { query: { type: "booked", from: "start" } });
  const mail = await mesh.call("GET /v1/mail", { query: { agent: "clerk" } });
  assert.deepEqual([events.items.length, mail.items.length], [1, 1]);
});

test("every run gets the same copy of an error, without credentials", async (t) => {
  class Listed extends Error {
    status = 402;
    headers = { authorization: "Bearer secret", server: "bank" };
    config = { method: "post", data: "card=4711" };
    requestBodyValues = { prompt: "private" };
    client = { accessKey: "secret", maxTokens: 9 };
  }
  class Unlisted extends Error {}
  const [agent, seen] = [agentAt(t, nodes.address()), [] as unknown[]];
  agent.skill("card", { ...QUICK, errors: { Listed } }, async (_, task) => {
    const refused = new Listed("no: https://shop:secret@bank/pay?key=secret&n=2");
    const one = await task.step("one", () => Promise.reject(refused)).catch((x) => x);
    const two = await task.step("two", () => Promise.reject(new Unlisted())).catch((x) => x);
    const slow = await task.step("slow", ({ signal }) => sleep(1e6, 0, { signal }), {
      runLimit: 5, attempts: 2, backoff: 0,
    }).catch((x) => x instanceof StepFailed && x.cause instanceof TimedOut);
    seen.push([one instanceof Listed, one.message, { ...one }, two instanceof Unlisted, slow]);
    await task.sleep("nap", 5);
  });
  await agent.start();
  await mesh.offer("card");
  const attached = { config: { method: "post" }, client: { maxTokens: 9 } };
  const members = { status: 402, headers: { server: "bank" }, ...attached };
  const expected = [true, "no: https://shop:***@bank/pay?key=***&n=***", members, false, true];
  assert.deepEqual(seen, [expected, expected]);
  assert.match(agent.lines.join(), /add errors: \{ Unlisted \}/);
});

test("a race has one winner in all runs, and its aborted loser is withdrawn", async (t) => {
  const [agent, winners] = [agentAt(t, nodes.address()), new Set<unknown>()];
  agent.skill("race", QUICK, async (_, task) => {
    const losers = new AbortController();
    winners.add(await Promise.race([
      task.askHuman("ask", "In time?", [], { signal: losers.signal }),
      task.sleep("limit", 20, { signal: losers.signal }).then(() => "late"),
    ]));
    losers.abort();
    await task.waitEvent("end", "race.end");
    const steps = Array.from({ length: 100 }, (_, n) => task.step(`n-${n}`, () => n));
    return (await Promise.all(steps)).reduce((sum, n) => sum + n);
  });
  await agent.start();
  const { id } = await mesh.submit("race");
  await eventually(async () => winners.size && (await mesh.questions().next()).done);
  await suspended(mesh, id);
  await mesh.publish("race.end");
  assert.deepEqual([await mesh.result(id), [...winners]], [4950, ["late"]]);
});

test("a lock lasts across a suspension, and others wait for it", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), [] as [string, number][]];
  agent.skill("edit", { ...QUICK, slots: 4 }, (_, task) =>
    task.lock("customer", "c-1", async (lock) => {
      await task.step("read", () => seen.push([task.key, lock.fence]));
      await task.waitEvent("go", "edit.go");
      await task.step("write", () => seen.push([task.key, lock.fence]));
    }));
  await agent.start();
  await mesh.submit("edit", null, { id: "first" });
  await eventually(() => seen.length);
  await suspended(mesh, "first");
  await mesh.submit("edit", null, { id: "second" });
  await suspended(mesh, "second");
  await mesh.publish("edit.go");
  await mesh.result("second");
  assert.deepEqual(seen.map(([key]) => key), ["first", "first", "second", "second"]);
  const [read = 0, write = 0, next = 0] = seen.map(([, fence]) => fence);
  assert.ok(read < write && write < next);
});

test("a lock that is not free is given up in every run, or its task is refused", async (t) => {
  const [agent, booked] = [agentAt(t, nodes.address()), [] as string[]];
  agent.skill("clean", QUICK, (_, task) =>
    task.lock("room", "room", () => task.waitEvent("done", "cleaned"), { timeout: "1h" }));
  agent.skill("room", { ...QUICK, slots: 8 }, async (_, task) => {
    const book = (room: string) => task.step(room, () => booked.push(`${task.key} ${room}`));
    const lock = (options = {}) => task.lock("room", "room", () => book("first"), options);
    const [loser, limit] = [new AbortController(), () => task.sleep("limit", 1)];
    if (task.key === "uncaught") await lock({ timeout: "1s" });
    if (task.key === "timeout") await assert.rejects(lock({ timeout: "1s" }), TimedOut);
    if (task.key === "signal") await Promise.race([lock({ signal: loser.signal }), limit()]);
    if (task.key === "forgotten") await Promise.race([lock(), limit()]);
    if (task.key === "timer") await Promise.race([lock().then(String), sleep(1)]);
    loser.abort();
    await book("second");
    await task.waitEvent("paid", "room.paid");
  });
  await agent.start();
  await mesh.submit("clean", null, { id: "clean" });
  await eventually(async () => (await mesh.task("clean")).waits.some((x) => x.name === "done"));
  const ids = ["timeout", "signal", "forgotten", "timer"];
  for (const id of ["uncaught", ...ids]) await mesh.submit("room", null, { id });
  await assert.rejects(mesh.result("uncaught"), /not free within 1000 ms/);
  await eventually(() => booked.length === ids.length);
  await mesh.publish("cleaned");
  await assert.rejects(mesh.result("forgotten"), /"room" has lost a race/);
  await assert.rejects(mesh.result("timer"), /"room" has lost a race/);
  await mesh.publish("room.paid");
  await Promise.all([mesh.result("timeout"), mesh.result("signal")]);
  assert.deepEqual(booked.filter((x) => x.endsWith("first")), []);
  await mesh.call("POST /v1/dead-letters/{task}/requeue", { path: { task: "uncaught" } });
  await mesh.result("uncaught");
});

test("an unnamed subtask that equals one from before the save is refused in any run", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("page", (n: number) => n);
  agent.skill("pages", QUICK, async ([step, fails]: [number, boolean], task) => {
    for (let turn = Number(task.saved ?? 0); turn < 2; turn++) {
      await task.offer("page", turn * step);
      await task.save(turn + 1);
      if (fails && task.attempt === 1) throw new Error("again");
    }
  });
  await agent.start();
  for (const fails of [false, true]) {
    await mesh.offer("pages", [1, fails]);
    await assert.rejects(mesh.offer("pages", [0, fails]), /from before the last save/);
  }
});

test("a failure is final after a fallback, unless it is the cause of the next one", async (t) => {
  const [agent, bills] = [agentAt(t, nodes.address()), [] as string[]];
  agent.skill("bill", QUICK, (isCause: boolean, task) => task.step("card", () => {
    if (task.attempt === 1) throw new Error("down");
    bills.push("card");
  }).catch(async (cause) => {
    await task.step("invoice", () => bills.push("invoice"));
    if (task.attempt === 1) throw new Error("slow", isCause ? { cause } : {});
  }));
  await agent.start();
  await mesh.offer("bill", false);
  assert.deepEqual(bills.splice(0), ["invoice"]);
  await mesh.offer("bill", true);
  assert.deepEqual(bills, ["invoice", "card"]);
});

test("a failure that cannot be reported as it is still ends its run", async (t) => {
  const agent = agentAt(t, nodes.address());
  const errors: Record<string, Error> = {
    delay: Object.assign(new Retry(), { after: -1 }),
    stack: Object.defineProperty(new Error(), "stack", { get: () => assert.fail("no stack") }),
  };
  agent.skill("odd", { attempts: 1 }, (how: string) => Promise.reject(errors[how]));
  await agent.start();
  await assert.rejects(mesh.offer("odd", "delay"), /not now; the report is refused/);
  await assert.rejects(mesh.offer("odd", "stack"), /no stack/);
});

test("all runs share one reservation and its settlement", async (t) => {
  const [agent, path] = [agentAt(t, nodes.address()), { limit: "llm" }];
  await mesh.call("POST /v1/limits/{limit}", { path, body: { amount: 1000 } });
  agent.skill("spend", QUICK, (amount: number, task) =>
    task.reserve("budget", "llm", amount, async (hold) => {
      await task.step("call", () => hold.settle(0.1 + 0.2));
      await task.sleep("nap", 5);
      return hold.amount;
    }).catch((error) => error instanceof LimitReached));
  await agent.start();
  assert.deepEqual(
    [await mesh.offer("spend", 600), await mesh.offer("spend", 2000)], ["600", true],
  );
  await eventually(
    async () => Number((await mesh.call("GET /v1/limits/{limit}", { path })).spent) === 0.3,
  );
});

test("a reservation waits its turn, and a cancelled step settles and charges", async (t) => {
  const [agent, path, started] = [agentAt(t, nodes.address()), { limit: "turns" }, gate()];
  await mesh.call("POST /v1/limits/{limit}", { path, body: { amount: 1000 } });
  agent.skill("stream", QUICK, (_: null, task) =>
    task.reserve("budget", "turns", 900, (hold) => task.step("model", async ({ signal }) => {
      await task.checkLimit("turns");
      started.open();
      await once(signal, "abort");
      hold.settle(7);
      await task.charge("turns", 3);
    })));
  agent.skill("brief", QUICK, (timeout: number | null, task) =>
    task.reserve("budget", "turns", 900, (hold) => hold.settle(20), {
      timeout: timeout ?? undefined,
    }).then(() => "granted", (error) => error instanceof LimitReached));
  await agent.start();
  await mesh.submit("stream", null, { id: "stream" });
  await started.opened;
  const patient = mesh.offer("brief", null);
  assert.deepEqual([await mesh.offer("brief", 0), await mesh.offer("brief", 200)], [true, true]);
  await mesh.cancel("stream");
  assert.equal(await patient, "granted");
  await eventually(
    async () => Number((await mesh.call("GET /v1/limits/{limit}", { path })).spent) === 30,
  );
});

test("the output drops the chunks of a failed try, and a replay adds none", async (t) => {
  const agent = agentAt(t, nodes.address());
  let tries = 0;
  agent.skill("write", QUICK, async (_, task) => {
    await task.emit("start");
    await task.step("draft", async () => {
      await task.emit(`try ${++tries}`);
      if (tries === 1) throw new Error("cut off");
    }, { attempts: 2, backoff: 5 });
    await task.sleep("nap", 5);
    await task.emit({ end: await task.progress("nearly") });
  });
  await agent.start();
  const chunks: unknown[] = [];
  for await (const chunk of mesh.output((await mesh.submit("write")).id)) {
    chunks.length = chunk.index;
    if (!chunk.void) chunks.push(chunk.data);
  }
  assert.deepEqual(chunks, ["start", "try 2", { end: true }]);
});

test("a cancellation aborts the signals, runs no catch, and frees the slot", async (t) => {
  const [agent, began, seen] = [agentAt(t, nodes.address()), gate(), [] as string[]];
  agent.skill("slow", (hangs: boolean, task) => hangs && task.step("hang", async ({ signal }) => {
    began.open();
    await once(signal, "abort");
    seen.push(String(task.signal.reason));
  }).catch(() => seen.push("catch")));
  await agent.start();
  const { id } = await mesh.submit("slow", true);
  await began.opened;
  await mesh.cancel(id, "enough");
  await assert.rejects(mesh.result(id), TaskCancelled);
  assert.equal(await mesh.offer("slow", false), false);
  assert.deepEqual(seen, ["AbortError: the run was stopped: cancelled"]);
});

test("a handler's mistakes dead-letter its task with their names", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("wrong", { ...QUICK, attempts: 1 }, async (mistake: string, task) => {
    if (mistake === "result") return new Map();
    if (mistake === "step") return task.step("id", () => 2 ** 60);
    if (mistake === "timeout") return task.lock("a", "b", String, { timeout: 999 });
    if (mistake === "empty") return task.step("", String);
    if (mistake === "lock") return task.step("outer", () => task.lock("a", "b", () => 1));
    return [await task.step("twice", () => 1), await task.step("twice", () => 2)];
  });
  await agent.start();
  const causes = {
    result: /type Map cannot be stored/, step: /beyond 2\^53/, empty: /invalid step name/,
    lock: /inside a step/, name: /already used the name "twice"/, timeout: /invalid timeout/,
  };
  for (const [mistake, cause] of Object.entries(causes)) {
    await assert.rejects(mesh.offer("wrong", mistake), (error) =>
      error instanceof DeadLettered && cause.test(error.message));
  }
});

test("a step that runs while its node restarts is not repeated", async (t) => {
  const [agent, began, restarted] = [agentAt(t, nodes.address()), gate(), gate()];
  let calls = 0;
  agent.skill("long", (_, task) => task.step("long", async () => {
    began.open();
    await restarted.opened;
    return ++calls;
  }));
  await agent.start();
  const result = mesh.offer("long");
  await began.opened;
  await nodes.restart();
  restarted.open();
  assert.equal(await result, 1);
  assert.equal(calls, 1);
});

test("Ctrl-C ends a worker whose step ignores its signal", async (t) => {
  const shop = spawnShop(t, nodes, "stuck");
  const { id } = await mesh.submit("hang");
  await eventually(() => mesh.get("hangs"));
  shop.kill("SIGINT");
  assert.deepEqual(await once(shop, "exit"), [1, null]);
  await mesh.cancel(id);
});

test("on SIGTERM a worker finishes its step, hands the task over and exits", async (t) => {
  const old = spawnShop(t, nodes, "old");
  await mesh.submit("ship", null, { id: "drained" });
  await eventually(() => mesh.get("drained/packed"));
  const exit = once(old, "exit");
  old.kill("SIGTERM");
  await mesh.set("drained/go", true);
  assert.deepEqual(await exit, [0, null]);
  spawnShop(t, nodes, "new");
  assert.deepEqual(await mesh.result("drained"), ["old", "new"]);
  assert.equal(await mesh.get("drained/packed"), 1);
});

test("a task's cost has the reports of its steps and subtasks once", async (t) => {
  const agent = agentAt(t, nodes.address(), "writer");
  const draft = agent.skill("draft", (_: unknown, task) =>
    task.step("ask", () => task.reportUsage("small", { inputTokens: 20, cachedTokens: 8 })));
  agent.skill("essay", QUICK, async (_: unknown, task) => {
    await assert.rejects(task.reportUsage("large", {}), /outside a step/);
    await task.step("ask", () => task.reportUsage("large", { outputTokens: 5, took: "1s" }));
    await task.offer(draft, null);
    await task.sleep("nap", "5ms");
  });
  await agent.start();
  await mesh.offer("essay", null, { id: "essay-1" });
  const { tasks, partial, models } = await mesh.taskCost("essay-1");
  assert.deepEqual([tasks, partial], [2, false]);
  const used = models.map((x) => [x.model, x.requests, x.input_tokens, x.output_tokens, x.took_ms]);
  assert.deepEqual(used, [["large", 1, 0, 5, 1000], ["small", 1, 20, 0, 0]]);
});
