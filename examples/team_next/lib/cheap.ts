// The cheap member of the team in examples/team/team.py. It bids for questions, and votes.
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { type LanguageModel, ToolLoopAgent } from "ai";
import { Agent, Decline, type Mesh } from "starling-mesh";
import { durable } from "starling-mesh/ai";
import { z } from "zod";

const BUDGET = "tokens";
const ANSWER = "Answer in one sentence. If you are certain, end with the word CERTAIN.";
const JUDGE = "Is the proposed answer correct? Reply yes or no, and give a reason.";

function configuredModel(): LanguageModel {
  const { CHEAP_MODEL = "cheap", CHEAP_URL, OPENAI_BASE_URL = "", OPENAI_API_KEY } = process.env;
  const server = { baseURL: CHEAP_URL ?? OPENAI_BASE_URL, apiKey: OPENAI_API_KEY };
  return createOpenAICompatible({ name: "cheap", includeUsage: true, ...server })(CHEAP_MODEL);
}

/** Up to three findings that have at least half of the question's words. */
async function recall(mesh: Mesh, question: string): Promise<string[]> {
  const [words, known] = [question.split(" "), [] as string[]];
  for await (const { value } of mesh.list<string>("findings/")) {
    if (2 * words.filter((word) => value.includes(word)).length >= words.length) known.push(value);
  }
  return known.slice(0, 3);
}

export function cheapMember(model = configuredModel()) {
  // With a revision, edited code continues the waiting tasks without an acceptance.
  const revision = process.env.NODE_ENV === "development" ? "dev" : undefined;
  const agent = new Agent("cheap", { revision });
  const { mesh } = agent;
  const settings = { id: "cheap", model, maxOutputTokens: 500 };
  const writer = new ToolLoopAgent({ ...settings, instructions: ANSWER });
  const judge = new ToolLoopAgent({ ...settings, instructions: JUDGE, maxRetries: 0 });

  const options = { input: z.string(), bid: { cost: 1 }, slots: 16 };
  const answer = agent.skill("answer", options, async (question, task) => {
    const known = await task.step("recall", () => recall(mesh, question), { repeatable: true });
    const reply = await durable(task, writer, { budget: BUDGET, stream: true })
      .generate({ prompt: [...known, question].join("\n\n") });
    const text = reply.text.replace(/\s*\bCERTAIN\W*$/, "");
    if (text === reply.text) throw new Decline("the model is not certain");
    return { text, by: "cheap", certain: true };
  });

  agent.onVote(async ({ question }) => {
    const wanted = { path: { limit: BUDGET }, body: { amount: 2000, agent: agent.name } };
    const { id: reservation } = await mesh.call("POST /v1/limits/{limit}/reserve", wanted);
    let spent = 0; // a refused request costs nothing
    try {
      const { text, totalUsage } = await judge.generate({ prompt: question });
      spent = totalUsage.totalTokens ?? 2000;
      return { option: /^\s*yes/i.test(text) ? "yes" : "no", reason: text };
    } finally {
      const settled = { path: { reservation }, body: { limit: BUDGET, amount: spent } };
      await mesh.call("POST /v1/reservations/{reservation}/settle", settled);
    }
  });
  return { agent, answer };
}
