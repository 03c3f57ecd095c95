// What a screen lists, selects and offers agrees with the mesh.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type * as Api from "../src/openapi";
import { type Group, group, type Tab } from "./browser";
import { reaches } from "./durable";
import { inspect, SMALL_LOOKS } from "./inspect";
import { type Mesh, until } from "./mesh";

const POLICY = {
  records: {
    "order/": { owners: "shop" },
    "stock/": { strict: true },
    "pose/": { volatile: true, ttl: "1h" },
  },
  events: { "order.*": { max_lag: "1h" } },
};

const button = (tab: Tab, name: string | RegExp) => tab.page.getByRole("button", { name });
const rowsOf = (tab: Tab, name: string) =>
  tab.page.getByRole("list", { name, exact: true }).getByRole("listitem");

/** A consumer that ends each event of its type in the same way. */
async function consume(mesh: Mesh, name: string, type: string, verdict: object): Promise<void> {
  await mesh.follow(`GET /v1/groups/${name}/serve`, { type }, 1, {
    work: ({ id }: { id: string }) =>
      mesh.ask(`POST /v1/groups/${name}/report`, { id, ...verdict }),
  });
  await until(`the group ${name}`, async () => {
    return (await mesh.ask<Api.GroupList>("GET /v1/groups")).items.some((x) => x.group === name);
  });
}

async function checkEvents({ mesh, check }: Group, tab: Tab): Promise<void> {
  const subjects = tab.page.getByRole("group", { name: "Events" }).getByText(/^n-\d+$/);
  await check("the newest events of a long log are listed, and lead to older ones", async () => {
    await mesh.ask("POST /v1/events", { id: "rare", type: "audit.done", subject: "n-0" });
    for (let number = 1; number <= 70; number++) {
      const event = { id: `e-${number}`, type: "log.raw", subject: `n-${number}` };
      await mesh.ask("POST /v1/events", { ...event, data: "x".repeat(4000) });
    }
    await tab.go("events", { view: "all" });
    await until("the last event", async () => (await subjects.first().textContent()) === "n-70");
    const listed = JSON.parse(await mesh.run("event", "ls", "--limit", "71", "--json"));
    const expected = (listed as Api.EventPage).items.map((event) => event.subject);
    assert.deepEqual(await subjects.allTextContents(), expected.slice(0, 30));
    await inspect(tab, "events-newest", SMALL_LOOKS);
    await tab.page.getByRole("link", { name: "Older" }).click();
    await tab.reads("n-40");
    assert.deepEqual(await subjects.allTextContents(), expected.slice(30, 60));
    await tab.page.getByLabel("An event type").fill("audit.*");
    await tab.reads("audit.done");
    assert.deepEqual(await subjects.allTextContents(), ["n-0"]);
  });
  await check("an empty page that is not the last is skipped", async () => {
    const isFirst = (url: URL) => url.pathname === "/v1/schedules" && !url.search.includes("after");
    await mesh.ask("POST /v1/schedules/nightly", { skill: "report", cron: "0 6 29 2 *" });
    await tab.page.route(isFirst, (route) =>
      route.fulfill({ json: { items: [], more: true, last: "a" } }),
    );
    await tab.go("schedules");
    await tab.reads("nightly");
    await tab.page.unroute(isFirst);
  });
}

async function checkGroups({ mesh, check }: Group, tab: Tab): Promise<void> {
  await consume(mesh, "archive", "parcel.*", { end: "done" });
  await consume(mesh, "billing", "order.*", { end: "done" });
  await check("the lag gauge shows the policy's target", async () => {
    await tab.go("overview");
    const gauge = tab.page.locator(".gauge", { hasText: "Event lag" });
    await gauge.getByText(/Within target of (1.h|60.min)/).waitFor();
  });
  await check("a group with dead letters comes before healthy ones", async () => {
    await consume(mesh, "taxes", "invoice.*", { end: "reject", reason: "no rate" });
    await mesh.ask("POST /v1/events", { id: "i-1", type: "invoice.sent" });
    await tab.go("events", { group: "taxes" });
    await tab.reads("no rate");
    await rowsOf(tab, "Groups").first().getByText("taxes").waitFor();
  });
  await check("a reset without a time is not sent", async () => {
    await button(tab, "Reset…").click();
    const dialog = tab.page.getByRole("dialog");
    await dialog.locator("[type=submit]").click();
    await dialog.locator("input:invalid:focus").waitFor();
    await button(tab, "Close").click();
    tab.assertNoFault();
  });
}

