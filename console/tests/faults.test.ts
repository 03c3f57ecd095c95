// The console with many tabs, a lost majority and a killed node.
import assert from "node:assert/strict";
import type * as Api from "../src/openapi";
import { group, Tab } from "./browser";
import { inspect } from "./inspect";
import { until } from "./mesh";

const FAILOVER_MS = 5000;

group("faults", async ({ mesh, check, open }) => {
  const tab = await open(mesh.link);
  const { page } = tab;
  await tab.shows("Overview");

  await check("ten tabs all load, and all follow the mesh", async () => {
    const address = `${tab.origin}/console/#/records`;
    const tabs = await Promise.all(
      Array.from({ length: 10 }, () => Tab.in(page.context(), address)),
    );
    for (const each of tabs) await each.shows("Records");
    await mesh.ask("PUT /v1/state/greeting", { value: "hello" }, 2);
    for (const each of tabs) {
      await each.reads("greeting");
      each.assertNoFault();
    }
    for (const each of tabs) await each.page.close();
  });

  await check("an answer without a majority is undecided, and can be sent again", async () => {
    const id = await mesh.question({ question: "Refund o-17?" });
    await tab.go("inbox", { id });
    await page.getByRole("radio", { name: "yes" }).check();
    for (const node of ["1", "2", "3", "4"]) await mesh.run("dev", "cut", node);
    const submit = page.getByRole("button", { name: /^(Answer\b|Send again)/ });
    await submit.click();
    await tab.reads("Undecided");
    await mesh.run("dev", "heal");
    await until("the answer", async () => {
      if (await page.getByText("You answered").isVisible()) return true;
      await submit.click({ timeout: 1000 });
      return false;
    });
    const answered = await mesh.ask<Api.HumanQuestion>(`GET /v1/questions/${id}`);
    assert.equal(answered.answer, "yes");
  });

  await check("a detour between two other nodes needs attention", async () => {
    await mesh.run("dev", "cut", "3", "4");
    await until("the detour", async () => (await mesh.run("doctor")).includes("detour"));
    await tab.go("overview");
    const row = page
      .getByRole("listitem")
      .filter({ hasText: /link between dev-[34] and dev-[34]/ });
    await row.waitFor();
    await inspect(tab, "detour-overview");
    await row.getByRole("link", { name: "Open node" }).click();
    await tab.showsWith("Nodes", "their frames take a detour");
    await mesh.run("dev", "heal");
  });

  await check("in a line, the path to the last node is drawn", async () => {
    for (let from = 1; from <= 3; from++) {
      for (let to = from + 2; to <= 5; to++) await mesh.run("dev", "cut", `${from}`, `${to}`);
    }
    await tab.go("nodes", { name: "dev-5" });
    await page.getByRole("img", { name: /dev-3 → dev-4 → dev-5 \(4 hops\)$/ }).waitFor();
    await inspect(tab, "path");
    await tab.go("nodes", { name: "dev-1" });
    await page.getByText("2, unless a single path fails").waitFor({ timeout: 60_000 });
    await tab.reads("would split the voters");
    await inspect(tab, "single-path");
    await mesh.run("dev", "heal");
  });

  await check("the page continues at another node within 5 s", async () => {
    await tab.go("records");
    await tab.showsWith("Records", "greeting");
    const foot = page.locator(".foot");
    const serving = await until("the node's name", async () => {
      return /Live from (dev-\d)/.exec((await foot.textContent()) ?? "")?.[1];
    });
    const killedAt = performance.now();
    await mesh.run("dev", "restart", serving, "--after", "30m");
    await mesh.ask("PUT /v1/state/farewell", { value: "bye" }, serving === "dev-2" ? 3 : 2);
    await tab.reads("farewell");
    await foot.filter({ hasText: "Live from" }).waitFor();
    const took = performance.now() - killedAt;
    console.log(`the page continued after ${Math.round(took)} ms`);
    assert.ok(took < FAILOVER_MS, `it took ${Math.round(took)} ms`);
    await foot.filter({ hasText: "Live from", hasNotText: serving }).waitFor();
    tab.assertNoFault();
  });

  await check("without any node the page keeps its data, and reconnects later", async () => {
    await tab.go("records", { key: "greeting" });
    await tab.showsWith("Records", "hello");
    const write = (disabled: boolean) => page.getByRole("button", { name: /^Write/, disabled });
    await write(false).waitFor();
    const nodes = ["1", "2", "3", "4", "5"];
    for (const node of nodes) await mesh.run("dev", "restart", node, "--after", "30m");
    const banner = page.getByRole("alert").filter({ hasText: "does not answer" });
    await banner.waitFor();
    await write(true).waitFor();
    await tab.reads("hello");
    for (const node of nodes) await mesh.run("dev", "restart", node);
    await banner.waitFor({ state: "detached" });
    await write(false).waitFor();
    tab.assertNoFault();
  });
});
