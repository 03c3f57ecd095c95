// Every screen: empty, and with the data of one story in both colour schemes and at two widths.
import { writeFileSync } from "node:fs";
import { group } from "./browser";
import { inspect, ONE_LOOK } from "./inspect";
import { runStory } from "./story";

// The text of each screen on a mesh that has done nothing yet.
const EMPTY = {
  Overview: "No agent is attached",
  Inbox: "No question was asked yet",
  Why: "Why did this happen?",
  Tasks: "No task was offered yet",
  Schedules: "No schedule is set",
  Events: "No consumer group exists",
  Records: "No record was written yet",
  Query: "Ask a question in SQL",
  Limits: "No limit is set",
  Simulations: "No report is open",
};

const PLAN = "[run] seed=1 nodes=3 duration=12s healed_at=4s\n[at 2s] crash node 2 for 1s\n";

group("every screen is accessible and free of errors", async ({ mesh, check, open }) => {
  const tab = await open(mesh.link);
  const { page } = tab;
  await tab.shows("Overview");

  for (const [title, text] of Object.entries(EMPTY)) {
    await check(`${title} without data`, async () => {
      await tab.go(title.toLowerCase());
      await tab.showsWith(title, text);
      await inspect(tab, `empty-${title.toLowerCase()}`, ONE_LOOK);
    });
  }

  await check("Simulations with a report", async () => {
    writeFileSync(`${mesh.directory}/crash.plan`, PLAN);
    await mesh.run("sim", "report", "crash.plan");
    await tab.go("simulations");
    await page.getByLabel("Open a report file").setInputFiles(`${mesh.directory}/crash.plan`);
    await tab.reads("It has no report data");
    await page.getByLabel("Open a report file").setInputFiles(`${mesh.directory}/report.html`);
    await tab.reads("every invariant held");
    await inspect(tab, "simulations");
  });

  const views = await runStory(mesh);
  // The nodes cache the overview. It holds the story once it counts the story's last step.
  await page.getByRole("link", { name: /^Records \d/ }).waitFor();
  for (const [index, { screen, title, query, text }] of views.entries()) {
    await check(`${title} ${Object.keys(query)}`, async () => {
      await tab.go(screen, query);
      await tab.showsWith(title, text);
      await inspect(tab, `${String(index + 1).padStart(2, "0")}-${screen}`);
    });
  }

  await check("the console's own node shows what fills its pools", async () => {
    await tab.go("nodes");
    await page.getByRole("link", { name: /\byou\b/ }).click();
    await page.getByRole("cell", { name: /^events: .+ of .+; largest: / }).waitFor();
    await inspect(tab, "pools", ONE_LOOK);
  });

  await check("a typed query runs, and keeps the digits of a number", async () => {
    await tab.go("query");
    await page.getByLabel("SQL query").fill("select 9007199254740992 + 1 as n, null as n");
    await page.keyboard.press("Control+Enter");
    await page.getByRole("cell", { name: "9007199254740993" }).waitFor();
  });

  await check("a change asks first, and keeps the digits of a number", async () => {
    await tab.go("records", { key: "stock/kettle" });
    await page.getByRole("button", { name: "Write another value…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Value as JSON").fill("9007199254740993");
    await inspect(tab, "dialog", ONE_LOOK);
    await tab.confirm();
    await page.locator("main pre", { hasText: "9007199254740993" }).waitFor();
  });
});
