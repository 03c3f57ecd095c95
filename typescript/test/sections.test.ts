import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { z } from "zod";
import {
  type Act, ActOver, Agent, Claimed, Conflict, connect, Invalid, LeaseLost, LimitReached,
  type Mesh, NotApplied, PolicyMalformed,
} from "../src/index.js";
import { PrivateMesh } from "../src/testing/index.js";
import { agentAt, gate, suspended } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;
let ann: Mesh;
let bob: Mesh;

before(async () => {
  nodes = await startNodes();
  const options = { node: nodes.address(), timeout: "30s", log: () => undefined };
  [ann, bob] = await Promise.all([connect("ann", options), connect("bob", options)]);
  await ann.mergePolicy({ records: { "strict/": { strict: true } } });
});
after(() => Promise.all([ann.close(), bob.close()]).then(() => nodes.stop()));

async function first<T>(items: AsyncIterable<T>, fits: (item: T) => unknown = () => true) {
  for await (const item of items) if (fits(item)) return item;
  throw new Error("no item fits");
}

test("sets and batches are written, and several keys are read at once", async () => {
  for (const element of ["a", "b"]) await ann.insert("set", element);
  await ann.remove("set", "a");
  await ann.write([{ key: "n", action: "add", amount: 2 }, { key: "v", action: "set", value: 1 }]);
  assert.deepEqual([await ann.get("set"), await ann.get("n"), await ann.get("v")], [["b"], 2, 1]);
  const step = { key: "strict/c", action: "set", value: 1, ifVersion: "" } as const;
  await ann.commit([step, { action: "publish", type: "committed" }]);
  await assert.rejects(ann.commit([step]), Conflict);
  await assert.rejects(ann.commit([{ key: step.key, action: "del", when: ". == 2" }]), Conflict);
  const entries = await ann.getMany(["strict/none", "strict/c"]);
  assert.deepEqual(entries.map((each) => each?.value), [undefined, 1]);
});

test("a vector rule keeps the rules that cover its prefix, and refuses another", async () => {
  await ann.mergePolicy({ records: { "docs/": { ttl: "1h" } } });
  for (let n = 0; n < 2; n++) await ann.ensureVectorIndex("docs/new/", 3);
  assert.equal((await ann.keyRule("docs/new/a")).ttl_ms, 3_600_000);
  await assert.rejects(ann.ensureVectorIndex("docs/new/", 4), PolicyMalformed);
});

test("a lease has one holder, passes to a waiting one, and is released after a throw", async () => {
  const [waiting, fence] = await ann.lease("one", async (held) => {
    await assert.rejects(bob.lease("one", assert.fail as () => never), NotApplied);
    const options = { timeout: "1h", signal: AbortSignal.timeout(50) };
    await assert.rejects(bob.lease("one", () => 0, options), { name: "TimeoutError" });
    assert.equal((await first(bob.watchLease("one"))).holder, "ann");
    return [bob.lease("one", (next) => next.fence, { timeout: "30s" }), held.fence] as const;
  });
  assert.ok((await waiting) > fence);
  await assert.rejects(ann.lease("one", () => Promise.reject(new Error("own"))), /own/);
  assert.equal((await bob.leaseInfo("one")).held, false);
});

test("a lease that is lost aborts its function's signal, and then throws", async () => {
  await assert.rejects(ann.lease("lost", async ({ fence, signal }) => {
    const aborted = once(signal, "abort");
    await bob.call("POST /v1/leases/{lease}/release", { path: { lease: "lost" }, body: { fence } });
    await aborted;
  }, { term: "2s" }), LeaseLost);
});

test("a lease is lost while its node is down, and survives a quick restart", async () => {
  await assert.rejects(ann.lease("down", async ({ signal }) => {
    await Promise.all([once(signal, "abort"), nodes.kill()]);
  }, { term: "1s" }), { name: "LeaseLost", changed: "unknown", message: /node is down/ });
  await nodes.restart();
  await ann.lease("restart", () => nodes.restart(), { term: "50s", timeout: "30s" });
});

