import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { z } from "zod";
import {
  Conflict, connect, Invalid, KeyMissing, type Mesh, NodeUnreachable, NotFound,
  NumberInexact, Reject, Retry, TimedOut, ValueMismatch,
} from "../src/index.js";
import { agentAt, gate } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
  const value = { records: { "account/": { strict: true } } };
  await mesh.set("starling/policy", value);
});
after(() => nodes.stop());

test("a merge keeps the other rules of the policy, and dropping one needs force", async () => {
  const before = await mesh.get<object>("starling/policy") ?? {};
  await mesh.mergePolicy({ records: { "pay/": { owners: "clerk" } } });
  await assert.rejects(mesh.applyPolicy(before), /would drop records\.pay\/\.owners/);
  await mesh.applyPolicy(before, { force: true });
  assert.deepEqual(await mesh.get("starling/policy"), before);
});

test("a key with any name is set, patched, listed and deleted", async () => {
  const key = "odd/a b?c=%2F#é";
  const { version } = await mesh.set(key, { left: 2 }, { reason: "stock", ifVersion: "" });
  await assert.rejects(mesh.set(key, 1, { ifVersion: "" }), Conflict);
  assert.equal((await mesh.entry(key))?.version, version);
  const body = { value: { sold: 1 }, agent: "ann" };
  await mesh.call("PATCH /v1/state/{key}", { path: { key }, body });
  const listed = [];
  for await (const entry of mesh.list("odd/")) listed.push([entry.key, entry.value, entry.agent]);
  assert.deepEqual(listed, [[key, { left: 2, sold: 1 }, "ann"]]);
  await assert.rejects(mesh.get(key, { returns: z.object({ left: z.string() }) }), ValueMismatch);
  await mesh.delete(key);
  assert.equal(await mesh.get(key), undefined);
  await assert.rejects(mesh.delete(key), (error) =>
    error instanceof KeyMissing && error instanceof NotFound && error.code === "key_missing");
});

test("values keep their types, and no integer is rounded", async () => {
  const value = {
    big: [2n ** 63n - 1n, -(2n ** 53n) - 1n, Number.MAX_SAFE_INTEGER],
    text: '9007199254740993 "$base64"',
    bytes: new Uint8Array([0, 255]),
    doubles: [NaN, -Infinity, 1e300, 0.1234567890123456, -0],
    own: { $base64: "mine" },
    long: "é".repeat(500_000),
  };
  await mesh.set("values", value);
  assert.deepEqual(await mesh.get("values"), value);
  await nodes.cli(0, "set", "id", "9007199254740993");
  await mesh.update<bigint>("id", (id = 0n) => id + 2n);
  assert.equal(await nodes.cli(0, "get", "id"), "9007199254740995");
  await assert.rejects(mesh.set("id", 2 ** 60), NumberInexact);
  await assert.rejects(mesh.set("id", 2n ** 63n), NumberInexact);
  await assert.rejects(mesh.set("id", { seen: new Set() }), /type Set cannot be stored/);
});

test("concurrent updates all count, and one with an id happens once", async () => {
  const raise = (id?: string) => mesh.update<number>("count", (count = 0) => count + 1, { id });
  await Promise.all(Array.from({ length: 8 }, () => raise()));
  assert.deepEqual([await raise("once"), await raise(), await raise("once")], [9, 10, 9]);
  assert.equal(await mesh.get("count"), 10);
  assert.equal(await mesh.update<number>("count", (count = 0) => count + 1, { local: true }), 11);
});

test("an update and a transaction keep the doubles that their caller did not change", async () => {
  type Item = { price: number; tax: number; sizes: number[]; note?: string };
  const change = (item?: Item) => ({ ...item, tax: 3, note: "2.0," }) as Item;
  for (const key of ["item", "account/item"]) {
    await nodes.cli(0, "set", key, '{"price":20.0,"tax":2.0,"sizes":[1,1.0,1e15]}');
    const sizes = /"sizes": ?(\[[^\]]*\])/;
    const before = sizes.exec(await nodes.cli(0, "get", key))?.[1];
    if (key === "item") await mesh.update<Item>(key, change);
    else await mesh.transact([key], (keys) => keys.set(key, change(keys.get(key))));
    const after = await nodes.cli(0, "get", key);
    assert.match(after, /"price": ?20\.0\b/);
    assert.match(after, /"tax": ?3(?!\.)/);
    assert.ok(before);
    assert.equal(sizes.exec(after)?.[1], before);
  }
});

