// The TypeScript counterpart of task_worker.py: `task_worker.mjs SOCKET EFFECTS PACKAGE`.
// PACKAGE is the folder of a compiled starling-mesh.
import { appendFileSync } from "node:fs";

const [socket, effects, folder] = process.argv.slice(2);
const { Agent } = await import(`${folder}/dist/index.js`);
const agent = new Agent("store", { node: `unix:${socket}` });

class Declined extends Error {
  code = 402;
}

function effect(name) {
  appendFileSync(effects, `typescript ${name}\n`);
  return name;
}

agent.skill("wrap", ({ item }) => effect(`wraps ${item}`));

agent.skill("typescript", { suspendAfter: 0, errors: { Declined } }, async (_, task) => {
  const done = [await task.offer("wrap", { item: "tea", kg: 2.5 })];
  try {
    await task.step("card", () => {
      effect("charges");
      throw new Declined("declined");
    });
  } catch (error) {
    if (!(error instanceof Declined)) throw error;
    done.push(await task.step(`invoice-${error.code}`, () => effect("invoices")));
  }
  if (!task.saved) await task.save(effect("saves"));
  await task.waitEvent("gate", "gate.opened", { timeout: "360d" });
  return [...done, task.saved, await task.step("ship", () => effect("ships"))];
});

await agent.run();
