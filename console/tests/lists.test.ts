// Every row of a long list can be reached, and a list that is cut says so.
import assert from "node:assert/strict";
import type * as Api from "../src/openapi";
import { type Group, group, type Tab } from "./browser";
import { inspect, SMALL_LOOKS } from "./inspect";
import { until } from "./mesh";

const numbers = (length: number) => Array.from({ length }, (_, number) => number);
const linkTo = (tab: Tab, name: string) => tab.page.getByRole("link", { name, exact: true });

/** The matching texts of all pages, which it reaches through the link `next`. */
async function walk(tab: Tab, text: RegExp, next = "Next page"): Promise<string[]> {
  const cells = tab.page.locator("main").getByText(text);
  const seen: string[] = [];
  for (;;) {
    const fresh = await until("the next rows", async () => {
      const texts = await cells.allTextContents();
      return texts.length > 0 && !seen.includes(texts[0] ?? "") ? texts : null;
    });
    seen.push(...fresh);
    if ((await linkTo(tab, next).count()) === 0) return seen;
    await linkTo(tab, next).click();
  }
}

async function checkPages({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("every dead letter of a group is on one of its pages", async () => {
    const reasons = numbers(450).map((number) => `reason ${number}`);
    let rejected = 0;
    await mesh.follow("GET /v1/groups/taxes/serve", { type: "invoice.*" }, 1, {
      work: ({ id }: { id: string }) =>
        mesh.ask("POST /v1/groups/taxes/report", {
          id,
          end: "reject",
          reason: reasons[rejected++],
        }),
    });
    const taxes = async () => (await mesh.ask<Api.GroupList>("GET /v1/groups")).items[0];
    await until("the group", taxes);
    for (const id of reasons) {
      await mesh.ask("POST /v1/events", { id, type: "invoice.sent", data: "x".repeat(300) });
    }
    await until("the dead letters", async () => (await taxes())?.dead === reasons.length);
    await until("the replicas", async () => {
      const lists = numbers(5).map((n) => mesh.ask<Api.GroupList>("GET /v1/groups", {}, n + 1));
      return (await Promise.all(lists)).every(({ items }) => items[0]?.dead === reasons.length);
    });
    await tab.go("events", { group: "taxes" });
    assert.deepEqual((await walk(tab, /^reason \d+$/)).sort(), [...reasons].sort());
    await linkTo(tab, "First page").scrollIntoViewIfNeeded();
    await inspect(tab, "dead-events-last", SMALL_LOOKS);
    await linkTo(tab, "First page").click();
    await tab.page.getByText("reason 0", { exact: true }).waitFor();
  });
  await check("every conflict of a long page is reached", async () => {
    const keys = numbers(450).map((number) => `rate/${number}`);
    const items = keys.map((key) => ({ key, type: "lww", values: [] }));
    await tab.page.route("**/v1/conflicts", (route) =>
      route.fulfill({ json: { items, more: false, last: null } }),
    );
    await tab.go("records", { view: "conflicts" });
    assert.deepEqual(await walk(tab, /^rate\/\d+$/), keys);
    await tab.page.unroute("**/v1/conflicts");
  });
  await check("the inbox leads to all closed questions", async () => {
    const texts = numbers(12).map((number) => `Ship o-${number}?`);
    for (const question of texts) {
      const id = await mesh.question({ question });
      await mesh.ask(`POST /v1/questions/${id}/answer`, { answer: "no", agent: "eva" });
    }
    await tab.go("inbox");
    await tab.reads("Ship o-11?");
    await inspect(tab, "inbox-older", SMALL_LOOKS);
    assert.deepEqual(await walk(tab, /^Ship o-/, "Older closed questions"), texts.reverse());
  });
}

async function checkNotes({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("a limit says that it may have more holders", async () => {
    await mesh.ask("POST /v1/limits/fuel", { amount: 1000 });
    for (const number of numbers(22)) {
      await mesh.ask("POST /v1/limits/fuel/reserve", { id: `trip-${number}`, amount: 1 });
    }
    await tab.go("limits", { name: "fuel" });
    await tab.page.getByText("There may be more").scrollIntoViewIfNeeded();
    await inspect(tab, "holders-cut", SMALL_LOOKS);
  });
  await check("a limit that has something free is not shown as used up", async () => {
    await mesh.ask("POST /v1/limits/fuel/reserve", { id: "tour", amount: 974 });
    await tab.reads(">99 % used");
    await inspect(tab, "nearly-used", SMALL_LOOKS);
  });
  await check("a question under the pointer shows that it was answered", async () => {
    const id = await mesh.question({ question: "Wrap o-1?" });
    await mesh.question({ question: "Wrap o-2?" });
    await tab.go("inbox", { state: "open" });
    const row = tab.page.getByRole("list", { name: "Questions" }).getByRole("link").first();
    await tab.reads("Wrap o-2?");
    await row.getByText("Wrap o-1?").hover();
    await mesh.ask(`POST /v1/questions/${id}/answer`, { answer: "no", agent: "eva" });
    await row.getByText("“no” · eva").waitFor();
    await tab.page.getByRole("button", { name: "1 gone" }).click();
    await row.getByText("Wrap o-2?").waitFor();
  });
  await check("the recent tasks say that there are more", async () => {
    for (const number of numbers(7)) {
      await mesh.ask("POST /v1/tasks", { skill: "pack", key: `box-${number}` });
    }
    await tab.go("why");
    await tab.reads("only the newest 6");
    await inspect(tab, "recent-cut", SMALL_LOOKS);
  });
}

group("long lists", async (context) => {
  const tab = await context.open(context.mesh.link);
  await tab.shows("Overview");
  await checkPages(context, tab);
  await checkNotes(context, tab);
});