test("a lease of a cancelled task is released, although its function never ends", async (t) => {
  const [agent, held] = [agentAt(t, nodes.address(), "w", { grace: 100 }), gate()];
  agent.skill("hold", (_: null, task) => agent.mesh.lease("task", () => {
    held.open();
    return task.sleep("long", "1d");
  }));
  await agent.start();
  const { id } = await ann.submit("hold");
  await held.opened;
  await ann.cancel(id);
  assert.equal(await bob.lease("task", () => "mine", { timeout: "30s" }), "mine");
});

test("an act writes when it returns, and one that throws is unfinished", async () => {
  const act = <T>(work: (act: Act) => T) => ann.act("strict/a", "sell", work);
  const over = await act((each) => (each.set({ a: 1 }), each));
  assert.throws(() => over.set({ a: 2 }), ActOver);
  await assert.rejects(act((each) => (each.set({ a: 3 }), assert.fail("plain"))), /plain/);
  await assert.rejects(act(() => AbortSignal.abort().throwIfAborted()), { name: "AbortError" });
  const seen = await act((each) => [over.record, each.record, each.unfinished.length]);
  assert.deepEqual(seen, [undefined, { a: 1 }, 2]);
});

test("a write in an act is its own, unless another connection makes it", async () => {
  const actWith = (writer: Mesh, a: number) => ann.act("strict/b", "sell", async (act) => {
    await writer.patch("strict/b", { a });
    act.set({ a: 0 });
  });
  await actWith(ann, 1);
  await assert.rejects(actWith(bob, 2), Conflict);
});

test("an act in a retried step writes once under its id", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("debit", { backoffMin: 1 }, (_: null, task) => task.step("debit", async ({ key }) => {
    await agent.mesh.act<void, { n: number }>("strict/d", "debit", (act) => {
      act.set({ n: (act.record?.n ?? 0) + 1 });
    }, { id: key });
    if (task.attempt === 1) throw new Error("again");
  }));
  await agent.start();
  await ann.offer("debit");
  assert.deepEqual(await ann.get("strict/d"), { n: 1 });
});

test("a claim refuses an overlapping one until its function has ended", async () => {
  await ann.claim(["ports/**"], () => assert.rejects(bob.claim("ports/1", () => 0), Claimed));
  assert.equal(await bob.claim("ports/1", () => 1), 1);
});

test("a reservation is settled also after a throw, and counts in full otherwise", async () => {
  await ann.setLimit("credit", 10);
  await assert.rejects(ann.reserve("credit", 8, async (hold) => {
    await assert.rejects(bob.reserve("credit", 3, () => 0), LimitReached);
    hold.settle(2);
    throw new Error("own");
  }), /own/);
  await ann.reserve("credit", 3, () => 0);
  assert.equal((await ann.limit("credit")).free, 5);
});

test("a handler with one slot asks its own skill, and cannot reserve", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("count", { slots: 1 }, async (n: number): Promise<number> => {
    await assert.rejects(agent.mesh.reserve("credit", 1, () => 0), Invalid);
    return n && 1 + (await agent.mesh.ask<number>("count", n - 1)).value;
  });
  await agent.start();
  assert.equal((await ann.ask("count", 1, { returns: z.number(), within: "30s" })).value, 1);
  const { answers, value } = await ann.askAll("count", 0, { merge: "median", within: "30s" });
  assert.deepEqual([answers, value], [{ worker: 0 }, 0]);
  const fallback = await ann.ask("absent", null, { within: 100, fallback: 7 });
  assert.deepEqual([fallback.value, fallback.source], [7, "fallback"]);
});

test("a question waits for its answer, and is withdrawn when the asker stops", async () => {
  const open = () => eventually(async () => (await bob.questions().next()).value);
  const asked = ann.askHuman("Go?", ["y", "n"]);
  await bob.answerQuestion((await open()).id, "y");
  assert.equal((await asked).answer, "y");
  const stopping = new AbortController();
  const stopped = ann.askHuman("Go?", [], { signal: stopping.signal });
  const { id } = await open();
  stopping.abort();
  await assert.rejects(stopped, { name: "AbortError" });
  assert.equal((await bob.question(id)).state, "withdrawn");
});