test("a transaction changes its keys and publishes, all or nothing", async () => {
  await mesh.set("account/a", 3);
  const move = (id?: string) => mesh.transact(["account/a", "account/b"], (keys) => {
    const left = keys.get<number>("account/a") ?? 0;
    if (!left) throw new RangeError("empty");
    keys.set("account/a", left - 1);
    keys.set("account/b", (keys.get<number>("account/b") ?? 0) + 1);
    keys.publish("moved", left);
  }, { id });
  await Promise.all([move("first"), move(), move()]);
  await move("first");
  await assert.rejects(move(), RangeError);
  assert.deepEqual([await mesh.get("account/a"), await mesh.get("account/b")], [0, 3]);
  const { items } =
    await mesh.call("GET /v1/events/list", { query: { type: "moved", from: "start" } });
  assert.deepEqual(items.map((each) => each.data), [3, 2, 1]);
});

test("a watch and a reader of events go on after a restart, without repetitions", async () => {
  await mesh.set("seen/a", 1);
  await mesh.publish("tick", 1);
  const controller = new AbortController();
  const changes = mesh.watch("seen/", { signal: controller.signal });
  const ticks = mesh.events("tick", { from: "start" });
  assert.equal((await changes.next()).value?.value, 1);
  assert.equal((await ticks.next()).value?.data, 1);
  await nodes.kill();
  await Promise.all([mesh.set("seen/b", 2, { id: "b" }), nodes.restart()]);
  await mesh.publish("tick", 2);
  assert.equal((await changes.next()).value?.key, "seen/b");
  assert.equal((await ticks.next()).value?.data, 2);
  await mesh.delete("seen/a");
  assert.equal((await changes.next()).value?.deleted, true);
  const next = changes.next();
  controller.abort(new RangeError("enough"));
  await assert.rejects(next, RangeError);
  await ticks.return(undefined);
});

test("a counter expires and is deleted", async () => {
  await mesh.add("visits", 2, { ttl: 3_600_000 });
  await mesh.add("visits");
  const entry = await mesh.entry("visits");
  assert.ok(entry?.expires_at);
  assert.equal(entry.value, 3);
  await mesh.delete("visits");
  assert.equal(await mesh.get("visits"), undefined);
});

test("a watch ends with the type that has replaced another in its absence", async () => {
  await mesh.set("kind/a", "many");
  const changes = mesh.watch("kind/");
  await changes.next();
  await nodes.kill();
  await Promise.all([mesh.delete("kind/a", { id: "kind" }), nodes.restart()]);
  await mesh.add("kind/a", 3);
  await mesh.set("kind/end", true);
  const view = new Map<string, unknown>();
  for await (const { key, value } of changes) {
    view.set(key, value);
    if (key === "kind/end") await mesh.set("kind/last", true);
    if (key === "kind/last") break;
  }
  assert.equal(view.get("kind/a"), 3);
});

test("a group retries, dead-letters and publishes", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.on("order.paid", {
    group: "bills", input: z.number(), out: "billed", backoff: 1,
  }, (event) => {
    if (event.attempt === 1) throw new Error("not yet");
    return event.data * 2;
  });
  await agent.start();
  await mesh.publish("order.paid", "unfit", { subject: "o-1" });
  await mesh.publish("order.paid", 21, { subject: "o-1" });
  for await (const event of mesh.events("billed", { from: "start" })) {
    assert.equal(event.data, 42);
    break;
  }
  assert.match((await mesh.call("GET /v1/dead-events")).items[0]?.reason ?? "", /does not fit/);
});

test("a message gets its reply, and a rejected one is undeliverable", async (t) => {
  const [bob, eve] = [agentAt(t, nodes.address(), "bob"), agentAt(t, nodes.address(), "eve")];
  const replies: unknown[] = [];
  bob.onMail<string>({ attempts: 2 }, ({ data }) => {
    if (data === "spam") throw new Reject("unwanted");
    return data.toUpperCase();
  });
  eve.onMail(({ sender, data }) => void replies.push([sender, data]));
  await Promise.all([bob.start(), eve.start()]);
  const { id } = await mesh.send("bob", "spam");
  await eve.mesh.send("bob", "hello");
  await eventually(() => replies.length);
  assert.deepEqual(replies, [["bob", "HELLO"]]);
  assert.equal((await mesh.call("GET /v1/mail/{id}", { path: { id } })).state, "undeliverable");
});

