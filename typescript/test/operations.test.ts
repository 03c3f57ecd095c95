import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as dial, createServer } from "node:net";
import { after, before, test } from "node:test";
import { z } from "zod";
import type { Batches } from "../src/client/batches.js";
import type { Operations } from "../src/generated/operations.js";
import {
  Agent, BrokenContract, connect, ConnectionLost, Invalid, type Mesh, NotFound, Reject,
  ShareInUse, ValueMismatch,
} from "../src/index.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;
let agent: Agent;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  agent = new Agent("ann", { node: nodes.address(), timeout: "30s", log: () => undefined });
  mesh = agent.mesh;
  agent.skill("double", (n: number, task) => task.step("twice", () => 2 * n));
  agent.skill("refuse", () => Promise.reject(new Reject("no")));
  agent.on("bad", { group: "picky" }, () => Promise.reject(new Reject("no")));
  agent.feature("length", (subject) => subject.length);
  await agent.start();
  await mesh.ensureVectorIndex("doc/", 2);
  await mesh.set("doc/a", { embedding: [1, 0] });
  await mesh.offer("double", 4, { id: "t" });
});
after(() => agent.stop({ grace: 0 }).then(() => nodes.stop()));

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
}

async function each<T, Key extends keyof T>(items: AsyncIterable<T> | Promise<T[]>, key: Key) {
  return (await (items instanceof Promise ? items : all(items))).map((item) => item[key]);
}

async function dead(id: string): Promise<string> {
  await mesh.offer("refuse", null, { id }).catch(() => undefined);
  return id;
}

async function deadEvent(): Promise<string> {
  return String((await eventually(async () => (await all(mesh.deadEvents()))[0])).event.place);
}

const gone = (call: Promise<unknown>) => call.then(() => false, (x) => x instanceof NotFound);
const open = async (id: string) => (await mesh.askHuman("Go?", ["y"], { id, wait: false })).id;
const BYTES = { big: 2n ** 60n, bytes: new Uint8Array([1, 2]) };