test("a task is woken and watched to its end", async (t) => {
  const agent = agentAt(t, nodes.address());
  agent.skill("nap", { suspendAfter: 0 }, (_: null, task) => task.sleep("nap", "1d"));
  await agent.start();
  const { id } = await ann.submit("nap");
  await suspended(ann, id);
  assert.deepEqual(await ann.wake({ skill: "nap" }), [id]);
  const states = [];
  for await (const { state } of ann.watchTask(id)) {
    if (states.push(state) === 1) await ann.cancel(id);
  }
  assert.equal(states.at(-1), "cancelled");
});

test("members, registers and the feed are followed", async () => {
  assert.equal((await first(ann.watchMembers())).state, "alive");
  const changed = first(ann.watchRegister("reg"), (each) => each.present);
  await bob.registerCas("reg", 5);
  assert.equal((await changed).value, 5);
  assert.equal(typeof (await first(ann.feed(["records"]))).topic, "string");
});

test("a trace is the cause of the calls in its function", async () => {
  await ann.trace("the nightly run", () => ann.set("traced", 1));
  assert.match(JSON.stringify(await ann.why("traced")), /the nightly run/);
});

test("a feature uses another or fails, and a publisher waits for a group", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), [] as unknown[]];
  agent.feature("size", (subject) => subject.length || assert.fail("empty"));
  agent.feature("twice", { version: 2 }, async (subject) =>
    2 * (await agent.mesh.getFeature<number>("size", subject)).value);
  agent.feature("broken", () => assert.fail("no model"));
  agent.on("rang", { group: "bell" }, (event) => void seen.push(event.attributes.floor));
  await agent.start();
  assert.equal((await ann.getFeature("twice", "abc")).value, 6);
  await assert.rejects(ann.getFeature("broken", "a"), /no model/);
  await ann.publish("rang", null, { seenBy: ["bell"], within: "30s", attributes: { floor: "2" } });
  assert.deepEqual(seen, ["2"]);
});

test("an arbiter resolves the writes of a partition", async (t) => {
  const mesh = await PrivateMesh.start({ nodes: 3 });
  t.after(() => mesh.close());
  const [judge, asked] = [new Agent("judge", { timeout: "30s" }), [] as unknown[][]];
  judge.onConflict<number>(({ values, role }) => {
    for (const x of values) asked.push([x.agent, x.reason, typeof x.version, role]);
    return values.reduce((sum, each) => sum + each.value, 0);
  });
  await mesh.serve(judge);
  const eva = await mesh.connect("eva", { node: 2, timeout: "30s" });
  await judge.mesh.mergePolicy({ records: { "c/": { conflicts: { arbiter: "judge" } } } });
  await eventually(() => eva.policy());
  await mesh.cut(2);
  await Promise.all([judge.mesh.set("c/1", 1), eva.set("c/1", 2, { reason: "r" })]);
  await mesh.heal();
  await eventually(async () => (await eva.get("c/1")) === 3);
  assert.deepEqual(asked.sort()[0], ["eva", "r", "string", "arbiter"]);
});

test("a remote client keeps its lease when its node dies", async (t) => {
  const three = await startNodes(3);
  t.after(() => three.stop());
  const words = ["token", "create", "--agent", "shop", "--allow", "read,write,work", "--json"];
  const { url } = JSON.parse(await three.cli(0, ...words)) as { url: string };
  const options = { url: url.replace(/@[^?]*/, `@${three.apis[0]}`), timeout: "30s" };
  const mesh = await connect("shop", { ...options, log: () => undefined });
  t.after(() => mesh.close());
  await mesh.lease("moves", async ({ fence }) => {
    const { node } = await mesh.leaseInfo("moves");
    await three.kill(0);
    const moved = await eventually(async () => {
      const lease = await mesh.leaseInfo("moves").catch(() => undefined);
      return lease?.node === node ? undefined : lease;
    });
    assert.deepEqual([moved.fence, moved.held], [fence, true]);
  }, { term: "50s" });
});