test("an elector is asked again after a Retry or an outage of its model", async (t) => {
  const errors = [new Retry(), Object.assign(new Error("too many requests"), { status: 429 })];
  const patient = agentAt(t, nodes.address(), "patient");
  patient.onVote(() => {
    const error = errors.pop();
    if (error) throw error;
    return "yes";
  });
  await patient.start();
  const vote = await mesh.decide("Pay?", ["yes", "no"], { electors: ["patient"] });
  assert.equal(vote.decided, "yes");
});

test("a worker serves its skill whatever the size of its schema", async (t) => {
  const clerk = agentAt(t, nodes.address(), "clerk");
  const sizes = [20_000, 2_000_000];
  for (const size of sizes) {
    clerk.skill(`form${size}`, { input: z.object({}).describe("x".repeat(size)) }, () => size);
  }
  await clerk.start();
  for (const size of sizes) assert.equal(await mesh.offer(`form${size}`, {}), size);
});

test("electors vote, and a person answers", async (t) => {
  const judge = agentAt(t, nodes.address(), "judge");
  judge.onVote<number>(({ data }) => ({ option: data < 100 ? "yes" : "no", reason: "small" }));
  const ask = judge.skill("ask", (_, task) => task.askHuman("ship", "Ship?", ["yes", "no"]));
  await judge.start();
  const vote = await mesh.decide("Pay?", ["yes", "no"], { electors: ["judge"], data: 5 });
  assert.deepEqual([vote.decided, vote.votes[0]?.reason], ["yes", "small"]);

  const first = async () => (await mesh.questions().next()).value?.id as string | undefined;
  const asked = mesh.offer(ask);
  await mesh.answer(await eventually(first), "no", { reason: "late" });
  const { answer, by, state } = await asked;
  assert.deepEqual([answer, by, state], ["no", "ann", "answered"]);
  assert.equal(await first(), undefined);
});

test("the cheapest bid wins, and a bid function can decline", async (t) => {
  for (const [name, cost] of [["dear", 9], ["cheap", 2]] as const) {
    const agent = agentAt(t, nodes.address(), name);
    const bid = (size: number) => (size * cost === 20 ? undefined : { cost });
    agent.skill("haul", { input: z.number(), bid }, (_, task) => `${name} ${task.bid?.cost}`);
    await agent.start();
  }
  const terms = { prefer: "cheapest", bidWithin: "20s" } as const;
  assert.equal(await mesh.offer("haul", 1, terms), "cheap 2");
  assert.equal(await mesh.offer("haul", 10, terms), "dear 9");
  await assert.rejects(mesh.offer("nobody", 1, { timeout: 50 }), TimedOut);
});

test("more offers than connections all get their results", async (t) => {
  const [agent, start] = [agentAt(t, nodes.address()), gate()];
  const double =
    agent.skill("double", { slots: 16 }, (n: number) => start.opened.then(() => 2 * n));
  await agent.start();
  const numbers = Array.from({ length: 300 }, (_, n) => n);
  const results: Promise<number[]> = Promise.all(numbers.map((n) => mesh.offer(double, n)));
  start.open();
  assert.deepEqual(await results, numbers.map((n) => 2 * n));
});

test("any route is a typed call or stream", async () => {
  const path = { limit: "a/b" };
  await mesh.call("POST /v1/limits/{limit}", { path, body: { amount: 5, unit: "EUR" } });
  assert.equal((await mesh.call("GET /v1/limits/{limit}", { path })).unit, "EUR");
  assert.match(await mesh.call("GET /metrics"), /starling_/);
  const query = { topics: ["tasks", "records"] };
  assert.ok((await mesh.stream("GET /v1/feed", { query }).next()).value);
});

test("what the package lacks is refused by name", async (t) => {
  const agent = agentAt(t, nodes.address());
  const names = (field: string) => (error: unknown) =>
    error instanceof Invalid && error.field === field && error.message.includes(field);
  // @ts-expect-error It is an option in Python.
  await assert.rejects(mesh.offer("x", 1, { quorum: false }), names("quorum"));
  // @ts-expect-error It is an option in Python.
  assert.throws(() => agent.on("x", { group: "g", batch: 5 }, () => null), names("batch"));
  // @ts-expect-error Python has subscribers without a group.
  assert.throws(() => agent.on("x", () => null), names("group"));
  await assert.rejects(mesh.set("x", 1, { ttl: "soon" }), names("ttl"));
  const node = `unix:${nodes.folder}/none.sock`;
  await assert.rejects(connect("ann", { node, timeout: 50 }), NodeUnreachable);
});
