// A worker for the tests that send signals. It finds the only node by itself.

import { setTimeout as sleep } from "node:timers/promises";
import { Agent } from "../src/index.js";

const version = process.argv[2];
const agent = new Agent("shop", { timeout: "30s", grace: version === "brief" ? 100 : undefined });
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

agent.skill("late", async (catches: boolean, task) => {
  const early = task.step("early", () => Promise.reject(new Error("early"))).then(String);
  await task.step("slow", () => sleep(200));
  return catches && early.catch(() => "caught");
});

process.on("SIGUSR2", () => void Promise.reject(new Error("outside")));
await agent.run();