/** The compiler demands a use of each generated method. They run in this order, on one node. */
const CASES: Record<Exclude<keyof Operations, keyof Batches>, [() => Promise<unknown>, unknown]> = {
  status: [async () => (await mesh.status()).ready, true],
  metrics: [async () => /^starling_/m.test(await mesh.metrics()), true],
  members: [() => each(mesh.members({ pageSize: 1 }), "state"), ["alive"]],
  agents: [() => each(mesh.agents({ skill: "double" }), "agent"), ["ann"]],
  overview: [async () => (await mesh.overview({ window: 120_000 })).window_ms, 120_000],
  why: [async () => (await mesh.why("doc/a", { limit: 5 })).items.at(-1)?.agent, "ann"],
  causeMap: [async () => (await mesh.causeMap({ since: "1h" })).agents[0]?.agent, "ann"],
  find: [async () => (await mesh.find("doc/a", { max: 1 })).items[0]?.id, "doc/a"],
  sql: [async () => (await mesh.sql("select ? + 1", [2], { maxRows: 1 })).rows, [[3]]],
  sqlSchema: [async () => JSON.stringify(await mesh.sqlSchema()).includes('"tasks"'), true],
  upgradeStatus: [async () => (await mesh.upgradeStatus()).level >= 16, true],
  finishUpgrade: [async () => (await mesh.finishUpgrade({ timeout: "9s" })).level >= 16, true],
  cancelUpgrade: [async () => (await mesh.cancelUpgrade()).level >= 16, true],

  patch: [() => mesh.patch("p/1", BYTES, { ttl: "1h" }).then(() => mesh.get("p/1")), BYTES],
  history: [() => each(mesh.history("p/1"), "agent"), ["ann"]],
  prefixes: [() => each(mesh.prefixes("p", { pageSize: 1 }), "prefix"), ["p/"]],
  keyRule: [async () => (await mesh.keyRule("p/1")).strict, false],
  search: [() => each(mesh.search("doc/", new Float32Array([1, 0]), { k: 1 }), "key"), ["doc/a"]],
  mark: [async () => Math.round(await mesh.mark("m/a", 2, { halfLife: "30d", id: "a" })), 2],
  marks: [() => each(mesh.marks("m/", { top: 1 }), "key"), ["m/a"]],
  conflicts: [() => all(mesh.conflicts("p/")), []],
  escalations: [() => all(mesh.escalations("p/")), []],
  resolveConflict: [() => gone(mesh.resolveConflict("p/1", 1)), true],
  checkPolicy: [async () => (await mesh.checkPolicy({})).warnings, []],
  pushContract: [() => mesh.pushContract("n", { type: "integer" }), "n/1"],
  contract: [async () => (await mesh.contract("n")).schema, { type: "integer" }],
  contracts: [() => each(mesh.contracts(), "contract"), ["n/1"]],
  checkContract: [() => mesh.checkContract("n", "a").catch((x) => x.name), BrokenContract.name],

  setLimit: [async () => (await mesh.setLimit("a/b", "10.5", { unit: "EUR" })).free, 10.5],
  settle: [async () => {
    const id = await mesh.reserve("a/b", 8, (hold) => hold.id, { id: "r" });
    return (await mesh.settle(id, 0.1 + 0.2)).counted;
  }, 0.3],
  returnAmount: [async () => (await mesh.returnAmount("r", 0.1)).counted, 0.2],
  limit: [async () => (await mesh.limit("a/b")).free, 10.3],
  limits: [() => each(mesh.limits("a/"), "unit"), ["EUR"]],
  reconcileLimit: [
    () => mesh.reconcileLimit("a/b", "node0", 1).catch((x) => x.name), ShareInUse.name,
  ],
  removeLimit: [() => mesh.removeLimit("a/b").then(() => gone(mesh.limit("a/b"))), true],
  claims: [() => mesh.claim("port/1", () => each(mesh.claims(), "agent")), ["ann"]],
  leaseInfo: [() => mesh.lease("l/1", async () => (await mesh.leaseInfo("l/1")).holder), "ann"],
  leases: [() => mesh.lease("l/1", () => all(mesh.leases("l/"))), ["l/1"]],
  registerCas: [
    async () => (await mesh.registerCas("r/1", BYTES, { ifVersion: 0, id: "op" })).present, true,
  ],
  registerGet: [async () => (await mesh.registerGet("r/1")).value, BYTES],
  registerSettle: [async () => (await mesh.registerSettle("r/1", "op")).outcome, "applied"],
  registers: [() => all(mesh.registers("r/")), ["r/1"]],
  registerDelete: [async () => (await mesh.registerDelete("r/1")).present, false],
  propose: [
    async () => (await mesh.propose("d", "Go?", ["y", "n"], "n", { electors: ["ann"] })).question,
    "Go?",
  ],
  decisions: [() => all(mesh.decisions("d")), ["d"]],
  vote: [async () => {
    await mesh.vote("d", "y", { reason: "why not" });
    return (await mesh.decision("d", { wait: true })).decided;
  }, "y"],
  questions: [() => open("q1").then(() => each(mesh.questions("q"), "id")), ["q1"]],
  answerQuestion: [async () => (await mesh.answerQuestion("q1", "y")).by, "ann"],
  withdrawQuestion:
    [async () => (await mesh.withdrawQuestion(await open("q2"))).state, "withdrawn"],

  groups: [() => each(mesh.groups(), "group"), ["picky"]],
  deadEvents: [async () => {
    await mesh.publish("bad").then(deadEvent);
    return each(mesh.deadEvents(), "reason");
  }, ["no"]],
  requeueEvents: [() => mesh.requeueEvents("picky"), 1],
  dropDeadEvent: [async () => {
    await mesh.dropDeadEvent("picky", await deadEvent());
    return all(mesh.deadEvents());
  }, []],
  resetGroup: [() => mesh.resetGroup("picky", "start").then(deadEvent).then(Boolean), true],
  removeGroup: [() => gone(mesh.removeGroup("other")), true],
  messages: [
    () => mesh.send("ann", 1, { id: "m" }).then(() => each(mesh.messages({ wait: "9s" }), "id")),
    ["m"],
  ],
  acknowledge: [() => mesh.acknowledge("m").then(() => all(mesh.messages({ unread: true }))), []],
  message: [async () => (await mesh.message("m", { to: "ann" })).data, 1],
  getFeature: [async () => (await mesh.getFeature("length", "abc", { maxAge: 0 })).value, 3],
  features: [() => each(mesh.features(), "name"), ["length"]],
  featureValues: [() => each(mesh.featureValues("length"), "subject"), ["abc"]],
  removeFeatureValue: [() => mesh.removeFeatureValue("length", "abc"), true],
  removeFeature: [() => mesh.removeFeature("other"), false],

  task: [async () => (await mesh.task("t")).result, 8],
  tasks: [() => each(mesh.tasks({ skill: "double", state: "done" }), "key"), ["t"]],
  taskCounts: [async () => (await mesh.taskCounts({ skill: "double" })).done, 1],
  taskStep: [async () => (await mesh.taskStep("t", "twice", { returns: z.number() })).value, 8],
  taskCost: [async () => JSON.stringify(await mesh.taskCost("t")).includes('"ann"'), true],
  taskLocks: [() => all(mesh.taskLocks("a")), []],
  cancel: [async () => (await mesh.cancel((await mesh.submit("x")).id, "no")).state, "cancelled"],
  strandedTasks: [async () => (await mesh.strandedTasks("double")).items, []],
  bids: [async () => (await mesh.bids("double", 1)).items.map((x) => x.agent), ["ann"]],
  pause: [async () => (await mesh.pause("llm", "1h", { reason: "busy" })).until_at !== null, true],
  pauses: [() => each(mesh.pauses(), "agent"), ["ann"]],
  resume: [async () => [await mesh.resume("llm"), await mesh.resume("llm")], [true, false]],
  schedule: [async () => {
    const options = { every: "300d", catchUp: 0, within: "1d" };
    const set = await mesh.schedule("s/1", "sync", 7, options);
    return [set.payload, set.agent, set.catch_up_ms, set.deadline_ms];
  }, [7, "ann", 0, 864e5]],
  pauseSchedule: [async () => (await mesh.pauseSchedule("s/1")).paused, true],
  runSchedule: [async () => (await mesh.runSchedule("s/1")).skill, "sync"],
  resumeSchedule: [async () => (await mesh.resumeSchedule("s/1")).paused, false],
  scheduleInfo: [async () => (await mesh.scheduleInfo("s/1")).every_ms, 300 * 864e5],
  schedules: [() => each(mesh.schedules("s/"), "name"), ["s/1"]],
  unschedule: [() => mesh.unschedule("s/1").then(() => all(mesh.schedules())), []],
  deadLetter: [async () => (await mesh.deadLetter(await dead("d1"))).state, "dead"],
  deadLetters: [() => each(mesh.deadLetters(), "key"), ["d1"]],
  dropDeadLetter: [() => mesh.dropDeadLetter("d1").then(() => all(mesh.deadLetters())), []],
  requeueDeadLetter: [async () => (await mesh.requeueDeadLetter(await dead("d2"))).key, "d2"],
  requeueWithDependents:
    [async () => (await mesh.requeueWithDependents(await dead("d3"))).count, 1],
};

