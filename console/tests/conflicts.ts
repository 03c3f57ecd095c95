// A dialog replaces only the values that the person saw, and names what it changes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type * as Api from "../src/openapi";
import type { Group, Tab } from "./browser";
import { inspect, SMALL_LOOKS } from "./inspect";
import { type Mesh, until } from "./mesh";

async function apart(mesh: Mesh, writes: () => Promise<unknown>): Promise<void> {
  await mesh.run("dev", "cut", "5", "--timeout", "60s");
  await writes();
  await mesh.run("dev", "heal", "--timeout", "60s");
}

/** Waits until every node has the value in its entry of the key, or among its conflicts. */
async function spread(mesh: Mesh, route: string, value: string): Promise<void> {
  for (const node of [1, 2, 3, 4, 5]) {
    await until(value, async () => JSON.stringify(await mesh.ask(route, {}, node)).includes(value));
  }
}

async function checkEdits({ mesh, check }: Group, tab: Tab): Promise<void> {
  const dialog = tab.page.getByRole("dialog");
  const put = (key: string, value: string, node = 1) =>
    mesh.ask(`PUT /v1/state/c/${key}`, { value }, node);
  const newer = async (key: string) => {
    await put(key, `${key}-new`);
    await spread(mesh, `GET /v1/state/c/${key}`, `${key}-new`);
  };
  const rivals = async (key: string) => {
    await apart(mesh, () => Promise.all([put(key, `${key}-x`), put(key, `${key}-new`, 5)]));
    await spread(mesh, "GET /v1/conflicts", `${key}-new`);
  };
  const cases = [
    ["ended", "Write another value…", newer, "mine"],
    ["lost", "Write another value…", newer, "mine"],
    ["again", "Write another value…", rivals, "mine"],
    ["back", "Take the delete…", newer, undefined],
  ] as const;
  for (const key of ["lost", "back"]) {
    await spread(mesh, "GET /v1/conflicts", `${key}-b`);
    await put(key, `${key}-c`);
    await spread(mesh, `GET /v1/state/c/${key}`, `${key}-c`);
  }
  for (const [key, label, meanwhile, result] of cases) {
    await check(`c/${key} changes behind a dialog, which shows it and goes on`, async () => {
      await tab.go("records", { key: `c/${key}` });
      await tab.reads(new RegExp(`Readers get only one value.*${key}-[bc]`, "s"));
      await tab.page.getByRole("button", { name: label }).click();
      if (result) await dialog.getByLabel("Value as JSON").fill('"mine"');
      if (meanwhile === rivals) await dialog.getByText("the result never expires").waitFor();
      await meanwhile(key);
      await dialog.locator("[type=submit]").click();
      await dialog.filter({ hasText: new RegExp(`${key}-new.*while you were`, "s") }).waitFor();
      if (meanwhile === rivals) await inspect(tab, "conflict-overtaken", SMALL_LOOKS);
      await dialog.locator("[type=submit]").click();
      await dialog.waitFor({ state: "hidden" });
      await until("the result", async () => {
        const { items } = await mesh.ask<Api.EntryPage>("GET /v1/state", { prefix: `c/${key}` });
        return items[0]?.value === result;
      });
    });
  }
}

export async function checkConflicts(context: Group, tab: Tab): Promise<void> {
  const { mesh, check } = context;
  const policy = { records: { "badge/": { conflicts: { escalate: "human" } } } };
  writeFileSync(`${mesh.directory}/policy.json`, JSON.stringify(policy));
  await until("the policy", () => mesh.run("apply", "--force", "policy.json"));
  const deleted = ["c/lost", "c/back", "badge/7"];
  for (const key of deleted) await mesh.ask(`PUT /v1/state/${key}`, { value: 0, copies: 5 });
  await apart(mesh, async () => {
    for (const key of deleted) await mesh.ask(`DELETE /v1/state/${key}`);
    for (const key of ["c/ended", "c/again", "two/k"])
      await mesh.ask(`PUT /v1/state/${key}`, { value: "a" });
    for (const key of [...deleted, "c/ended", "c/again"])
      await mesh.ask(`PUT /v1/state/${key}`, { value: `${key}-b` }, 5);
    await mesh.ask("POST /v1/state", { steps: [{ key: "two/k", action: "add", amount: 3 }] }, 5);
  });
  const questionOn = (text: string) =>
    until("the question", async () => {
      const { items } = await mesh.ask<Api.HumanQuestionPage>("GET /v1/questions");
      return items.find((each) => each.question.includes(text))?.id;
    });
  await checkEdits(context, tab);
  await check("a key with two types has one row", async () => {
    await tab.go("records", { key: "two/k" });
    await tab.reads("different types");
    const rows = tab.page.getByRole("list", { name: "Under two/" }).getByRole("link");
    await rows.getByRole("img", { name: "Conflict" }).first().waitFor();
    assert.equal(await rows.count(), 1);
  });
  await check("the answer that deletes a key says so", async () => {
    await tab.go("inbox", { id: await questionOn("badge/7") });
    await tab.page.getByRole("radio", { name: "deletes the key" }).check();
    await tab.page.getByRole("button", { name: /^Answer .* as/ }).click();
    await until("the delete", async () => {
      const { items } = await mesh.ask<Api.EntryPage>("GET /v1/state", { prefix: "badge/" });
      return items.length === 0;
    });
  });
  await check("a task is named in its dialog, and its timeline fits a phone", async () => {
    await mesh.serve({ skill: "print" }, 1, {});
    const { id } = await mesh.ask<Api.Task>("POST /v1/tasks", { skill: "print", key: "label-1" });
    await tab.go("tasks", { id });
    await tab.reads("Attempt 1");
    await inspect(tab, "task-timeline", SMALL_LOOKS);
    await tab.page.getByRole("button", { name: "Cancel…" }).click();
    await tab.page.getByRole("dialog", { name: "Cancel print label-1?" }).waitFor();
  });
}
