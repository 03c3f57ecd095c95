// Each action has its effect in the mesh, and each state without data says what is wrong.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type * as Api from "../src/openapi";
import { type Group, group, type Tab } from "./browser";
import { reaches } from "./durable";
import { inspect } from "./inspect";
import { until } from "./mesh";
import { runStory } from "./story";

const MISSING = "0".repeat(64);

// An address, and what the screen says about it.
const NOTHING_THERE: [screen: string, query: Record<string, string>, text: string][] = [
  ["tasks", { q: "reprice", state: "dead" }, "No dead task matches “reprice”"],
  ["tasks", { id: MISSING }, "task_not_found"],
  ["inbox", { id: "absent" }, "question_missing"],
  ["why", { thing: "absent" }, "No step concerns “absent”"],
  ["records", { key: "absent" }, "This key has no value"],
  ["records", { key: ".." }, "a browser cannot request"],
  ["events", { group: "absent" }, "No group is named “absent”"],
  ["limits", { name: "absent" }, "limit_missing"],
  ["agents", { name: "absent" }, "no activity of “absent”"],
  ["nodes", { name: "absent" }, "“absent”"],
  ["find", { q: "absent" }, "“absent”"],
  ["absent", {}, "The console has no screen at this address"],
];

async function act(tab: Tab, label: string, fields: Record<string, string> = {}): Promise<void> {
  await tab.page.getByRole("button", { name: `${label}…` }).click();
  for (const [name, text] of Object.entries(fields)) {
    await tab.page.getByRole("dialog").getByLabel(name).fill(text);
  }
  await inspect(tab, `action-${label.replace(/\W+/g, "").toLowerCase()}`);
  await tab.confirm();
}

async function checkTasks({ mesh, check }: Group, tab: Tab): Promise<void> {
  const ofSkill = async (skill: string) =>
    (await mesh.ask<Api.TaskPage>("GET /v1/tasks", { newest: true, skill })).items;
  const open = async (skill: string) => {
    const { id } = await until(`a task ${skill}`, async () => (await ofSkill(skill))[0]);
    await tab.go("tasks", { id });
    await tab.page.getByRole("heading", { level: 2, name: skill }).waitFor();
    return () => mesh.ask<Api.Task>(`GET /v1/tasks/${id}`);
  };
  await check("a waiting task is cancelled with a reason", async () => {
    const task = await open("clear-customs");
    await act(tab, "Cancel", { Reason: "not an export" });
    await tab.reads("The task was cancelled. “not an export”");
    assert.equal((await task()).state, "cancelled");
    await inspect(tab, "task-cancelled");
  });
  await check("a dead task is requeued", async () => {
    const task = await open("print-label");
    const { executions } = await task();
    await act(tab, "Requeue");
    await until("another execution", async () => (await task()).executions > executions);
  });
  await check("a finished task is offered again with its payload", async () => {
    const { id } = await (await open("book-carrier"))();
    await act(tab, "Offer again");
    const again = await until("the new task", async () => {
      return (await ofSkill("book-carrier")).find((task) => task.id !== id);
    });
    assert.ok(tab.page.url().endsWith(again.id));
    await tab.reads(/"order": "o-17".*"booked"/s);
  });
}

async function checkSteps({ check }: Group, tab: Tab): Promise<void> {
  const list = (name: string) => tab.page.getByRole("list", { name, exact: true });
  await check("a suspended task shows its steps, and leads to its subtasks and back", async () => {
    await tab.go("tasks", { id: "o-19" });
    const story = /Attempt \d: suspended.*Step quote.*Step cool-off: woke up.*Resumed.*box 4/;
    await tab.page.getByRole("img", { name: story }).waitFor();
    await list("Waits").getByText("An event about “o-19”").waitFor();
    await tab.page.getByText("Air freight is the fastest.", { exact: true }).waitFor();
    await list("Subtasks").getByRole("link", { name: /pack/ }).click();
    await tab.page.getByRole("heading", { level: 2, name: "pack" }).waitFor();
    await inspect(tab, "subtask");
    await tab.page.locator(".strip").getByRole("link", { name: "ship-order o-19" }).click();
    await list("Waits")
      .getByRole("link", { name: /approval/ })
      .click();
    await tab.page.getByRole("heading", { name: "Ship o-19 abroad?" }).waitFor();
  });
  await check("the filter for stuck tasks lists only those", async () => {
    await tab.go("tasks");
    await tab.page.getByRole("button", { name: "Stuck" }).click();
    await tab.page.getByRole("button", { name: "Stuck 1" }).waitFor();
    assert.match((await list("Tasks").getByRole("link").textContent()) ?? "", /parcel-19stuck/);
    await tab.page.getByRole("button", { name: /^Dead [1-9]/ }).waitFor();
  });
}

