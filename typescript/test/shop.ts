// A worker for the tests that send signals. It finds the only node by itself.

import { setTimeout as sleep } from "node:timers/promises";
import { Agent } from "../src/index.js";

const version = process.argv[2];
const agent = new Agent("shop");
const { mesh } = agent;

agent.skill("ship", async (_, task) => {
  const packed = await task.step("pack", async () => {
    await mesh.add(`${task.key}/packed`);
    while (!(await mesh.get(`${task.key}/go`))) await sleep(20);
    return version;
  });
  return [packed, await task.step("send", () => version)];
});

agent.skill("hang", (_, task) => task.step("hang", async () => {
  await mesh.set("hangs", true);
  await sleep(3_600_000);
}));

await agent.run();