async function checkWrites({ mesh, check }: Group, tab: Tab): Promise<void> {
  const dialog = tab.page.getByRole("dialog");
  const entry = async (key: string) =>
    (await mesh.ask<Api.EntryPage>(`GET /v1/state/${key}`)).items[0];
  const edit = async (key: string, value: string) => {
    await tab.go("records", { key });
    await tab.page.getByRole("heading", { name: key, exact: true }).waitFor();
    await button(tab, "Write another value…").click();
    await dialog.getByLabel("Value as JSON").fill(value);
  };
  for (const key of ["cache/rate", "stock/tea"]) {
    await check(`an edit of ${key} shows its expiry, and keeps it`, async () => {
      await mesh.ask(`PUT /v1/state/${key}`, { value: 1, ttl_ms: 3_600_000 });
      const { expires_at } = await until(key, () => entry(key));
      await edit(key, "2");
      await tab.reads(/Expires.*, in /);
      await dialog.getByText("keeps the expiry").waitFor();
      await tab.confirm();
      await until("the new value", async () => (await entry(key))?.value === 2);
      assert.equal((await entry(key))?.expires_at, expires_at);
    });
    await check(`after a concurrent write of ${key}, the dialog shows it and goes on`, async () => {
      await tab.page.locator("main pre", { hasText: "2" }).first().waitFor();
      await edit(key, '"mine"');
      // The other write arrives after the page's own check, so only the node can refuse.
      const isWrite = (url: URL) => url.pathname.startsWith("/v1/state/");
      await tab.page.route(isWrite, async (route) => {
        if (route.request().method() !== "PUT") return route.continue();
        await mesh.ask(`PUT /v1/state/${key}`, { value: "theirs", agent: "pricing", id: key });
        for (const node of [1, 2, 3, 4, 5]) {
          const page = () => mesh.ask<Api.EntryPage>(`GET /v1/state/${key}`, {}, node);
          await until("the replica", async () => (await page()).items[0]?.value === "theirs");
        }
        return route.continue();
      });
      await dialog.locator("[type=submit]").click();
      await dialog.filter({ hasText: /by pricing.*theirs.*while you were editing/s }).waitFor();
      assert.match(tab.faults.splice(0).join(), /^4\d\d for \S+$/);
      await tab.page.unroute(isWrite);
      await inspect(tab, "write-overtaken", SMALL_LOOKS);
      await dialog.locator("[type=submit]").click();
      await until("the new value", async () => (await entry(key))?.value === "mine");
    });
  }
  await check("a volatile key is written", async () => {
    await mesh.ask("PUT /v1/state/pose/arm", { value: 1 });
    await edit("pose/arm", "2");
    await tab.confirm();
    await until("the new value", async () => (await entry("pose/arm"))?.value === 2);
  });
}

