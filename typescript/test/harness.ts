// Agents for tests, which are stopped when their test ends.

import { type ChildProcess, spawn } from "node:child_process";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { Agent, type AgentOptions, type Mesh } from "../src/index.js";
import { eventually, type Nodes } from "./nodes.js";

/** An agent whose warnings are in `lines`. */
export function agentAt(
  test: TestContext, node: string, name = "worker", options: AgentOptions = {},
): Agent & { lines: string[] } {
  const lines: string[] = [];
  const agent = new Agent(name, { node, timeout: "30s", log: (x) => lines.push(x), ...options });
  test.after(() => agent.stop({ grace: 0 }));
  return Object.assign(agent, { lines });
}

/** A promise that the test resolves. */
export function gate(): { opened: Promise<void>; open: () => void } {
  let open = (): void => undefined;
  return { opened: new Promise<void>((resolve) => (open = resolve)), open };
}

/** Returns when the task is suspended on a wait. */
export async function suspended(mesh: Mesh, task: string): Promise<void> {
  await eventually(async () => {
    const { state, waits } = await mesh.task(task);
    return state === "waiting" && waits.length > 0;
  });
}

/** Runs one version of the handlers in shop.ts as a process. */
export function spawnShop(test: TestContext, nodes: Nodes, version: string): ChildProcess {
  const script = fileURLToPath(new URL("shop.js", import.meta.url));
  const shop =
    spawn(process.execPath, [script, version], { env: nodes.environment, stdio: "pipe" });
  test.after(() => shop.kill("SIGKILL"));
  return shop;
}
