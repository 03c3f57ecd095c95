// A worker with a durable agent: node counting_agent.js MODEL_URL [CALL]. It dies in that call.

import { stepCountIs, tool, ToolLoopAgent } from "ai";
import { z } from "zod";
import { durable, toolStep } from "../src/ai/index.js";
import { Agent } from "../src/index.js";
import { modelAt } from "./model_server.js";

const [url = "", fatal] = process.argv.slice(2);
const count = tool({
  inputSchema: z.object({ number: z.number() }),
  execute({ number }) {
    console.log(number, toolStep().key);
    if (number === Number(fatal)) process.kill(process.pid, "SIGKILL");
    return number;
  },
});
const counter =
  new ToolLoopAgent({ model: modelAt(url), tools: { count }, stopWhen: stepCountIs(200) });
const agent = new Agent("counter");
agent.skill("count", { backoffMin: 1, backoffMax: 1 }, async (prompt: string, task) =>
  (await durable(task, counter, { stream: true }).generate({ prompt })).text);
await agent.run();
