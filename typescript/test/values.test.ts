import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, test } from "node:test";
import { generateText, streamText } from "ai";
import { MockLanguageModelV3 } from "ai/test";
import { z } from "zod";
import {
  type Agent, connect, type Mesh, type SkillHandler, type Stored, TextNotUtf8,
} from "../src/index.js";
import { asStored } from "../src/values.js";
import { agentAt } from "./harness.js";
import { type Nodes, startNodes } from "./nodes.js";

const ONCE = { attempts: 1, suspendAfter: 0 };
const CUT = "tea🍵".slice(0, 4);
let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

test("an instance is stored with its getters, and refused if it hides data", () => {
  class Price {
    readonly #cents = 250;
    get cents() { return this.#round(this.#cents); }
    get absent() { throw new Error("there is none"); }
    #round(cents: number) { return Math.round(cents); }
  }
  class Offer extends Price {
    item = "tea";
    describe() { return this.item; }
  }
  class Account {
    id = 1;
    readonly #balance = 5;
    balance() { return this.#balance; }
  }
  class Saved extends Account {
    toJSON() { return this.balance(); }
  }
  const secrets = new WeakMap<object, number>();
  class Compiled {
    read() { return secrets.get(this); }
  }
  const lazy = Object.defineProperty({}, "text", { get: () => "hello" });
  const stored = asStored([new Offer(), new Saved(), lazy]);
  assert.deepEqual(stored, [{ cents: 250, item: "tea" }, 5, { text: "hello" }]);
  assert.throws(() => asStored({ in: new Account() }), /Account cannot be stored.*#balance/);
  assert.throws(() => asStored(new Compiled()), /shows no data/);
});

test("a step returns the text of generateText, and refuses an unfinished stream", async (t) => {
  const agent = agentAt(t, nodes.address());
  const model = new MockLanguageModelV3({
    doGenerate: {
      content: [{ type: "text", text: "good morning" }], warnings: [],
      finishReason: { unified: "stop", raw: "stop" },
      usage: {
        inputTokens: { total: 3, noCache: 3, cacheRead: 0, cacheWrite: 0 },
        outputTokens: { total: 2, text: 2, reasoning: 0 },
      },
    },
  });
  const ask = agent.skill("ask", ONCE, async (prompt: string, task) => {
    const reply = await task.step("ask", () => generateText({ model, prompt }));
    await task.sleep("nap", 5);
    return [reply.text.toUpperCase(), reply.usage.outputTokens, reply.steps[0]?.text];
  });
  agent.skill("stream", ONCE, (_, task) =>
    task.step("ask", () => streamText({ model, prompt: "Hi", onError() {} })));
  await agent.start();
  assert.deepEqual(await mesh.offer(ask, "Hi"), ["GOOD MORNING", 2, "good morning"]);
  assert.equal(model.doGenerateCalls.length, 1);
  await assert.rejects(mesh.offer("stream"), /cannot be stored/);
});

test("the types of inputs, results, steps and subtasks are those that arrive", async (t) => {
  const agent = agentAt(t, nodes.address());
  const due = agent.skill("due", () => ({ day: new Date(0), list: [undefined], n: 5n }));
  const parse = agent.skill("parse", { input: z.coerce.date() }, (day) => day.getTime());
  const typed = agent.skill("typed", ONCE, async (_: void, task) => {
    const { day, list, n } = await task.offer(due);
    const none: null = await task.step("none", () => undefined);
    const vector: number[] = await task.step("vector", () => new Float32Array([1]));
    const bytes: Uint8Array = await task.step("bytes", () => new ArrayBuffer(1));
    assert.deepEqual(bytes, new Uint8Array(1));
    return [day.slice(0, 4), list satisfies null[], BigInt(n) + 1n, none, vector] as const;
  });
  await agent.start();
  const result: readonly [string, null[], number | bigint, null, number[]] =
    await mesh.offer(typed);
  assert.deepEqual(result, ["1970", [null], 6, null, [1]]);
  assert.equal(await mesh.offer(parse, new Date(7)), 7);
});

/** It is never called. The compiler fails unless it rejects each marked line. */
export async function mistakes(agent: Agent, map: Stored<Map<1, 1>>, big: Stored<bigint>) {
  // @ts-expect-error A date arrives as a string.
  agent.skill("a", (order: { day: Date }) => order.day);
  // @ts-expect-error A small bigint arrives as a number.
  agent.skill("b", { slots: 2 }, (amount: bigint) => amount);
  const dated = agent.skill("c", { input: z.object({ day: z.date() }) }, ({ day }) => day);
  // @ts-expect-error The validator would get a string.
  await mesh.offer(dated, { day: new Date() });
  const optional = agent.skill("d", (name?: string) => name);
  // @ts-expect-error The handler would get null.
  await mesh.offer(optional);
  // @ts-expect-error A Map is refused.
  map.get(1);
  // @ts-expect-error It may be a number.
  void (big + 1n);
  agent.skill("f", async (_, task) =>
    (await task.askHuman("pay", "Pay?", ["yes", "no"], { default: "no" })).answer === "yes");
  interface Order { id: string; note?: string; lines: { count: number }[]; more: unknown }
  const serve = <Input>(handler: SkillHandler<Input, number>) => agent.skill("e", handler);
  await mesh.offer(serve((order: Order) => order.lines.length), { id: "", lines: [], more: 1 });
}

test("a missing value suits void, optional and default, and null stays null", async (t) => {
  const agent = agentAt(t, nodes.address());
  const nothing = agent.skill("void", { ...ONCE, input: z.void() }, async (_, task) =>
    String(await task.step("none", () => undefined, { returns: z.string().optional() })));
  const count = agent.skill("count", { input: z.number().default(3) }, (n) => n);
  const limit = agent.skill("limit", { input: z.number().nullable().default(3) }, (n) => n);
  agent.skill("needed", { input: z.number() }, (n) => n);
  await agent.start();
  assert.equal(await mesh.offer(nothing), "undefined");
  assert.deepEqual([await mesh.offer(count), await mesh.offer(limit, null)], [3, null]);
  await assert.rejects(mesh.offer("needed"), /received null/);
});

test("a validator's output reaches every run as it is", async (t) => {
  const [agent, seen] = [agentAt(t, nodes.address()), [] as unknown[]];
  const settings: Record<string, unknown> = Object.freeze({ rate: 2 });
  const loop: Record<string, unknown> = {};
  loop.self = loop;
  const input = z.string().transform((text) => ({
    small: BigInt(text), wei: 10n ** 30n, large: 2 ** 60, settings, loop,
    random: [BigInt(`0x${randomBytes(16).toString("hex")}`)],
  }));
  agent.skill("amounts", { ...ONCE, input }, async (order, task) => {
    seen.push(order);
    assert.deepEqual([order.small, order.wei, order.large], [5n, 10n ** 30n, 2 ** 60]);
    assert.ok(order.settings === settings && order.loop === loop);
    await task.sleep("nap", 5);
  });
  await agent.start();
  await mesh.offer("amounts", "5");
  assert.deepEqual(seen, [seen[0], seen[0]]);
});

test("half a character is replaced wherever a task sends it", async (t) => {
  const agent = agentAt(t, nodes.address());
  let calls = 0;
  agent.skill("echo", (text: string) => text);
  agent.skill("cut", ONCE, async (_, task) => {
    await task.progress(CUT);
    const page = await task.step(CUT, async () => {
      calls++;
      await agent.mesh.set(CUT, CUT);
      for (const piece of [CUT, `${"🍵".slice(1)} ${CUT}`, "!"]) await task.emit(piece);
      return { [CUT]: CUT };
    }, { attempts: 1 });
    await task.lock(`lock ${CUT}`, CUT, () => task.sleep(`nap ${CUT}`, 5));
    return [page, await task.offer("echo", CUT), await agent.mesh.get(CUT)];
  });
  await agent.start();
  const result = await mesh.offer("cut", null, { id: "cut" });
  assert.deepEqual([result, calls], [[{ "tea\ufffd": "tea\ufffd" }, "tea\ufffd", "tea\ufffd"], 1]);
  const chunks = [];
  for await (const chunk of mesh.output("cut")) chunks.push(chunk.data);
  assert.deepEqual(chunks, ["tea", "🍵 tea", "\ufffd!"]);
  await assert.rejects(mesh.set("cut", { "\ud83c": 1, "\ud83d": 2 }), TextNotUtf8);
});

test("a deep schema is published in parts, and left out if it cannot be divided", async (t) => {
  const agent = agentAt(t, nodes.address(), "deep");
  let [input, deepDefault]: [z.ZodType, unknown] = [z.enum(["innermost"]), 1];
  for (let level = 0; level < 20; level++) {
    input = z.object({ next: z.union([z.string(), z.array(input)]) });
    deepDefault = [deepDefault];
  }
  agent.skill("deep", { input }, () => "deep");
  agent.skill("odd", { input: z.unknown().meta({ examples: deepDefault }) }, () => "odd");
  await agent.start();
  const results = [await mesh.offer("deep", { next: "" }), await mesh.offer("odd")];
  assert.deepEqual(results, ["deep", "odd"]);
  assert.match(agent.lines.join("\n"), /^skill odd: .* too deep[^\n]*$/);
  const tools = JSON.stringify(await mesh.call("GET /v1/tools", { query: { skills: ["deep"] } }));
  assert.match(tools, /innermost/);
  const parts = Array.from(tools.matchAll(/#\/\$defs\/([\w-]+)/g), ([, name]) => `"${name}":`);
  assert.ok(parts.length > 0 && parts.every((part) => tools.includes(part)));
});
