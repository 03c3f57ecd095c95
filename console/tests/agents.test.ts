// What the console shows of model agents, ordered tasks, tracebacks and stopped tasks.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type * as Api from "../src/openapi";
import { automatic, openAiResponse, record, runChat, runStranded } from "./agents";
import { type Group, group, type Tab } from "./browser";
import { runTeam } from "./costs";
import { reaches } from "./durable";
import { inspect, ONE_LOOK, SMALL_LOOKS } from "./inspect";
import { type Mesh, until } from "./mesh";

const plain = (text: string) => text;
const PACKAGES = "/venv/lib/python3.12/site-packages";
const frame = (file: string, name: string) => `  File "${file}", line 7, in ${name}\n    go()\n`;
const TRACEBACK = [
  "Traceback (most recent call last):\n",
  frame(`${PACKAGES}/starling/runs.py`, "run_handler"),
  frame("/usr/lib/python3.12/asyncio/tasks.py", "wait_for"),
  frame("/srv/starling/shop/desk.py", "reply"),
  frame(`${PACKAGES}/agents/run.py`, "run_turn"),
  "  [7 frames of libraries are omitted]\n",
  frame(`${PACKAGES}/agents/tool.py`, "invoke_tool"),
  frame("/srv/starling/shop/desk.py", "refund"),
  frame(`${PACKAGES}/httpx/_client.py`, "send"),
  "httpx.ConnectError: refused\n",
].join("");

type Handler = (work: Api.Assignment) => Promise<[verb: string, fields: object]>;

/** Runs one task of a new skill, which is also its key, and opens its page. */
async function openAfter(mesh: Mesh, tab: Tab, skill: string, handler: Handler): Promise<void> {
  await mesh.serve({ skill, agent: "support" }, 1, {
    task: async (work: Api.Assignment) => {
      const [verb, fields] = await handler(work);
      return mesh.ask(`POST /v1/tasks/${work.id}/${verb}`, { epoch: work.epoch, ...fields });
    },
  });
  await mesh.ask("POST /v1/tasks", { skill, key: skill });
  await reaches(
    mesh,
    skill,
    (task) => task.state === "done" || task.why === "human" || !!task.cause,
  );
  await tab.go("tasks", { id: skill });
  await tab.page.getByRole("heading", { level: 2, name: skill }).waitFor();
}

