// The clients ts and ioredis. client_loop.py describes the protocol. The third argument is the
// folder of the compiled package, or the one in which ioredis is installed.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const [name, address, folder] = process.argv.slice(2);
const { values, vector } = JSON.parse(readFileSync("inputs.json", "utf8"));
const SQL_KEY = "select value->>'$.n' from state where key = 'many/0000005'";
const SQL_SCAN = "select count(*) from state where key like 'many/%' and value->>'$.n' < 5";
const value = (size, n) => ({ ...values[size], n });
const fifty = (make) => Array.from({ length: 50 }, (_, i) => make(i));

async function valuesOf(items) {
  const found = [];
  for await (const item of items) found.push(item.value);
  return found;
}

async function startAgent(arrived) {
  const { Agent } = await import(`${folder}/index.js`);
  const agent = new Agent("ts", { node: address, timeout: "120s" });
  agent.skill("ts.echo", (data) => data);
  agent.skill("ts.bid", { bid: () => ({ cost: 1 }) }, (data) => data);
  agent.skill("ts.parent", (data, task) => task.offer("ts.echo", data));
  agent.skill("ts.steps", async ([size, n], task) => {
    let result;
    for (let i = 0; i < 10; i++) {
      result = await task.step(`step ${i}`, () => value(size, 10 * n + i));
    }
    return (result.n - 9) / 10;
  });
  agent.on("job.ts", { group: "ts", from: "start" }, (event) => arrived(event.data));
  agent.onMail((message) => arrived(message.data));
  await agent.start();
  return agent.mesh;
}

async function starlingCells() {
  let arrived, watch;
  const mesh = await startAgent((data) => arrived(data));
  const delivery = async (send) =>
    (await Promise.all([new Promise((resolve) => (arrived = resolve)), send()]))[0];
  return {
    get: (s) => mesh.get(`value/${s}`),
    set: (s, n) => mesh.set(`value/${s}`, value(s, n)),
    update: (s, n) => mesh.update(`value/${s}`, (old) => ({ ...old, n })),
    patch: (s, n) => mesh.patch(`value/${s}`, { n }),
    ls: (c) => valuesOf(mesh.list(`${c}/`)),
    members: (c) => mesh.get(`set/${c}`),
    insert: (c, n) => mesh.insert(`inserts/${c}`, `e${n % 10}`),
    "50-inserts": (c) =>
      mesh.write(fifty((i) => ({ key: `inserts/${c}`, action: "insert", value: `e${i}` }))),
    add: () => mesh.add("counter", 1),
    history: (s) => valuesOf(mesh.history(`history/${s}`)),
    watch: async (s, n) => {
      await mesh.set("watch/ts", value(s, n));
      watch ??= mesh.watch("watch/ts");
      return (await watch.next()).value.value;
    },
    publish: (s, n) => mesh.publish("note", value(s, n)),
    consume: (s, n) => delivery(() => mesh.publish("job.ts", value(s, n))),
    send: (s, n) => mesh.send("absent", value(s, n)),
    mail: (s, n) => delivery(() => mesh.send("ts", value(s, n))),
    offer: (s, n) => mesh.offer("ts.echo", value(s, n)),
    bids: (s, n) => mesh.offer("ts.bid", value(s, n)),
    subtask: (s, n) => mesh.offer("ts.parent", value(s, n)),
    "10-steps": (s, n) => mesh.offer("ts.steps", [s, n]),
    ask: async (s, n) => (await mesh.ask("ts.echo", value(s, n))).value,
    "task-counts": () => mesh.taskCounts(),
    "strict-set": (s, n) => mesh.set("strict/a", value(s, n)),
    latest: () => mesh.get("strict/a", { latest: true }),
    transaction: (_, n) =>
      mesh.transact(["strict/b", "strict/c"], (keys) => {
        keys.set("strict/b", n);
        keys.set("strict/c", n);
      }),
    lease: () => mesh.lease("lease/ts", () => true, { timeout: "120s" }),
    claim: (_, n) => mesh.claim(`claim/ts/${n}`, () => true),
    reserve: () => mesh.reserve("budget", 1, () => true),
    vote: async () => (await mesh.decide("Go?", ["yes", "no"], { electors: ["helper"] })).decided,
    mark: () => mesh.mark("mark/1"),
    marks: () => mesh.marks("mark/", { top: 10 }),
    why: async () => (await mesh.why("story")).items,
    "sql-key": async () => (await mesh.sql(SQL_KEY)).rows,
    "sql-scan": async () => (await mesh.sql(SQL_SCAN)).rows,
    search: () => mesh.search("vector/", vector),
  };
}

function redisCells() {
  const { Redis } = createRequire(`${folder}/`)("ioredis");
  const client = new Redis(address);
  const text = (s, n) => JSON.stringify(value(s, n));
  const get = async (s) => JSON.parse(await client.get(`value/${s}`));
  return {
    get,
    set: (s, n) => client.set(`value/${s}`, text(s, n)),
    update: async (s, n) => client.set(`value/${s}`, JSON.stringify({ ...(await get(s)), n })),
    ls: async (c) => Object.values(await client.hgetall(c)).map((each) => JSON.parse(each)),
    members: (c) => client.smembers(`set/${c}`),
    insert: (c, n) => client.sadd(`inserts/${c}`, n),
    "50-inserts": (c, n) => client.sadd(`inserts/${c}`, fifty((i) => `${n}/${i}`)),
    add: () => client.incr("counter"),
    publish: (s, n) => client.xadd("notes", "MAXLEN", "~", 10, "*", "data", text(s, n)),
    consume: async (s, n) => {
      await client.xadd("jobs", "*", "data", text(s, n));
      const streams = await client.xreadgroup("GROUP", "all", "one", "STREAMS", "jobs", ">");
      const [id, [, data]] = streams[0][1][0];
      await client.xack("jobs", "all", id);
      return JSON.parse(data);
    },
    mark: () => client.zincrby("marks", 1, "mark/1"),
  };
}

try {
  const cells = name === "ts" ? await starlingCells() : redisCells();
  for await (const line of createInterface({ input: process.stdin })) {
    const [feature, argument, first, count] = line.split(" ");
    const [call, end] = [cells[feature], Number(first) + Number(count)];
    const [before, began] = [process.cpuUsage(), performance.now()];
    let result;
    for (let n = Number(first); n < end; n++) result = await call(argument, n);
    const [cpu, elapsed] = [process.cpuUsage(before), performance.now() - began];
    console.log(JSON.stringify([(cpu.user + cpu.system) / 1e6, elapsed / 1e3, result]));
  }
} catch (error) {
  console.error(`${name}: ${error}`);
  process.exitCode = 1;
}
process.exit();
