// Every screen with long names, on a laptop and on a phone.
import assert from "node:assert/strict";
import { group } from "./browser";
import { inspect, SMALL_LOOKS } from "./inspect";
import { runStory } from "./story";

const LONG = "0f3c9a71d2b84e65".repeat(4);

group("long names push nothing out of view", async ({ mesh, check, open }) => {
  const tab = await open(mesh.link);
  const { page } = tab;
  await tab.shows("Overview");
  const views = await runStory(mesh, (text) => `${text}_${LONG}`);
  await page.getByRole("link", { name: /^Records \d/ }).waitFor();
  for (const [index, { screen, title, query, text }] of views.entries()) {
    await check(`${title} ${Object.keys(query)}`, async () => {
      await tab.go(screen, query);
      await tab.showsWith(title, text.slice(0, 4));
      await inspect(tab, `long-${String(index + 1).padStart(2, "0")}-${screen}`, SMALL_LOOKS);
    });
  }

  await check("on a laptop, the steps of a story end within their card", async () => {
    await page.setViewportSize({ width: 1280, height: 900 });
    await tab.go("why", views.find((view) => view.screen === "why" && view.query.thing)?.query);
    const story = page.getByRole("group", { name: "Story" });
    assert.ok(await story.evaluate((box) => box.scrollWidth <= box.clientWidth));
  });

  await check("a long reservation id leaves Settle in its row", async () => {
    await mesh.ask("POST /v1/limits/ads", { amount: 500, unit: "EUR" });
    await mesh.ask("POST /v1/limits/ads/reserve", { id: `task-${LONG}-budget`, amount: 4 });
    await tab.go("limits", { name: "ads" });
    await tab.reads(`task-${LONG}`);
    await inspect(tab, "long-reservation", SMALL_LOOKS);
    await page.setViewportSize({ width: 1280, height: 900 });
    await page.getByRole("group", { name: "Holders" }).locator("thead").waitFor();
  });

  await check("on a phone, the reason of a vote has the width of its card", async () => {
    await page.setViewportSize({ width: 390, height: 900 });
    await tab.go("inbox", { id: "refund-17" });
    const reason = await page.locator("td", { hasText: "third refund" }).boundingBox();
    assert.ok(reason && reason.width > 300, JSON.stringify(reason));
  });
});