test("a condition or a value that is missing is refused, and the record remains", async () => {
  const key = "strict/kept";
  await ann.set(key, { a: 1 });
  for (const when of [undefined, null as never]) {
    await assert.rejects(ann.patch(key, { a: 2 }, { when }), Invalid);
    await assert.rejects(ann.commit([{ key, action: "del", when }]), Invalid);
    await assert.rejects(ann.write([{ key, action: "del", when }]), Invalid);
    await assert.rejects(ann.search("docs/new/", [1, 0, 0], { where: when }), Invalid);
    await assert.rejects(ann.patch(key, when), TypeError);
    await assert.rejects(ann.commit([{ key, action: "patch", value: when }]), TypeError);
  }
  await assert.rejects(ann.set(key, undefined), TypeError);
  await assert.rejects(ann.write([{ key, action: "set", value: undefined }]), TypeError);
  await assert.rejects(ann.transact([key], (each) => each.set(key, undefined)), TypeError);
  await assert.rejects(ann.registerCas("kept", undefined), TypeError);
  await assert.rejects(ann.resetGroup("any", undefined as never), TypeError);
  assert.deepEqual(await ann.get(key), { a: 1 });
  await ann.submit("later", null, { when: undefined });
});

test("options in place of a prefix are refused", async () => {
  const options = { all: true } as never;
  for (const name of ["questions", "schedules", "leases", "list", "watch", "events"] as const) {
    const items = () => ann[name](options, { signal: AbortSignal.timeout(20_000) });
    await assert.rejects(async () => items().next(), TypeError, name);
  }
  await assert.rejects(ann.marks(options), TypeError);
  await assert.rejects(ann.claims(options), TypeError);
});

test("a negative zero is a valid amount and priority", async () => {
  await ann.add("zero", -0);
  await ann.write([{ key: "zero", action: "add", amount: -0 }]);
  await ann.submit("later", null, { priority: -0 });
  await ann.schedule("zero", "later", null, { every: "300d", priority: -0 });
  assert.equal((await ann.setLimit("zero", -0)).free, 0);
});

test("an aborted listing or watch throws instead of yielding more", async () => {
  for (const key of ["stop/a", "stop/b"]) await ann.set(key, 1);
  const reads = [["list", "stop/"], ["list", "stop/b"], ["watch", "stop/"]] as const;
  for (const [name, prefix] of reads) {
    const stopping = new AbortController();
    const items = ann[name](prefix, { signal: stopping.signal });
    await items.next();
    stopping.abort();
    await assert.rejects(items.next(), { name: "AbortError" });
  }
});

test("the signal of an act or a claim that has succeeded is not aborted", async () => {
  const signals: AbortSignal[] = [];
  for (let n = 0; n < 5; n++) {
    signals.push(await ann.act("strict/s", "look", (act) => act.signal));
    signals.push(await ann.claim("calm", (claim) => claim.signal));
  }
  assert.deepEqual(signals.filter((each) => each.aborted), []);
});

test("a claim overlaps the one around it only under its id", async () => {
  await ann.claim("nest/**", async ({ id }) => {
    await assert.rejects(ann.claim("nest/a", () => 0), Claimed);
    assert.equal(await ann.claim("nest/a", () => 1, { under: id }), 1);
  });
});

test("a wait for a decision outlasts the node's default timeout", async () => {
  await ann.propose("slow", "Go?", ["y", "n"], "n", { electors: ["bob"], within: "7s" });
  assert.equal((await ann.decision("slow", { wait: true, timeout: 200 })).closed, false);
  assert.equal((await ann.decision("slow", { wait: true })).decided, "n");
});

test("an error after a function has run does not say that nothing changed", async () => {
  const closing = async <T>(use: (mesh: Mesh) => Promise<T>) =>
    use(await connect("eva", { node: nodes.address(), timeout: "30s", log: () => undefined }));
  await ann.setLimit("paid", 100);
  await assert.rejects(closing((mesh) => mesh.reserve("paid", 10, (hold) => {
    hold.settle(3);
    return mesh.close().then(() => "receipt");
  }, { id: "r-1" })), { changed: "yes", reservation: "r-1", result: "receipt", message: /r-1/ });
  assert.equal((await ann.settle("r-1", 3)).counted, 3);
  const unsettled = closing((mesh) => mesh.reserve("paid", 10, () => mesh.close().then(() => 1)));
  assert.equal(await unsettled, 1);
  const ran = { changed: "unknown", message: /function has run/ };
  await assert.rejects(ann.act("strict/e", "sell", async (act) => {
    await bob.patch("strict/e", { a: 1 });
    act.set({ a: 2 });
  }), ran);
  await assert.rejects(closing((mesh) =>
    mesh.claim("gone", ({ signal }) => Promise.all([once(signal, "abort"), mesh.close()]))), ran);
});
