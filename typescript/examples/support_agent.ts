// A durable agent with the Vercel AI SDK. Each model call and each tool call is a step, so no
// finished call is repeated after a crash. The model's words are the task's output.
import { type ModelMessage, streamText, tool } from "ai";
import { Agent, Reject, type Task } from "starling-mesh";
import { z } from "zod";
import { bank } from "./bank.js";
import { model } from "./scripted_model.js"; // or the model of any provider

const MAX_TURNS = 10;
const Refund = z.object({ order: z.string(), euros: z.number().positive() });
// A tool has no `execute`, so that it runs outside the model's step and can wait for a person.
const tools = { refund: tool({ description: "Refunds an order.", inputSchema: Refund }) };

async function callModel(messages: ModelMessage[], task: Task, abortSignal: AbortSignal) {
  const reply = streamText({ model, tools, messages, abortSignal });
  for await (const part of reply.fullStream) {
    if (part.type === "error") throw part.error;
    if (part.type === "text-delta") await task.emit(part.text);
  }
  // The SDK itself answers an invalid call with an error, which the model sees in the next turn.
  const calls = await reply.staticToolCalls;
  return {
    text: await reply.text,
    messages: (await reply.response).messages,
    calls: calls.map(({ toolCallId, input }) => ({ toolCallId, input })),
  };
}

async function refund(name: string, { order, euros }: z.infer<typeof Refund>, task: Task) {
  const question = `Refund ${euros} EUR for ${order}?`;
  const review = await task.askHuman(`review-${name}`, question, ["yes", "no"]);
  if (review.answer !== "yes") return "refused";
  await task.step(`pay-${name}`, ({ key }) => bank.transfer(order, euros, key));
  return "paid";
}

const agent = new Agent("support");

agent.skill("chat", { input: z.string(), slots: 16 }, async (request, task) => {
  const messages: ModelMessage[] = [{ role: "user", content: request }];
  for (let turn = 1; turn <= MAX_TURNS; turn++) {
    const reply = await task.step(`model-${turn}`, ({ signal }) =>
      callModel(messages, task, signal),
    );
    messages.push(...reply.messages);
    for (const [index, { toolCallId, input }] of reply.calls.entries()) {
      const value = await refund(`${turn}-${index}`, input, task);
      const output = { type: "text", value } as const;
      const result = { type: "tool-result", toolCallId, toolName: "refund", output } as const;
      messages.push({ role: "tool", content: [result] });
    }
    if (messages.at(-1)?.role !== "tool") return reply.text;
  }
  throw new Reject(`the model has not finished after ${MAX_TURNS} turns`);
});

await agent.run();