for (const [name, [use, expected]] of Object.entries(CASES)) {
  test(`mesh.${name}() works at a node`, async () => assert.deepEqual(await use(), expected));
}

test("a listing continues over pages, and after a cursor", async () => {
  for (const key of ["k/a/1", "k/b/1", "k/c/1"]) await mesh.set(key, 1);
  const found = await each(mesh.prefixes("k/", { pageSize: 1 }), "prefix");
  assert.deepEqual(found, ["k/a/", "k/b/", "k/c/"]);
  const keys = await each(mesh.list("k/", { after: "k/c/1", reverse: true }), "key");
  assert.deepEqual(keys, ["k/b/1", "k/a/1"]);
});

test("an unknown option, a bad value and an aborted signal are refused", async () => {
  await assert.rejects(mesh.mark("a", 1, { half_life: 5 } as object), /half_life .* not supported/);
  await assert.rejects(mesh.pause("llm", "soon"), Invalid);
  await assert.rejects(mesh.registerCas("r/1", 1, { ifVersion: undefined }), Invalid);
  await assert.rejects(mesh.taskStep("t", "twice", { returns: z.string() }), ValueMismatch);
  assert.equal((await mesh.registerGet("absent", { returns: z.string() })).value, null);
  await assert.rejects(mesh.pauses({ signal: AbortSignal.abort(new Error("stop")) }), /stop/);
});

test("a request whose response is lost is sent again only with a key", async (t) => {
  let losses = 0;
  const proxy = createServer((client) => {
    const node = dial(nodes.address().slice(5));
    client.on("error", () => undefined).on("close", () => node.destroy()).pipe(node);
    node.on("data", (data) => (losses-- > 0 ? client.destroy() : client.write(data)));
  }).listen(`${nodes.folder}/proxy.sock`);
  await once(proxy, "listening");
  const lossy = await connect("bob", { node: `unix:${nodes.folder}/proxy.sock`, timeout: "30s" });
  t.after(() => lossy.close().then(() => proxy.close()));
  losses = 1;
  await assert.rejects(lossy.mark("lost", 1, { halfLife: "30d" }), ConnectionLost);
  losses = 1;
  assert.equal(Math.round(await lossy.mark("lost", 1, { halfLife: "30d", id: "b" })), 2);
  losses = 1;
  assert.equal((await lossy.registerCas("lost", 1, { ifVersion: 0 })).outcome, "applied");
});

test("marks and elements that a retried step adds count once", async () => {
  agent.skill("retried", { backoffMin: 1 }, (_: null, task) => task.step("add", async () => {
    await mesh.mark("once", 1, { halfLife: "30d" });
    await mesh.insert("once/set", "a");
    if (task.attempt === 1) throw new Error("again");
  }));
  await mesh.offer("retried");
  assert.deepEqual((await each(mesh.marks("once"), "strength")).map(Math.round), [1]);
  assert.equal((await all(mesh.history("once/set"))).length, 1);
});