async function checkRights({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("the records offer no folder and no write that would be refused", async () => {
    await mesh.ask("PUT /v1/state/order/o-1", { value: 1, agent: "shop" });
    await tab.go("records", { key: "order/o-1" });
    await tab.reads("Only its owner shop may write this key.");
    assert.ok(await button(tab, "Write another value…").isDisabled());
    await tab.page
      .getByRole("link", { name: /order\// })
      .first()
      .waitFor();
    assert.equal(await rowsOf(tab, "Keys").getByText("starling/").count(), 0);
    await inspect(tab, "record-owned", SMALL_LOOKS);
    await tab.go("records", { key: "starling/policy" });
    await tab.showsWith("Records", "max_lag");
    assert.equal(await button(tab, "Write another value…").count(), 0);
  });
}

async function checkQuestions({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("the question that expires next leads the overview and the inbox", async () => {
    for (let number = 0; number < 52; number++) {
      await mesh.question({ id: `slow-${number}`, question: `Ship o-${number}?` });
    }
    await mesh.question({ id: "due", question: "Stop the truck?", within_ms: 3_600_000 });
    await tab.page.mouse.move(0, 0); // A list keeps its rows while the pointer is on it.
    await tab.go("overview");
    await rowsOf(tab, "Problems").getByText("Stop the truck?").waitFor();
    await button(tab, /^Show \d+ more/)
      .first()
      .click();
    await until("the counts to add up", async () => {
      const text = await tab.page.getByRole("region", { name: "Needs attention" }).innerText();
      const [, shown, total, rest] = /(\d+) of (\d+), worst.*?(\d+) less urgent/s.exec(text) ?? [];
      const rows = await rowsOf(tab, "Problems").count();
      return rows === Number(shown) && rows + Number(rest) === Number(total);
    });
    await inspect(tab, "attention", SMALL_LOOKS);
    await tab.page.getByRole("link", { name: "All questions" }).click();
    await tab.page.getByRole("heading", { name: "Stop the truck?" }).waitFor();
  });
  await check("an answer is one's own, however its JSON was written", async () => {
    for (const typed of ['{"b":1,"a":[1,2]}', '[ 1.50, "\\u0041", 1e2 ]']) {
      await tab.go("inbox", { id: await mesh.question({ question: typed, options: [] }) });
      await tab.page.getByRole("heading", { name: typed }).waitFor();
      await tab.page.getByRole("textbox", { name: "Answer" }).fill(typed);
      await button(tab, /^Answer as/).click();
      await tab.reads("You answered");
    }
  });
  await check("the question of a vote links to the task that began the vote", async () => {
    await mesh.serve({ skill: "refund" }, 1, {
      task: ({ traceparent }: Api.Assignment) =>
        mesh.ask("POST /v1/votes", {
          id: "refund-o-9",
          question: "Refund o-9?",
          options: ["yes", "no"],
          electors: ["risk"],
          within_ms: 500,
          human: {},
          trace: traceparent,
        }),
    });
    await mesh.ask("POST /v1/tasks", { skill: "refund", key: "case-9" });
    const { id } = await until("the question", async () => {
      const { items } = await mesh.ask<Api.HumanQuestionPage>("GET /v1/questions");
      return items.find((each) => each.question === "Refund o-9?");
    });
    await tab.go("inbox", { id });
    await tab.page.getByRole("link", { name: "refund case-9" }).click();
    await tab.page.getByRole("heading", { level: 2, name: "refund case-9" }).waitFor();
    await mesh.ask(`POST /v1/questions/${id}/answer`, { answer: "no", agent: "eva" });
  });
  await check("a task that waits for a vote links to the vote's question", async () => {
    const motion = { question: "Pay c-3?", options: ["yes", "no"], electors: ["risk"] };
    const wait = { name: "vote", kind: "vote", vote: { ...motion, within_ms: 500, human: {} } };
    await mesh.serve({ skill: "claim" }, 1, {
      task: ({ id, epoch, steps }: Api.Assignment) =>
        steps?.length
          ? mesh.ask(`POST /v1/tasks/${id}/finish`, { epoch })
          : mesh.ask(`POST /v1/tasks/${id}/suspend`, { epoch, wait }),
    });
    const { id } = await mesh.ask<Api.Task>("POST /v1/tasks", { skill: "claim", key: "c-3" });
    await tab.go("tasks", { id });
    const question = rowsOf(tab, "Waits").getByRole("link", { name: "Pay c-3?" });
    await question.waitFor();
    await inspect(tab, "task-vote", SMALL_LOOKS);
    await question.click();
    await tab.page.getByRole("radio", { name: "yes" }).check();
    await button(tab, /^Answer .* as/).click();
    await reaches(mesh, id, (task) => task.state === "done");
  });
}

async function checkPanes({ mesh, check }: Group, tab: Tab): Promise<void> {
  const title = (name: string) => tab.page.locator(".details").getByRole("heading", { name });
  await check("the pane of a task follows the tab and the filter", async () => {
    await mesh.serve({ skill: "print" }, 1, {
      task: ({ id, epoch }: Api.Assignment) =>
        mesh.ask(`POST /v1/tasks/${id}/fail`, { epoch, reason: "no paper", retry: false }),
    });
    await mesh.ask("POST /v1/tasks", { skill: "print", key: "label-1", attempts: 1 });
    await reaches(mesh, "label-1", (task) => task.state === "dead");
    await mesh.ask("POST /v1/tasks", { skill: "pack", key: "box-1" });
    await tab.go("overview");
    await tab.shows("Overview");
    await tab.go("tasks");
    await title("pack box-1").waitFor();
    await button(tab, /^Dead/).click();
    await title("print label-1").waitFor();
    await rowsOf(tab, "Tasks").getByRole("link").click();
    await button(tab, /^Waiting/).click();
    await title("pack box-1").waitFor();
    await rowsOf(tab, "Tasks").getByRole("link").click();
    await tab.page.getByLabel("Filter by skill").fill("absent");
    await tab.reads("No task is selected");
  });
  await check("the panes of questions, limits and agents follow their lists", async () => {
    await tab.go("inbox");
    await title("Stop the truck?").waitFor();
    await button(tab, "Expired").click();
    await title("Stop the truck?").waitFor({ state: "hidden" });
    for (const name of ["ads", "fuel"]) await mesh.ask(`POST /v1/limits/${name}`, { amount: 5 });
    await tab.go("limits", { name: "ads" });
    await tab.page.getByLabel("Limits that begin with").fill("f");
    await title("fuel").waitFor();
    await tab.go("agents", { name: "shop" });
    await tab.page.getByLabel("Filter by name").fill("pric");
    await title("pricing").waitFor();
  });
}

/** It runs last, because the partition adds problems to the Overview. */
async function checkConflict({ mesh, check }: Group, tab: Tab): Promise<void> {
  await check("a key in conflict shows its expiry", async () => {
    await mesh.run("dev", "cut", "5", "--timeout", "60s");
    for (const node of [1, 5]) {
      const write = { value: node, agent: `shop-${node}`, ttl_ms: 3_600_000 };
      await mesh.ask("PUT /v1/state/cache/price", write, node);
    }
    await mesh.run("dev", "heal", "--timeout", "60s");
    await tab.go("records", { key: "cache/price" });
    await tab.reads(/at the same time.*Expires.*, in /s);
    await inspect(tab, "conflict-expiry", SMALL_LOOKS);
  });
  await check("a delete and a type of a conflict can be taken", async () => {
    await mesh.ask("PUT /v1/state/door", { value: "open", copies: 5 }, 1);
    await mesh.run("dev", "cut", "5", "--timeout", "60s");
    await mesh.ask("DELETE /v1/state/door", {}, 1);
    await mesh.ask("PUT /v1/state/door", { value: "locked" }, 5);
    await mesh.ask("PUT /v1/state/visits", { value: "many" }, 1);
    await mesh.ask("POST /v1/state", { steps: [{ key: "visits", action: "add", amount: 3 }] }, 5);
    await mesh.run("dev", "heal", "--timeout", "60s");
    await tab.go("records", { key: "door" });
    await tab.reads(/written and deleted at the same time.*The key was deleted/s);
    await inspect(tab, "conflict-delete", SMALL_LOOKS);
    await tab.page.getByRole("button", { name: "Take the delete…" }).click();
    await tab.confirm();
    await tab.reads("This key has no value.");
    await tab.go("records", { key: "visits" });
    await tab.reads("values of different types");
    await inspect(tab, "conflict-types", SMALL_LOOKS);
    await tab.page.getByRole("button", { name: "Take the type counter…" }).click();
    await tab.confirm();
    await tab.page.getByText("different types").waitFor({ state: "hidden" });
    assert.equal(await mesh.run("get", "visits"), "3\n");
  });
}

group("the screens agree with the mesh", async (context) => {
  const { mesh, open } = context;
  const tab = await open(mesh.link);
  await tab.shows("Overview");
  writeFileSync(`${mesh.directory}/policy.json`, JSON.stringify(POLICY));
  await until("the policy", () => mesh.run("apply", "--force", "policy.json"));
  await checkEvents(context, tab);
  await checkGroups(context, tab);
  await checkWrites(context, tab);
  await checkRights(context, tab);
  await checkQuestions(context, tab);
  await checkPanes(context, tab);
  await checkConflict(context, tab);
});
