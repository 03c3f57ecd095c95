// The callers and workers of `bench/steps --typescript`: steps_roles.js ROLE ADDRESS STEPS PEERS.
// bench/steps_roles.py describes what they do. Both languages read the same monotonic clock.
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import { createRequire } from "node:module";
import process from "node:process";
import { createInterface } from "node:readline";
import { Agent, connect } from "starling-mesh";

const [role, address, count, peers] = process.argv.slice(2);
const STEPS = Array.from({ length: Number(count) }, (_, number) => `step-${number}`);
const SLOTS = 256;

const now = () => Number(process.hrtime.bigint()) / 1e9;
const say = (line) => process.stdout.write(`${line}\n`);

async function chain(number, step) {
  for (const name of STEPS) number = await step(name, () => number + 1);
  return number;
}

async function keepCalling(call, begin, end) {
  const latencies = [];
  for (let number = 1, called; (called = now()) < end; number++) {
    const result = await call(number);
    if (result !== number + STEPS.length) throw new Error(`task ${number} returned ${result}`);
    const ended = now();
    if (begin <= ended && ended < end) latencies.push(ended - called);
  }
  return latencies;
}

async function obey(call) {
  say("ready");
  for await (const line of createInterface(process.stdin)) {
    const [begin, end, length] = line.split(" ").map(Number);
    const loops = Array.from({ length }, () => keepCalling(call, begin, end));
    say(JSON.stringify((await Promise.all(loops)).flat()));
  }
}

function post(options, value) {
  return new Promise((resolve, reject) => {
    const request = http.request(options, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk) => (text += chunk));
      response.on("end", () =>
        response.statusCode === 200 ? resolve(JSON.parse(text)) : reject(new Error(text)),
      );
    });
    request.on("error", reject).end(JSON.stringify(value));
  });
}

const roles = {
  async starling_caller() {
    const mesh = await connect("caller", { node: address });
    await obey((number) => mesh.offer("chain", number));
  },

  async starling_worker() {
    const agent = new Agent("worker", { node: address });
    agent.skill("chain", { slots: SLOTS }, (number, task) =>
      chain(number, (name, work) => task.step(name, work)),
    );
    await agent.start();
    say("ready");
  },

  // Restate's own client uses fetch, which is slower than node:http and lacks Unix sockets.
  async restate_caller() {
    const options = {
      agent: new http.Agent({ keepAlive: true }),
      socketPath: address,
      method: "POST",
      path: "/steps/chain",
      headers: { "content-type": "application/json" },
    };
    await obey((number) => post(options, number));
  },

  async restate_worker() {
    process.env.RESTATE_LOGGING = "WARN"; // by default it logs each invocation
    const restate = createRequire(`${peers}/`)("@restatedev/restate-sdk");
    const handlers = {
      chain: (context, number) => chain(number, (name, work) => context.run(name, work)),
    };
    const services = [restate.service({ name: "steps", handlers })];
    const server = http2.createServer(restate.createEndpointHandler({ services }));
    await once(server.listen(Number(address), "127.0.0.1"), "listening");
    say("ready");
  },
};

await roles[role]();