async function checkRepairs({ mesh, check }: Group, tab: Tab): Promise<void> {
  const { page } = tab;
  const dies = (id: string, runs: number) =>
    reaches(mesh, id, (task) => task.state === "dead" && task.executions > runs);
  await check("a dead letter shows where it failed, and is requeued from a step", async () => {
    const { id, executions } = await dies("label-17", 0);
    await tab.go("tasks", { id });
    await tab.reads(/in the step “print”.*feed_paper.*layout.*340.ms/s);
    await page.getByRole("button", { name: "layout" }).click();
    await tab.reads(`${id}/layout"`);
    await inspect(tab, "task-failed");
    await page.getByRole("button", { name: "Requeue from a step…" }).click();
    await page.getByRole("dialog").getByRole("combobox").selectOption("layout");
    await inspect(tab, "action-fromstep");
    await tab.confirm();
    await dies(id, executions);
    await tab.go("why", { thing: id });
    await tab.reads("Steps of print-label");
    await page.getByRole("button", { name: "layout" }).click();
    await tab.reads(`${id}/layout/restart-`);
    await inspect(tab, "why-steps");
  });
  await check("the overview leads to dead letters, and those that match are requeued", async () => {
    const keys = ["batch-1", "batch-2", "other"];
    for (const key of keys) await mesh.ask("POST /v1/tasks", { skill: "print-label", key });
    const [first, second, other] = await Promise.all(keys.map((key) => dies(key, 0)));
    await tab.go("overview");
    await page.getByRole("link", { name: /^Tasks failed [1-9]/ }).click();
    await page.getByLabel("Filter by skill").fill("batch-");
    await page.getByRole("button", { name: "Dead 2" }).waitFor();
    await act(tab, "Requeue all listed");
    await dies("batch-1", Number(first?.executions));
    await dies("batch-2", Number(second?.executions));
    assert.equal((await dies("other", 0)).executions, other?.executions);
  });
  await check("a hold is settled", async () => {
    await tab.go("limits", { name: "goodwill" });
    await act(tab, "Settle", { Spent: "12.5" });
    await tab.reads(/Spent12\.50?.EUR/);
  });
}

async function checkGraphs({ mesh, check }: Group, tab: Tab): Promise<void> {
  const boxes = tab.page.getByRole("list", { name: "Tasks of the graph" }).getByRole("link");
  await check("a graph leads to the dead letter, which is requeued with dependents", async () => {
    await tab.go("tasks", { id: "invoice" });
    await boxes.filter({ hasText: /^page-finance/ }).waitFor();
    assert.equal(await boxes.count(), 5);
    await inspect(tab, "graph");
    await boxes.filter({ hasText: /^priceDead/ }).click();
    await tab.page.getByRole("heading", { level: 2, name: "close-day price" }).waitFor();
    await act(tab, "Requeue with dependents");
    await reaches(mesh, "invoice", (task) => task.state === "done");
    await boxes.filter({ hasText: /^invoiceDone/ }).waitFor();
  });
  await check("a large graph is drawn up to 3 levels and 12 tasks on each side", async () => {
    const add = (key: string, after: string[]) =>
      mesh.ask("POST /v1/tasks", { skill: "sort", key, after });
    for (let link = 0; link < 6; link++) await add(`c-${link}`, link ? [`c-${link - 1}`] : []);
    for (let leaf = 0; leaf < 14; leaf++) await add(`leaf-${leaf}`, ["c-5"]);
    await tab.go("tasks", { id: "c-5" });
    await tab.reads("Only the nearest tasks are drawn");
    await until("16 boxes", async () => (await boxes.count()) === 3 + 1 + 12);
    await tab.page.getByRole("list", { name: "Waits" }).getByText("sort c-4").waitFor();
    await inspect(tab, "graph-large");
  });
}

async function checkEvents({ mesh, check }: Group, tab: Tab): Promise<void> {
  let handled = 0;
  await mesh.follow("GET /v1/groups/archive/serve", { type: "parcel.*" }, 1, {
    work: ({ id }: { id: string }) => {
      const verdict = ++handled === 1 ? { end: "reject", reason: "disk full" } : { end: "done" };
      return mesh.ask("POST /v1/groups/archive/report", { id, ...verdict });
    },
  });
  await tab.go("events", { group: "archive" });
  await tab.reads("archive parcel.*");
  await mesh.ask("POST /v1/events", { id: "sent-17", type: "parcel.sent" });
  await check("the dead letters of a group are requeued", async () => {
    await tab.reads("disk full");
    await act(tab, "Requeue");
    await until("the second delivery", async () => handled >= 2);
  });
  await check("a reset refuses a wrong time, and repeats the events", async () => {
    await tab.page.getByRole("button", { name: "Reset…" }).click();
    const dialog = tab.page.getByRole("dialog");
    assert.match((await dialog.textContent()) ?? "", /skips earlier events.*dead letters/);
    await dialog.getByLabel("From").fill("2100-01-01T10:00");
    await dialog.locator("[type=submit]").click();
    await dialog.getByRole("alert").waitFor();
    assert.match(tab.faults.splice(0).join(), /^400 for \S+reset$/);
    await inspect(tab, "action-refused");
    await tab.page.keyboard.press("Escape");
    await act(tab, "Reset", { From: "2020-01-01T10:00" });
    await until("the third delivery", async () => handled >= 3);
  });
}

