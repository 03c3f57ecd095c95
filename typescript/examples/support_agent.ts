// A durable agent with the Vercel AI SDK. Each model call and each tool call is a step, so no
// finished call is repeated after a crash. The model's words are the task's output.
import { type ModelMessage, tool, type ToolApprovalResponse, ToolLoopAgent } from "ai";
import { Agent } from "starling-mesh";
import { durable, toolStep } from "starling-mesh/ai";
import { z } from "zod";
import { bank } from "./bank.js";
import { model } from "./scripted_model.js"; // or the model of any provider

const Refund = z.object({ order: z.string(), euros: z.number().positive() });
const refund = tool({
  description: "Refunds an order.",
  inputSchema: Refund,
  needsApproval: true,
  async execute({ order, euros }) {
    await bank.transfer(order, euros, toolStep().key);
    return "paid";
  },
});
const support = new ToolLoopAgent({ id: "support", model, tools: { refund } });
const agent = new Agent("support");

agent.skill("chat", { input: z.string(), slots: 16 }, async (request, task) => {
  const messages: ModelMessage[] = [{ role: "user", content: request }];
  for (;;) {
    const reply = await durable(task, support, { stream: true }).generate({ messages });
    const answers: ToolApprovalResponse[] = [];
    for (const part of reply.content) {
      if (part.type !== "tool-approval-request") continue;
      const { order, euros } = Refund.parse(part.toolCall.input);
      const name = `review-${messages.length}-${answers.length}`;
      const review = await task.askHuman(name, `Refund ${euros} EUR for ${order}?`, ["yes", "no"]);
      const approved = review.answer === "yes";
      answers.push({ type: "tool-approval-response", approvalId: part.approvalId, approved });
    }
    if (!answers.length) return reply.text;
    messages.push(...reply.response.messages, { role: "tool", content: answers });
  }
});

await agent.run();
