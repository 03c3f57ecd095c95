// Every screen with the data of one story, in both colour schemes and at two widths.
import assert from "node:assert/strict";
import axe from "axe-core";
import type { Page } from "playwright-core";
import { group, WIDE } from "./browser";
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

async function inspect(page: Page, name: string): Promise<void> {
  const problems: string[] = [];
  for (const width of [WIDE.width, 390]) {
    await page.setViewportSize({ width, height: WIDE.height });
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${PICTURES}/${name}-${width}-${colorScheme}.png` });
      // The schemes differ only in their colours.
      const rules =
        colorScheme === "dark" ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
      const found = await lastingFindings(page, rules);
      problems.push(...found.map((finding) => `${width} px, ${colorScheme}: ${finding}`));
    }
    const needed = await page.evaluate(() => document.documentElement.scrollWidth);
    if (needed > width) problems.push(`${width} px: the page is ${needed} px wide`);
  }
  assert.deepEqual(problems, []);
}

group("every screen is accessible and free of errors", async ({ mesh, check, open }) => {
  const views = await runStory(mesh);
  views.push({ screen: "simulations", title: "Simulations", query: {}, text: "starling sim" });
  const tab = await open(mesh.link);
  await tab.shows("Overview");
  await tab.page.evaluate(axe.source);
  for (const [index, { screen, title, query, text }] of views.entries()) {
    await check(`${title} ${Object.keys(query)}`, async () => {
      await tab.page.setViewportSize(WIDE);
      await tab.go(screen, query);
      await tab.showsWith(title, text);
      await inspect(tab.page, `${String(index + 1).padStart(2, "0")}-${screen}`);
      tab.assertNoFault();
    });
  }
});
