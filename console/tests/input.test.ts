// What a person enters means what the page shows, and a mistake is explained.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type * as Api from "../src/openapi";
import { type Group, group, type Tab } from "./browser";
import { checkConflicts } from "./conflicts";
import { inspect, SMALL_LOOKS } from "./inspect";
import { until } from "./mesh";

// It differs from UTC, and from the zone of almost any machine.
const ZONE = "Pacific/Marquesas";

const button = (tab: Tab, name: string | RegExp) => tab.page.getByRole("button", { name });

async function checkAnswers({ mesh, check }: Group, tab: Tab): Promise<void> {
  const open = async (question: string) => {
    const id = await mesh.question({ question, options: [], agent: "" });
    await tab.go("inbox", { id });
    await tab.page.getByRole("heading", { name: question }).waitFor();
    return () => mesh.ask<Api.HumanQuestion>(`GET /v1/questions/${id}`);
  };
  const answer = async (text: string) => {
    await tab.page.getByRole("textbox", { name: "Answer" }).fill(text);
    await button(tab, /^Answer as/).click();
  };
  await check("an answer that begins like JSON must be valid", async () => {
    for (const typed of ['"yes" or no', " [1, 2", '{"refund": 40, "to": "ann",}']) {
      const question = await open(`Is ${typed.trim()} refused?`);
      await answer(typed);
      await tab.page.getByRole("alert").getByText("not valid JSON").waitFor();
      assert.equal((await question()).state, "open");
    }
    await tab.reads("Asked by a client");
    await inspect(tab, "answer-mistyped", SMALL_LOOKS);
    await answer('{"a":1,"a":2}');
    await until("the node's refusal", async () => tab.faults.splice(0).length);
    await tab.page.getByRole("alert").getByText("correct the value").waitFor();
    assert.doesNotMatch(await tab.page.getByRole("alert").innerText(), /column/);
    await answer('{"refund": 40, "to": "ann"}');
    await tab.reads("You answered");
  });
  await check("an answer loses the spaces around it, and spaces alone are none", async () => {
    const question = await open("Which carrier?");
    await tab.page.getByRole("textbox", { name: "Answer" }).fill(" \n ");
    assert.ok(await button(tab, /^Answer as/).isDisabled());
    await answer(" by rail\n");
    await tab.reads("You answered");
    assert.equal((await question()).answer, "by rail");
  });
  await check("any other answer has the type that the command line gives it", async () => {
    const values = { "1.10": "1.10", "-2.5": -2.5, true: true, "40 EUR": "40 EUR", NaN: "NaN" };
    for (const [typed, value] of Object.entries(values)) {
      const question = await open(`What is ${typed}?`);
      await answer(typed);
      await until("the answer", async () => (await question()).state === "answered");
      assert.equal((await question()).answer, value);
    }
  });
}

async function checkReset({ mesh, check }: Group, tab: Tab): Promise<void> {
  const dialog = tab.page.getByRole("dialog");
  let handled = 0;
  await mesh.follow("GET /v1/groups/taxes/serve", { type: "invoice.*" }, 1, {
    work: ({ id }: { id: string }) => {
      const verdict = ++handled <= 2 ? { end: "reject", reason: "no rate" } : { end: "done" };
      return mesh.ask("POST /v1/groups/taxes/report", { id, ...verdict });
    },
  });
  const taxes = async () => (await mesh.ask<Api.GroupList>("GET /v1/groups")).items[0];
  await until("the group", taxes);
  await mesh.ask("POST /v1/events", { id: "old", type: "invoice.sent" });
  await sleep(1100); // The dialog takes whole seconds.
  const between = new Date().toLocaleString("sv", { timeZone: ZONE }).replace(" ", "T");
  await mesh.ask("POST /v1/events", { id: "new", type: "invoice.sent" });
  await until("the dead letters", async () => (await taxes())?.dead === 2);
  await check("a reset counts first, uses the page's clock, and keeps older letters", async () => {
    await tab.go("events", { group: "taxes" });
    await button(tab, "Reset…").click();
    await dialog.getByText("older ones remain").waitFor();
    await dialog.getByLabel("Replay all").check();
    await dialog.getByText("2 events would be replayed").waitFor();
    await dialog.getByLabel("Replay all").uncheck();
    await dialog.getByLabel("From").fill(between.replace(/:00$/, ""));
    await dialog.getByText("1 event would be replayed").waitFor();
    await inspect(tab, "reset-counted", SMALL_LOOKS);
    await tab.confirm();
    await until("the replay", async () => handled === 3 && (await taxes())?.dead === 1);
  });
  await check("a reset to the start replays all events", async () => {
    await button(tab, "Reset…").click();
    await dialog.getByLabel("Replay all").check();
    await tab.confirm();
    await until("the replay", async () => handled >= 5);
  });
}

async function checkErrors({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("a refused field is explained without terms of the HTTP API", async () => {
    await mesh.ask("POST /v1/limits/fuel", { amount: 10 });
    await mesh.ask("POST /v1/limits/fuel/reserve", { id: "trip", amount: 1 });
    await tab.go("limits", { name: "fuel" });
    await button(tab, "Settle…").click();
    const dialog = tab.page.getByRole("dialog");
    await tab.page.route("**/settle", (route) => route.continue({ postData: '{"limit": 7}' }));
    await dialog.locator("[type=submit]").click();
    const problem = await dialog.getByRole("alert").innerText();
    assert.match(problem, /Next step: correct the input/);
    assert.doesNotMatch(problem, /openapi|query_malformed/);
    assert.match(tab.faults.splice(0).join(), /^400 for \S+settle$/);
    await inspect(tab, "settle-refused", SMALL_LOOKS);
    await button(tab, "Close").click();
  });
}

group("input", async (context) => {
  const tab = await context.open(context.mesh.link, ZONE);
  await tab.shows("Overview");
  await checkAnswers(context, tab);
  await checkReset(context, tab);
  await checkErrors(context, tab);
  await checkConflicts(context, tab);
});