async function checkConflict({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("a story is exported as OTLP", async () => {
    await tab.go("why", { thing: "promise/o-17" });
    const download = tab.page.waitForEvent("download");
    await tab.page.getByRole("button", { name: "Export OTLP" }).click();
    const text = readFileSync(await (await download).path(), "utf8");
    assert.ok(JSON.parse(text).resourceSpans.length > 0);
    assert.match(text, /Ann ordered a kettle/);
  });
  await check("the root of a trace shows its reason once", async () => {
    await tab.page.getByRole("list", { name: "Steps" }).getByRole("link").first().click();
    const details = tab.page.locator(".aside dl", { hasText: "Ann ordered a kettle" });
    assert.equal((await details.textContent())?.split("Ann ordered").length, 2);
  });
  await check("one value of a conflict is taken", async () => {
    await tab.go("records", { key: "promise/o-17" });
    await act(tab, "Take “next-day”", { Reason: "we promised it" });
    await tab.page.getByText("at the same time").waitFor({ state: "hidden" });
    await tab.reads("we promised it");
    assert.match(await mesh.run("get", "promise/o-17"), /^"?next-day"?\n$/);
  });
}

async function checkInbox({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("a question offers every field of its evidence", async () => {
    const fields = Array.from({ length: 40 }, (_, index) => [`f${index + 10}`, `v${index + 10}`]);
    const value = { ...Object.fromEntries(fields), total: `${"9".repeat(100)} EUR` };
    await mesh.ask("PUT /v1/state/order/o-18", { value }, 5);
    const id = await mesh.question({ question: "Refund o-18?", keys: [{ key: "order/o-18" }] });
    await tab.go("inbox", { id });
    await tab.page.getByRole("button", { name: "Show all 41 fields" }).click();
    await tab.reads(/v49.*9{100} EUR/s);
    await inspect(tab, "evidence");
  });
  await check("a free answer is read like a value on the command line", async () => {
    for (const [typed, stored] of Object.entries({ "1.10": "1.10", "1.5": 1.5, "007": "007" })) {
      const id = await mesh.question({ question: `Is it ${typed}?`, options: [] });
      await tab.go("inbox", { id });
      await tab.page.getByRole("heading", { name: `Is it ${typed}?` }).waitFor();
      await tab.page.getByRole("textbox", { name: "Answer" }).fill(typed);
      await tab.page.getByRole("button", { name: /^Answer as/ }).click();
      await tab.reads("You answered");
      assert.equal((await mesh.ask<Api.HumanQuestion>(`GET /v1/questions/${id}`)).answer, stored);
    }
  });
}

group("actions and states", async (context) => {
  const { mesh, check, open } = context;
  const tab = await open(mesh.link);
  await tab.shows("Overview");
  await runStory(mesh);
  await checkTasks(context, tab);
  await checkSteps(context, tab);
  await checkRepairs(context, tab);
  await checkGraphs(context, tab);
  await checkEvents(context, tab);
  await checkConflict(context, tab);
  await checkInbox(context, tab);

  for (const [index, [screen, query, text]] of NOTHING_THERE.entries()) {
    await check(`${screen} says: ${text}`, async () => {
      await tab.go(screen, query);
      await tab.reads(text);
      await inspect(tab, `nothing-${index}-${screen}`);
    });
  }

  await check("the screens name a node that is cut off", async () => {
    await mesh.run("dev", "cut", "4", "--timeout", "60s");
    await tab.go("overview");
    await tab.reads(/dev-4 (did not respond|is dead)/);
    await inspect(tab, "cut-overview");
    await tab.go("nodes", { name: "dev-4" });
    await tab.showsWith("Nodes", "dev-4");
    await inspect(tab, "cut-nodes");
  });

  await check("without a node the page keeps its data, and turns actions off", async () => {
    await tab.go("records", { key: "stock/kettle" });
    await tab.showsWith("Records", "counted");
    await mesh.run("dev", "stop", "--timeout", "60s");
    await tab.reads(/does not answer.*counted/s);
    assert.ok(await tab.page.getByRole("button", { name: "Write another value…" }).isDisabled());
    await inspect(tab, "lost");
  });
});
