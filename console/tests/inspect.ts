// Checks a page with axe in both colour schemes and at two widths.
import assert from "node:assert/strict";
import axe from "axe-core";
import type { Page } from "playwright-core";
import { type Tab, WIDE } from "./browser";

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
export const ONE_LOOK = ALL_LOOKS.slice(0, 1);
export const SMALL_LOOKS: Look[] = [
  [1280, "light"],
  [NARROW, "light"],
];

/** Runs in the page. It names what reaches beyond its pane, unless that is meant to scroll. */
function overflowing(): string[] {
  const boxes = document.querySelectorAll<HTMLElement>(
    ".scroll:has(> table:not([class]), > .stacked, > .fitted), " +
      ".card, .pad, .aside, .listing, dialog",
  );
  return [...boxes]
    .filter((box) => box.scrollWidth > box.clientWidth + 1)
    .map((box) => `${box.scrollWidth} px do not fit: ${box.outerHTML.slice(0, 200)}`);
}

/** Saves a picture of the page in each look, and asserts that it is accessible and fits. */
export async function inspect(tab: Tab, name: string, looks = ALL_LOOKS): Promise<void> {
  const { page } = tab;
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const problems: string[] = [];
  for (const [width, colorScheme] of looks) {
    await page.setViewportSize({ width, height: WIDE.height });
    await page.emulateMedia({ colorScheme });
    // A table fits itself to a new width in the next frame.
    await page.evaluate(async () => {
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
    });
    // The pictures are for people, and a busy Chromium can fail to capture one.
    await page
      .screenshot({ path: `${PICTURES}/${name}-${width}-${colorScheme}.png` })
      .catch((error) => console.warn(`no picture of ${name}: ${error}`));
    // The schemes differ only in their colours.
    const rules =
      colorScheme === "dark" ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
    const found = await lastingFindings(page, rules);
    found.push(...(await page.evaluate(overflowing)));
    const needed = await page.evaluate(() => document.documentElement.scrollWidth);
    if (needed > width) found.push(`the page is ${needed} px wide`);
    problems.push(...found.map((finding) => `${width} px, ${colorScheme}: ${finding}`));
  }
  await page.setViewportSize(WIDE);
  assert.deepEqual(problems, []);
  tab.assertNoFault();
}
