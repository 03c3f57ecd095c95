import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text as textOf } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type ModelMessage, Output, stepCountIs, tool, ToolLoopAgent } from "ai";
import { z } from "zod";
import { durable, type DurableOptions, type Generating, toolStep } from "../src/ai/index.js";
import {
  connect, Decline, LimitReached, type Mesh, OutputCollector, Reject, Retry, type Task,
} from "../src/index.js";
import { FakeTask } from "../src/testing/index.js";
import { agentAt } from "./harness.js";
import { delta, event, modelAt, refusal, type Reply, serveModel } from "./model_server.js";
import { type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

const inputSchema = z.object({});

function asking(agent: Generating, options?: DurableOptions) {
  return async (prompt: string, task: Task) =>
    (await durable(task, agent as ToolLoopAgent, options).generate({ prompt })).text;
}

test("an agent that is killed in its 90th of 100 tool calls repeats no request", async (t) => {
  const { url, requests } = await serveModel(t, ({ messages }) => {
    const number = messages.filter((each) => each.role === "tool").length + 1;
    return number > 100 ? "I have counted." : [["count", { number }]];
  });
  const start = (...more: string[]) => {
    const script = fileURLToPath(new URL("counting_agent.js", import.meta.url));
    const env = { ...nodes.environment, STARLING_NODE: nodes.address() };
    const worker = spawn(process.execPath, [script, url, ...more], { env });
    t.after(() => worker.kill("SIGKILL"));
    return { worker, lines: textOf(worker.stdout) };
  };
  const { id } = await mesh.submit("count", "Count to 100.");
  const first = start("90");
  await once(first.worker, "exit");
  const second = start();
  assert.equal(await mesh.result(id), "I have counted.");
  second.worker.kill("SIGKILL");
  const calls = `${await first.lines}${await second.lines}`.trim().split("\n");
  assert.equal(requests.length, 101); // as many as an undisturbed agent makes
  assert.deepEqual([calls.length, new Set(calls).size, calls[89]], [101, 100, calls[90]]);
  assert.equal((await mesh.taskCost(id)).input_tokens, 1010);
});

test("a task waits out an outage without an attempt, and takes the broken text back", async (t) => {
  const broken: Reply = (response) =>
    response.write(delta({ content: "Wrong " }), () => response.destroy());
  const replies = [refusal(429, {}, { "retry-after-ms": "1" }), broken, "Owls do migrate."];
  const { model } = await serveModel(t, (_, count) => replies[count - 1] ?? "");
  const agent = agentAt(t, nodes.address());
  const options = { attempts: 1, backoffMin: 1, backoffMax: 1 };
  const owl = new ToolLoopAgent({ id: "owl", model });
  agent.skill("owls", options, asking(owl, { stream: true, budget: "tokens" }));
  await agent.start();
  const path = { limit: "tokens" };
  await mesh.call("POST /v1/limits/{limit}", { path, body: { amount: 100 } });
  const [{ id }, seen] = [await mesh.submit("owls", "Do owls migrate?"), new OutputCollector()];
  for await (const chunk of mesh.output(id)) seen.add(chunk);
  assert.deepEqual(seen.chunks.map((chunk) => chunk.data), ["Owls ", "do ", "migrate."]);
  assert.equal(Number((await mesh.call("GET /v1/limits/{limit}", { path })).spent), 15);
  assert.match((await mesh.task(id)).steps.at(-1)?.name ?? "", /^owl\.model-[0-9a-f]{16}-1$/);
});

test("another bidder starts afresh after a request that can never succeed", async (t) => {
  for (const [name, cost, reply] of [["small", 1, refusal(400)], ["large", 9, "fits"]] as const) {
    const { model } = await serveModel(t, () => reply);
    const agent = agentAt(t, nodes.address(), name);
    agent.skill("long", { bid: { cost } }, asking(new ToolLoopAgent({ model })));
    await agent.start();
  }
  assert.equal(await mesh.offer("long", "A long text.", { attempts: 1 }), "fits");
});

test("the status and the codes of an error decide whether the task waits", async (t) => {
  const streamed = (error: object): Reply => (response) => response.end(event({ error }));
  const unused = { "x-ratelimit-limit-tokens": "9", "x-ratelimit-remaining-tokens": "9" };
  const cases: [Reply, string][] = [
    [refusal(503, {}, { "retry-after": "7" }), "Retry 7000"],
    [refusal(429, { code: "insufficient_quota" }), "Retry 0"],
    [refusal(400, { code: "ThrottlingException" }), "Retry 0"],
    [streamed({ message: "something broke" }), "Retry 0"],
    [refusal(404), "Decline"],
    [refusal(429, { type: "tokens" }, unused), "Decline"],
    [streamed({ message: "too long", code: "context_length_exceeded" }), "Decline"],
    [refusal(401), "other"],
    [refusal(400, { message: "Your credit balance is too low" }), "other"],
  ];
  const { model, requests } = await serveModel(t, (_, count) => cases[count - 1]?.[0] ?? "");
  const verdictOn = async (own: typeof model) => {
    const handler = asking(new ToolLoopAgent({ model: own }), { stream: true });
    const error: unknown = await new FakeTask("Hi").run(handler).catch((x) => x);
    if (error instanceof Retry && error.retryFor === 3_600_000) return `Retry ${error.after}`;
    return error instanceof Decline && error.final ? "Decline" : "other";
  };
  for (const [index, [, expected]] of cases.entries()) {
    assert.equal(await verdictOn(model), expected, `case ${index}`);
  }
  assert.equal(requests.length, cases.length);
  const gone = await serveModel(t, () => (response) => response.destroy());
  assert.equal(await verdictOn(modelAt(gone.url)), "Retry 0");
});

test("a budget stops an agent, also in a tool's agent, and needs the usage", async (t) => {
  const { model, requests } = await serveModel(t, ({ messages }) =>
    (messages[0]?.content === "inner" ? "done" : [["delegate", {}]]));
  const execute = () => asking(new ToolLoopAgent({ id: "inner", model }))("inner", toolStep().task);
  const lead = new ToolLoopAgent({ model, tools: { delegate: tool({ inputSchema, execute }) } });
  const task = new FakeTask("outer", { limits: { tokens: 40 } });
  await assert.rejects(task.run(asking(lead, { budget: "tokens" })), LimitReached);
  assert.deepEqual([task.spent, requests.length, task.usage.length], [{ tokens: 45 }, 3, 3]);
  const choices = [{ message: { content: "free" }, finish_reason: "stop" }];
  const free = await serveModel(t, () => (response) => response.end(JSON.stringify({ choices })));
  const handler = asking(new ToolLoopAgent({ model: free.model }), { budget: "tokens" });
  await assert.rejects(new FakeTask("Hi").run(handler), /reported no tokens/);
});

test("the model gets a tool's error, but a signal leaves even the last turn", async (t) => {
  const { model, requests } = await serveModel(t, (_, count) =>
    (count === 1 ? [["bank", {}], ["look", {}]] : count === 2 ? refusal(401) : [["stop", {}]]));
  let calls = 0;
  const throwing = (error: Error) =>
    tool({ inputSchema, execute: (): Promise<string> => (calls++, Promise.reject(error)) });
  const look = tool({ inputSchema, async *execute() { yield* ["early", { z: 1, a: 2 }]; } });
  const tools = { bank: throwing(new URIError("closed")), stop: throwing(new Reject()), look };
  const handler = asking(new ToolLoopAgent({ model, tools, stopWhen: stepCountIs(2) }));
  const task = new FakeTask("Hi");
  await assert.rejects(task.run(handler), /refused/);
  await assert.rejects(task.run(handler), Reject);
  assert.deepEqual(requests[2], requests[1]);
  const results = requests[2]?.messages.slice(2).map((message) => message.content);
  assert.match(String(results), /^(URIError: )?closed,\{"z":1,"a":2\}$/);
  assert.equal(calls, 2);
});

test("invalid output is asked for again, and the model of prepareStep is durable", async (t) => {
  const { model, requests } = await serveModel(t, (_, count) => (count === 1 ? "?" : '{"n": 1}'));
  const output = Output.object({ schema: z.object({ n: z.number() }) });
  const agent = new ToolLoopAgent({ model: modelAt(""), output, prepareStep: () => ({ model }) });
  const task = new FakeTask("Hi");
  const handler = async (prompt: string, own: Task) =>
    (await durable(own, agent).generate({ prompt })).output;
  await assert.rejects(task.run(handler), /No object generated/);
  assert.deepEqual([await task.run(handler), await task.run(handler)], [{ n: 1 }, { n: 1 }]);
  assert.deepEqual([requests.length, task.usage.length], [2, 2]);
});

test("an approved tool runs once, although each run makes new ids for approvals", async (t) => {
  const { model, requests } = await serveModel(t, (_, n) => (n === 1 ? [["pay", {}]] : "Paid."));
  let paid = 0;
  const pay = tool({ inputSchema, needsApproval: true, execute: () => ++paid });
  const agent = new ToolLoopAgent({ model, tools: { pay } });
  const handler = async (content: string, task: Task) => {
    const messages: ModelMessage[] = [{ role: "user", content }];
    const first = await durable(task, agent).generate({ messages });
    const { approvalId = "" } = first.content.find((x) => x.type === "tool-approval-request") ?? {};
    const approved = (await task.askHuman("allow", "Pay?", ["yes", "no"])).answer === "yes";
    const answer = { type: "tool-approval-response", approvalId, approved } as const;
    messages.push(...first.response.messages, { role: "tool", content: [answer] });
    return (await durable(task, agent).generate({ messages })).text;
  };
  const task = new FakeTask("Pay me.", { answers: { allow: "yes" } });
  assert.deepEqual([await task.run(handler), await task.run(handler)], ["Paid.", "Paid."]);
  assert.deepEqual([paid, requests.length], [1, 2]);
});

test("a task cannot start afresh once its first tool has begun", async (t) => {
  const { model } = await serveModel(t, () => [["pay", {}], ["pay", {}]]);
  const seen: unknown[] = [];
  const execute = async () => {
    seen.push((await mesh.task("payout")).repeatable);
    return { id: 5n }; // the step then has no result either
  };
  const agent = agentAt(t, nodes.address());
  const tools = { pay: tool({ inputSchema, execute }) };
  agent.skill("payout", asking(new ToolLoopAgent({ model, tools })));
  await agent.start();
  await assert.rejects(mesh.offer("payout", "Pay.", { id: "payout" }), /is not JSON/);
  seen.push((await mesh.task("payout")).repeatable);
  assert.deepEqual(seen.map(Boolean), [false, false, false]);
});

test("a timeout or an abort ends a replay where it has ended the first run", async (t) => {
  const { model, requests } = await serveModel(t, () => [["pay", {}]]);
  let [abort, paid] = [(): void => undefined, 0];
  const signalFor = (name: string) => {
    const controller = new AbortController();
    abort = () => controller.abort(new DOMException("stop", name));
    return controller.signal;
  };
  t.mock.method(AbortSignal, "timeout", () => signalFor("TimeoutError"));
  const pay = tool({
    inputSchema,
    execute(_, { abortSignal }) {
      abort();
      return (paid += Number(abortSignal?.aborted));
    },
  });
  const cases: [name: string, settings: object, call: () => object][] = [
    ["AbortError", {}, () => ({ abortSignal: signalFor("AbortError") })],
    ["TimeoutError", {}, () => ({ timeout: 60_000 })],
    ["TimeoutError", { timeout: { stepMs: 60_000 } }, () => ({})],
  ];
  for (const [index, [name, settings, call]] of cases.entries()) {
    const agent = new ToolLoopAgent({ model, tools: { pay }, ...settings });
    const handler = async (prompt: string, task: Task) => {
      const why = await durable(task, agent).generate({ prompt, ...call() }).catch((x) => x.name);
      return [why, await task.step("tell", () => why)];
    };
    const task = new FakeTask("Pay.");
    for (let run = 0; run < 2; run++) assert.deepEqual(await task.run(handler), [name, name]);
    assert.deepEqual([paid, requests.length], [index + 1, index + 1]);
  }
});

test("a signal that is aborted only in a replay does not undo a recorded run", async (t) => {
  const { model } = await serveModel(t, (_, n) => (n === 1 ? [["pay", {}]] : "Paid."));
  const tools = { pay: tool({ inputSchema, execute: () => 1 }) };
  const [agent, caller] = [new ToolLoopAgent({ model, tools }), new AbortController()];
  const handler = async (prompt: string, task: Task) =>
    (await durable(task, agent).generate({ prompt, abortSignal: caller.signal })).text;
  const task = new FakeTask("Pay.");
  await task.run(handler);
  caller.abort();
  assert.equal(await task.run(handler), "Paid.");
});

test("a tool's result arrives whole, or is refused", async (t) => {
  const { model } = await serveModel(t, ({ messages }) => messages[2]?.content ?? [["get", {}]]);
  const resultOf = (value: unknown) => {
    const tools = { get: tool({ inputSchema, execute: () => ({ value }) }) };
    return new FakeTask("Hi").run(asking(new ToolLoopAgent({ model, tools })));
  };
  for (const value of [new Map([[1, 2]]), new Set([1]), new Error("x"), Promise.resolve(1)]) {
    await assert.rejects(resultOf(value), new RegExp(`"get".*type ${value.constructor.name}`));
  }
  class Price {
    readonly #cents = 5;
    get cents() { return this.#cents; }
  }
  assert.equal(await resultOf([new Price(), new Date(0), new Float32Array([1])]),
    '{"value":[{"cents":5},"1970-01-01T00:00:00.000Z",[1]]}');
});