async function checkAiSdk({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("the steps of an agent of the Vercel AI SDK are messages too", async () => {
    const content = [
      { type: "text", text: "Let me look." },
      { type: "tool-call", toolName: "look_up", input: '{"order":"o-17"}' },
    ];
    const usage = { inputTokens: { total: 700 }, outputTokens: { total: 20 } };
    await openAfter(mesh, tab, "vercel", async (work) => {
      await record(mesh, work, [
        [automatic("desk.model"), { sdk: "ai", content, usage, response: { modelId: "m-1" } }, 9],
        [automatic("desk.look_up"), { tool: "look_up", arguments: "{}", output: "lost" }, 2],
      ]);
      return ["finish", {}];
    });
    await totals(tab, /m-1.*700.*20/);
    await messages(tab).nth(1).waitFor();
    assert.deepEqual(await messages(tab).allTextContents(), [
      'deskm-1700 in, 20 out · 9 msLet me look.callslook_up{"order": "o-17"}',
      "look_upreturned2 mslost",
    ]);
  });
}

const totals = (tab: Tab, text: RegExp) => tab.page.locator(".totals", { hasText: text }).waitFor();
const messages = (tab: Tab) =>
  tab.page.getByRole("list", { name: "Messages" }).getByRole("listitem");

async function checkMessages({ mesh, check }: Group, tab: Tab): Promise<void> {
  const { page } = tab;
  await check("the steps of agents are text, tool calls, models and tokens", async () => {
    await tab.go("tasks", { id: "chat-1" });
    await totals(tab, /gpt-4.1-mini, small-1Responses3Tool calls2.*2,114.*1,024.*72.*70 ms/);
    assert.deepEqual(await messages(tab).allTextContents(), [
      "supportgpt-4.1-mini812 in, 30 out · 40 msI am sorry.\nLet me look." +
        'callslook_up{"order": "o-17"}',
      'look_upreturned2 ms{"item": "teapot"}',
      "clerksmall-1400 in, 12 out · 20 msReasoningThe amount is small.I will refund it." +
        'callsrefund{"amount": 40}',
      "refundfailedthe bank is closed",
      "supportgpt-4.1-mini902 in, 30 out · 10 msPlease try tomorrow.",
    ]);
    await page.getByRole("button", { name: "clerk.model.request" }).click();
    await tab.reads('"model_name": "small-1"');
    assert.doesNotMatch(await page.locator(".details").innerText(), /null|\\"|add_items/);
    await page.getByRole("button", { name: "List all 7 steps" }).click();
    await page.getByRole("button", { name: "support.add_items" }).waitFor();
    await page.getByText("My teapot is broken.", { exact: true }).waitFor();
  });
  await check("the bar of a step is as long as the step took", async () => {
    await openAfter(mesh, tab, "timed", async (work) => {
      await new Promise((resume) => setTimeout(resume, 300));
      await record(mesh, work, [
        ["slow", 1, 200],
        ["quick", 2, 100],
      ]);
      return ["finish", {}];
    });
    const width = async (name: string) =>
      Number(
        await page.locator(".timeline g", { hasText: name }).locator("rect").getAttribute("width"),
      );
    // On a slow machine the axis is so long that both bars have the least width.
    assert.ok(Math.abs(Math.max((await width("slow")) / 2, 3) - (await width("quick"))) < 0.01);
  });
  await check("the messages in the result of a graph are shown", async () => {
    const ai = {
      type: "ai",
      content: [{ type: "text", text: "Let me look." }],
      response_metadata: { model_name: "large-2" },
      tool_calls: [{ name: "look_up", args: { order: "o-17" } }],
      usage_metadata: { input_tokens: 700, output_tokens: 20 },
    };
    const tool = { type: "tool", name: "look_up", content: '{"item": "teapot"}', status: "error" };
    const said = [{ type: "human", content: "Where is it?" }, ai, tool];
    const result = { messages: said.map((each) => ({ additional_kwargs: {}, ...each })) };
    await openAfter(mesh, tab, "graph", async () => ["finish", { result }]);
    await totals(tab, /large-2.*700.*20/);
    assert.deepEqual(await messages(tab).allTextContents(), [
      "UserWhere is it?",
      'Modellarge-2700 in, 20 outLet me look.callslook_up{"order": "o-17"}',
      'look_upfailed{"item": "teapot"}',
    ]);
  });
  await check("values that only resemble messages leave the page intact", async () => {
    const odd = { kind: "response", parts: [null, { part_kind: "text", content: {} }], usage: [] };
    await openAfter(mesh, tab, "odd", async (work) => {
      await record(mesh, work, [
        [automatic("a.model"), odd],
        [automatic("a.model", 2), { object: "response", output: 7, usage: { input_tokens: "x" } }],
        [automatic("a.tool"), { kind: "constructor" }],
      ]);
      return ["finish", { result: { messages: [1, null] } }];
    });
    await totals(tab, /Responses2.*not reported/);
    tab.assertNoFault();
  });
}

async function checkLargeTask({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("a task with 1,000 steps and 3 MB draws little, and has whole totals", async () => {
    const result = 'a "line"\n'.repeat(333_333);
    await openAfter(mesh, tab, "long", async (work) => {
      for (let turn = 1; turn <= 111; turn++) {
        const internal = [1, 2, 3, 4, 5, 6, 7].map((n) => automatic(`a.event_${n}`, turn));
        await Promise.all(internal.map((name) => record(mesh, work, [[name, null]])));
        await record(mesh, work, [
          [automatic("a.model", turn), openAiResponse(`Turn ${turn}`, 1000, ["read", {}])],
          [automatic("a.read", turn), { tool: "read", arguments: "{}", output: "a page" }],
        ]);
      }
      await record(mesh, work, [[automatic("a.dump"), { kind: "tool_return", result }]]);
      return ["finish", { result }];
    });
    await totals(tab, /Responses111Tool calls111Input tokens111,000/);
    await tab.reads(/dumpreturned 3\.\d MiB.*last 256 of 1,000 steps/s);
    await tab.page.getByRole("button", { name: "a.dump" }).click();
    const offers = tab.page.getByRole("button", { name: /^Download all 4,000,\d+ characters/ });
    await offers.waitFor();
    assert.ok((await tab.page.locator(".details").innerText()).length < 20_000);
    const download = tab.page.waitForEvent("download");
    await tab.page.getByRole("button", { name: "Download all 2,999,997 characters" }).click();
    assert.ok(readFileSync(await (await download).path(), "utf8") === result);
    await inspect(tab, "agent-long", ONE_LOOK);
  });
}

async function checkTroubles({ mesh, check }: Group, tab: Tab): Promise<void> {
  const { page } = tab;
  await check("a traceback begins with the user's frames", async () => {
    const failure = { reason: "refused", retry: false, traceback: TRACEBACK, choices: [] };
    await openAfter(mesh, tab, "broken", async () => ["fail", failure]);
    const shown = page.locator("pre", { hasText: "Traceback" });
    const names = (await shown.innerText()).match(/(\d frames )?in \w+$/gm);
    assert.deepEqual(names, ["in reply", "9 frames in agents", "in refund", "in send"]);
    await inspect(tab, "traceback");
    await page.getByRole("button", { name: "Show the frames of libraries" }).click();
    assert.equal(await shown.textContent(), TRACEBACK);
  });
  await check("the overview has the failures and durations of each skill", async () => {
    await tab.go("overview");
    const row = page.getByRole("group", { name: "Skills" }).getByRole("row", { name: /^broken/ });
    await row.filter({ hasText: /^broken01100 %([\d.]+ m?s){3}––$/ }).waitFor();
    await row.getByRole("link").click();
    await page.getByRole("heading", { level: 2, name: "broken" }).waitFor();
  });
  await check("the overview counts a sleeping task without its build, and accepts", async () => {
    await tab.go("overview");
    const card = page.getByRole("region", { name: "Stranded tasks" });
    await tab.reads(/1 task of pay-invoice.*starling task accept --skill pay-invoice/s);
    await inspect(tab, "stranded", SMALL_LOOKS);
    await card.getByRole("button", { name: "Accept…" }).click();
    await tab.confirm();
    await card.waitFor({ state: "detached" });
  });
  await check("a stopped task shows its builds, and goes on after the chosen rename", async () => {
    await mesh.ask("POST /v1/events", { type: "invoice.sent" });
    const item = page.getByRole("listitem").filter({ has: page.locator("[href*=diverged]") });
    await item.getByRole("link").click();
    await page.getByRole("button", { name: "Stopped 1" }).waitFor();
    const listed = page.getByRole("list", { name: "Tasks", exact: true }).getByRole("link");
    assert.match((await listed.textContent()) ?? "", /invoice-9stopped/);
    await listed.click();
    await tab.reads(/Build51b0c4ab.*Stopped atcharge 'card'.*9f2c41d7.*starling task accept/s);
    await inspect(tab, "stopped", SMALL_LOOKS);
    await page.getByRole("button", { name: "Accept…" }).click();
    assert.equal(await page.getByRole("radio", { checked: true }).count(), 0);
    await page.getByRole("radio", { name: /--rename/ }).check();
    await inspect(tab, "accept", SMALL_LOOKS);
    await tab.confirm();
    await reaches(mesh, "invoice-9", (task) => task.result === "paid by pay");
  });
  await check("a task leads to the one that it waits behind, which is woken", async () => {
    await tab.go("tasks", { id: "chat-3" });
    await tab.reads(/Order keyann/);
    assert.equal(await page.getByRole("button", { name: "Wake…" }).count(), 0);
    await page
      .getByRole("list", { name: "Waits" })
      .getByRole("link", { name: /chat-2/ })
      .click();
    const { executions } = await mesh.ask<Api.Task>("GET /v1/tasks/chat-2");
    await page.getByRole("button", { name: "Wake…" }).click();
    await tab.confirm();
    await reaches(mesh, "chat-2", (task) => task.executions > executions);
  });
  await check("a question leads to its task", async () => {
    const question = { question: "Refund o-17?", options: ["yes", "no"] };
    const wait = { name: "allow", kind: "human", question };
    await openAfter(mesh, tab, "asking", async () => ["suspend", { wait }]);
    await until("the question", async () => {
      return (await mesh.ask<Api.HumanQuestionPage>("GET /v1/questions")).open > 0;
    });
    await tab.go("inbox");
    const link = page.getByRole("link", { name: "asking asking" });
    await link.waitFor();
    await inspect(tab, "question-of-task");
    await link.click();
    await page.getByRole("heading", { level: 2, name: "asking" }).waitFor();
  });
}

async function checkCosts({ mesh, check }: Group, tab: Tab): Promise<void> {
  const rows = (name: string) =>
    tab.page.getByRole("group", { name }).locator("tbody tr").allTextContents();
  await check("a task shows its fresh start, and its cost with that of its subtasks", async () => {
    await tab.go("tasks", { id: await runTeam(mesh) });
    await tab.reads(/dear started the task afresh, because cheap declined: “not sure enough”/);
    await totals(tab, /Input tokens5,650Output tokens615Requests5Subtasks3Offer to result/);
    const timeless = (await rows("Cost by agent and model")).map((row) =>
      row.replace(/\d[\d.]* m?s/, " "),
    );
    const used = [
      "cheap small-11900040",
      "dear large-223,3001,000455",
      "librarian small-121,4500120",
    ];
    assert.deepEqual(timeless, used);
    assert.deepEqual(await rows("Cost by limit"), ["cheapllm9400", "dearllm3,7550"]);
    assert.equal((await rows("Cost by task")).length, 4);
    await tab.page.getByRole("region", { name: "Cost" }).scrollIntoViewIfNeeded();
    await inspect(tab, "cost");
  });
}

group("agents and deploys", async (context) => {
  const { mesh, open } = context;
  const tab = await open(mesh.link);
  await tab.shows("Overview");
  await Promise.all([runChat(mesh, plain), runStranded(mesh, plain)]);
  await checkMessages(context, tab);
  await checkAiSdk(context, tab);
  await checkTroubles(context, tab);
  await checkCosts(context, tab);
  await checkLargeTask(context, tab);
});
