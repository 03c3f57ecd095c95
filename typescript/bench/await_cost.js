// The CPU time of an `await` in a process with an agent, as a ratio to that in a process that only
// uses one AsyncLocalStorage. It needs a running node: node bench/await_cost.js [ROUNDS].
//
// Each round starts one process of each kind in turn, and the result is the median of the ratios.
// The agent has run a task with a step and a race, and another of its tasks waits meanwhile.
import { AsyncLocalStorage } from "node:async_hooks";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer, get } from "node:http";
import process from "node:process";
import { fileURLToPath } from "node:url";

const AWAITS = 100_000;
const PASSES = 8;

/** Microseconds of CPU time for each await, in the pass that was disturbed least. */
async function measure() {
  const next = async (number) => number + 1;
  const pass = async () => {
    const before = process.cpuUsage();
    for (let number = 0; number < AWAITS;) number = await next(number);
    const { user, system } = process.cpuUsage(before);
    return (user + system) / AWAITS;
  };
  let least = Infinity;
  for (let count = 0; count < PASSES; count++) least = Math.min(least, await pass());
  return least;
}

async function withAgent(work) {
  const { Agent } = await import("starling-mesh");
  const agent = new Agent(`await-cost-${process.pid}`, { log() {} });
  const skill = agent.skill(agent.name, { suspendAfter: "1h" }, async (role, task) => {
    await Promise.race([task.step("step", () => 1), task.sleep("limit", "1h")]);
    if (role === "waits") await task.sleep("rest", "1h");
    return role === "measures" ? measure() : null;
  });
  await agent.start();
  const waiting = await agent.mesh.submit(skill, "waits");
  await agent.mesh.offer(skill, "ends");
  const cost = await work(() => agent.mesh.offer(skill, "measures"));
  await agent.mesh.cancel(waiting.id);
  await agent.stop();
  return cost;
}

/** Node.js 20 copies the store to each promise, which is slower once it has also seen sockets. */
async function afterRequest() {
  const server = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const options = { host: "127.0.0.1", port: server.address().port, agent: false };
  const [response] = await once(get(options), "response");
  await once(response.resume(), "end");
  await once(server.close(), "close");
  return measure();
}

const kinds = {
  storage: () => new AsyncLocalStorage().run({}, afterRequest),
  "storage without I/O": () => new AsyncLocalStorage().run({}, measure),
  host: () => withAgent(measure),
  handler: () => withAgent((inHandler) => inHandler()),
};

const [word = "5"] = process.argv.slice(2);
if (word in kinds) {
  process.stdout.write(String(await kinds[word]()));
} else {
  const costOf = (kind) =>
    Number(execFileSync(process.execPath, [fileURLToPath(import.meta.url), kind]));
  const rounds = Array.from({ length: Number(word) }, () => Object.keys(kinds).map(costOf));
  const median = (numbers) => numbers.sort((a, b) => a - b)[numbers.length >> 1].toFixed(2);
  for (const [index, kind] of Object.keys(kinds).entries()) {
    const ratio = median(rounds.map((costs) => costs[index] / costs[0]));
    process.stdout.write(`${kind}: ${median(rounds.map((x) => x[index]))} µs, ratio ${ratio}\n`);
  }
}
