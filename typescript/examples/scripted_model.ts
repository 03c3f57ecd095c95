// A model for the Vercel AI SDK that needs no account. It asks for a refund, and then reports it.
import { setTimeout as sleep } from "node:timers/promises";
import { MockLanguageModelV3 } from "ai/test";

type Stream = Awaited<ReturnType<MockLanguageModelV3["doStream"]>>["stream"];
type Part = Stream extends ReadableStream<infer Each> ? Each : never;

const WORD_MS = Number(process.env.SCRIPTED_WORD_MS ?? 50);
const usage = {
  inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 0, text: 0, reasoning: 0 },
};

function reply(text: string, refund?: object): Stream {
  return new ReadableStream<Part>({
    async start(parts) {
      parts.enqueue({ type: "text-start", id: "text" });
      for (const delta of text.split(/(?<= )/)) {
        parts.enqueue({ type: "text-delta", id: "text", delta });
        await sleep(WORD_MS);
      }
      parts.enqueue({ type: "text-end", id: "text" });
      const input = JSON.stringify(refund);
      if (refund) parts.enqueue({ type: "tool-call", toolCallId: "1", toolName: "refund", input });
      const finishReason = { unified: refund ? "tool-calls" : "stop", raw: undefined } as const;
      parts.enqueue({ type: "finish", finishReason, usage });
      parts.close();
    },
  });
}

export const model = new MockLanguageModelV3({
  doStream: async ({ prompt }) => {
    const last = prompt.at(-1);
    console.log(`the model answers the ${last?.role}`);
    if (last?.role !== "tool") {
      return { stream: reply("I will ask for a refund. ", { order: "o-17", euros: 40 }) };
    }
    const isPaid = JSON.stringify(last.content).includes('"paid"');
    return { stream: reply(isPaid ? "Your refund is on its way." : "It was refused, sorry.") };
  },
});
