// Every screen: empty, and with the data of one story in both colour schemes and at two widths.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import axe from "axe-core";
import type { Page } from "playwright-core";
import { group, type Tab, WIDE } from "./browser";
import { until } from "./mesh";
import { runStory } from "./story";

const PICTURES = process.env.CONSOLE_PICTURES ?? ".";

async function findings(page: Page, rules: axe.RunOptions): Promise<string[]> {
  const options: axe.RunOptions = { ...rules, preload: false, resultTypes: ["violations"] };
  const violations = await page.evaluate<axe.Result[]>(
    `axe.run(${JSON.stringify(options)}).then((results) => results.violations)`,
  );
  return violations.flatMap(({ id, nodes }) =>
    nodes.map((node) => `${id}: ${node.html.slice(0, 200)} ${node.failureSummary}`),
  );
}

/** The page is live, and axe can misjudge an element that is replaced while it runs. */
async function lastingFindings(page: Page, rules: axe.RunOptions): Promise<string[]> {
  const first = await findings(page, rules);
  return first.length === 0 ? [] : (await findings(page, rules)).filter((f) => first.includes(f));
}

/** A width and a colour scheme. */
type Look = [number, "light" | "dark"];

const NARROW = 390;
const ALL_LOOKS: Look[] = [
  [WIDE.width, "light"],
  [WIDE.width, "dark"],
  [NARROW, "dark"],
  [NARROW, "light"],
];

// The text of each screen on a mesh that has done nothing yet.
const EMPTY = {
  Overview: "No agent is attached",
  Inbox: "No question was asked yet",
  Why: "Why did this happen?",
  Tasks: "No task was offered yet",
  Events: "No consumer group exists",
  Records: "No record was written yet",
  Limits: "No limit is set",
  Simulations: "No report is open",
};

const PLAN = "[run] seed=1 nodes=3 duration=12s healed_at=4s\n[at 2s] crash node 2 for 1s\n";

async function inspect(tab: Tab, name: string, looks = ALL_LOOKS): Promise<void> {
  const { page } = tab;
  const problems: string[] = [];
  for (const [width, colorScheme] of looks) {
    await page.setViewportSize({ width, height: WIDE.height });
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: `${PICTURES}/${name}-${width}-${colorScheme}.png` });
    // The schemes differ only in their colours.
    const rules =
      colorScheme === "dark" ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
    const found = await lastingFindings(page, rules);
    const needed = await page.evaluate(() => document.documentElement.scrollWidth);
    if (needed > width) found.push(`the page is ${needed} px wide`);
    problems.push(...found.map((finding) => `${width} px, ${colorScheme}: ${finding}`));
  }
  await page.setViewportSize(WIDE);
  assert.deepEqual(problems, []);
  tab.assertNoFault();
}

group("every screen is accessible and free of errors", async ({ mesh, check, open }) => {
  const tab = await open(mesh.link);
  const { page } = tab;
  await tab.shows("Overview");
  await page.evaluate(axe.source);
  const once = ALL_LOOKS.slice(0, 1);

  for (const [title, text] of Object.entries(EMPTY)) {
    await check(`${title} without data`, async () => {
      await tab.go(title.toLowerCase());
      await tab.showsWith(title, text);
      await inspect(tab, `empty-${title.toLowerCase()}`, once);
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
  for (const [index, { screen, title, query, text }] of views.entries()) {
    await check(`${title} ${Object.keys(query)}`, async () => {
      await tab.go(screen, query);
      await tab.showsWith(title, text);
      await inspect(tab, `${String(index + 1).padStart(2, "0")}-${screen}`);
    });
  }

  await check("a change asks first, and keeps the digits of a number", async () => {
    await tab.go("records", { key: "stock/kettle" });
    await page.getByRole("button", { name: "Write another value…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Value as JSON").fill("9007199254740993");
    await inspect(tab, "dialog", once);
    // On a busy machine the change can be undecided, and the same button then sends it again.
    await until("the dialog to close", async () => {
      if (await dialog.isHidden()) return true;
      await dialog.locator("[type=submit]").click({ timeout: 1000 });
      return false;
    });
    await page.locator("main pre", { hasText: "9007199254740993" }).waitFor();
  });
});
