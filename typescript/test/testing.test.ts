import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import {
  Agent, DeadLettered, Invalid, LimitReached, NoSuchOption, Reject, Retry, type Task,
} from "../src/index.js";
import { FakeTask, PrivateMesh } from "../src/testing/index.js";
import { eventually, PROGRAM } from "./nodes.js";

process.env.STARLING_PROGRAM = PROGRAM;

const shop = new Agent("shop", { node: "unix:/nowhere" });
const refund = shop.skill("refund", { input: z.object({ euros: z.number() }) }, (input, task) =>
  task.lock("order", "order/1", () => task.reserve("money", "refunds", 80, async (held) => {
    const vote = await task.decide("vote", "Pay?", ["yes", "no"], { electors: ["risk"] });
    const review = await task.askHuman("review", "Pay?", ["yes", "no"]);
    const euros = vote.decided === "yes" && review.answer === "yes" ? input.euros : 0;
    await task.step("pay", () => euros);
    held.settle(euros);
    return euros;
  })));

test("a fake task takes its outcomes from the options, and counts what is spent", async () => {
  const paid = new FakeTask({ euros: 30 }, { answers: { vote: "yes", review: "yes" } });
  assert.equal(await paid.run(refund), 30);
  assert.deepEqual([paid.spent, paid.steps.pay], [{ refunds: 30 }, 30]);
  const unanswered = new FakeTask({ euros: 30 });
  assert.deepEqual([await unanswered.run(refund), unanswered.spent], [0, { refunds: 0 }]);
  const poor = new FakeTask({ euros: 30 }, { limits: { refunds: 79 } });
  await assert.rejects(poor.run(refund), LimitReached);
  const misspelt = new FakeTask({ euros: 1 }, { answers: { vote: "?" } });
  await assert.rejects(misspelt.run(refund), NoSuchOption);
  await assert.rejects(new FakeTask({ euros: "x" as never }).run(refund), /Reject.*at euros/);
});

test("a fake task keeps its lock while a slow step runs", async () => {
  const slow = shop.skill("slow", (_, task) =>
    task.lock("dock", "dock/1", () => task.step("load", () => sleep(50, "loaded"))));
  assert.equal(await new FakeTask(null).run(slow), "loaded");
});

test("a second run of a fake task replays steps and fallbacks, and retries the rest", async () => {
  const effects: string[] = [];
  const task = new FakeTask(null);
  const handler = async (_: null, own: Task) => {
    const step = (name: string, fails: boolean) => own.step(name, async () => {
      effects.push(name);
      await own.emit(name);
      if (fails) throw new Error(name);
    });
    await own.emit("start");
    await step("card", true).catch(() => step("invoice", false));
    await step("mail", own.attempt === 1);
  };
  await assert.rejects(task.run(handler), /mail/);
  await task.run(handler);
  assert.deepEqual(effects, ["card", "invoice", "mail", "mail"]);
  assert.deepEqual(task.output, ["start", "invoice", "mail"]);
  const changed = (_: null, own: Task) => own.step("audit", () => 1);
  await assert.rejects(task.run(changed), /would stop the task: "audit" comes before/);
});

test("the retry of a fake task's step repeats only the nested step that has failed", async () => {
  const effects: string[] = [];
  const task = new FakeTask(null);
  await task.run((_, own) => own.step("outer", async () => {
    await own.step("first", () => effects.push("first"));
    await own.step("second", () => assert.ok(effects.push("second") > 2));
  }, { attempts: 2, backoff: "1h" }));
  assert.deepEqual(effects, ["first", "second", "second"]);
  assert.deepEqual(task.sleeps, { "outer/retry-1": 3_600_000 });
});

test("in a fake task, an event wins against a sleep, and each is taken once", async () => {
  const handler = async (_: null, task: Task) => {
    const got: unknown[] = [];
    for (const n of [1, 2]) {
      const race = new AbortController();
      got.push(await Promise.race([
        task.sleep(`nap-${n}`, "7d", race).then(() => "late"),
        task.waitEvent(`paid-${n}`, "paid", { signal: race.signal }).then((x) => x?.data),
      ]));
      race.abort();
    }
    return [...got, await task.waitEvent("last", "paid", { timeout: "1d" })];
  };
  const task = new FakeTask(null, { events: [{ type: "other" }, { type: "paid", data: 7 }] });
  assert.deepEqual(await task.run(handler), [7, "late", null]);
  assert.deepEqual(task.sleeps, { "nap-2": 7 * 86_400_000 });
  const waiting = new FakeTask(null).run((_, own) => own.waitEvent("paid", "paid"));
  await assert.rejects(waiting, /would never end/);
});

test("a fake task runs subtasks, saves and passes signals on, but has no mesh", async () => {
  const double = (number: number) => {
    if (number < 0) throw new Reject("negative");
    return 2 * number;
  };
  const task = new FakeTask(21, { skills: { double }, steps: { quote: 5 } });
  const handler = async (number: number, own: Task) => {
    if (own.saved) return [own.saved, await own.step("quote", () => 0)];
    await assert.rejects(own.offer("double", -1), DeadLettered);
    await own.save(await own.offer("double", number));
    throw new Retry();
  };
  await assert.rejects(task.run(handler), Retry);
  assert.deepEqual(await task.run(handler), [42, 5]);
  await assert.rejects(new FakeTask(null).run(() => shop.mesh.set("key", 1)), /PrivateMesh/);
});

test("an agent on a private mesh outlasts faults, and the mesh leaves no files", async (t) => {
  const mesh = await PrivateMesh.start();
  t.after(() => mesh.close());
  const agent = new Agent("risk", { node: `unix:${mesh.folder}/absent`, log: () => undefined });
  agent.skill("double", (number: number) => 2 * number);
  await mesh.serve(agent, { node: 2 });
  const client = await mesh.connect("eva", { timeout: "30s" });
  await mesh.kill(3);
  assert.deepEqual((await mesh.nodes()).map((node) => node.running), [true, true, false]);
  await mesh.slow(1, 2, "5ms");
  assert.equal(await client.offer("double", 21), 42);
  await mesh.cut(2);
  await mesh.heal();
  await client.set("greeting", "hello");
  assert.match((await mesh.run("get", "greeting", "--node", mesh.address())).stdout, /hello/);
  await mesh.close();
  assert.ok(!existsSync(mesh.folder));
  await assert.rejects(PrivateMesh.start({ nodes: 0 }), Invalid);
});

test("a private mesh ends with a killed test, and says if the program is missing", async () => {
  const code = `import { PrivateMesh } from "${import.meta.resolve("../src/testing/index.js")}";
    console.log((await PrivateMesh.start({ nodes: 1 }).catch((x) => ({ folder: x }))).folder);
    process.stdin.resume();`;
  const firstLine = async (env: NodeJS.ProcessEnv) => {
    const child = spawn(process.execPath, ["--input-type=module", "-e", code], { env });
    const [line] = await once(child.stdout, "data");
    child.kill("SIGKILL");
    return String(line).trim();
  };
  const folder = await firstLine(process.env);
  assert.match(folder, /^\/.*starling-\w+$/);
  await eventually(() => !existsSync(folder));
  assert.match(await firstLine({ STARLING_PROGRAM: "/nowhere" }), /not start.*STARLING_PROGRAM/);
});
