// A person answers a question without a pointer, and two people answer the same one.
import assert from "node:assert/strict";
import type { Locator, Page } from "playwright-core";
import type * as Api from "../src/openapi";
import { group } from "./browser";
import { until, VIEWER } from "./mesh";

async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; presses < 80; presses++) {
    await page.keyboard.press("Tab");
    if (await target.evaluate((element) => element === document.activeElement)) return;
  }
  assert.fail(`the Tab key does not reach ${target}`);
}

group("questions", async ({ mesh, check, open }) => {
  const tab = await open(mesh.link);
  const { page } = tab;
  await tab.shows("Overview");

  await check("a question is answered by keyboard alone, and the asker gets it", async () => {
    const id = await mesh.question({ question: "Refund o-17?" });
    let received: Api.HumanQuestion | undefined;
    await mesh.follow(`GET /v1/questions/${id}/end`, {}, 5, {
      ended: async (question: Api.HumanQuestion) => {
        received = question;
      },
    });
    await tabTo(page, page.getByRole("navigation").getByRole("link", { name: "Inbox" }));
    await page.keyboard.press("Enter");
    await tabTo(page, page.getByRole("list", { name: "Questions" }).getByRole("link"));
    await page.keyboard.press("Enter");
    await page.getByRole("radio", { name: "no" }).waitFor();
    assert.equal(await page.getByRole("radio", { checked: true }).count(), 0);
    await page.keyboard.press("2");
    await tabTo(page, page.getByRole("textbox", { name: "Reason" }));
    await page.keyboard.type("refunded 1 time before");
    await tabTo(page, page.getByRole("button", { name: /^Answer\b/ }));
    await page.keyboard.press("Enter");
    await tab.reads("You answered");
    const { answer, by, reason } = await until("the answer", async () => received);
    assert.deepEqual([answer, by, reason], ["no", VIEWER, "refunded 1 time before"]);
    tab.assertNoFault();
  });

  await check("of two people who answer, one is told that the other was first", async () => {
    const id = await mesh.question({ question: "Refund o-18?" });
    const other = await open(await mesh.console("--as", "erin", "--node", "3"));
    await other.shows("Overview");
    // Both answers are under way before either reaches a node.
    let release = () => {};
    let sent = 0;
    const bothSent = new Promise<void>((resolve) => {
      release = resolve;
    });
    const tabs = [tab, other];
    for (const [index, each] of tabs.entries()) {
      await each.page.route("**/answer", async (route) => {
        if (++sent === 2) release();
        await bothSent;
        await route.continue();
      });
      await each.go("inbox", { id });
      await each.page.getByRole("radio").nth(index).check();
      await each.page.getByRole("button", { name: /^Answer\b/ }).click();
    }
    const final = await until("an answer", async () => {
      const question = await mesh.ask<Api.HumanQuestion>(`GET /v1/questions/${id}`);
      return question.state === "answered" ? question : undefined;
    });
    const [winner, loser] = final.by === VIEWER ? [tab, other] : [other, tab];
    await winner.reads("You answered");
    await loser.reads(new RegExp(`${final.by} answered.*Yours changed nothing`));
  });
});
