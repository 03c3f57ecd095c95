// The tests of the cheap member, for any runner.
import assert from "node:assert/strict";
import { MockLanguageModelV3, simulateReadableStream } from "ai/test";
import { Decline } from "starling-mesh";
import { FakeTask, PrivateMesh } from "starling-mesh/testing";
import { cheapMember } from "../lib/cheap";

function modelThatSays(delta: string) {
  const usage = {
    inputTokens: { total: 20, noCache: 20, cacheRead: 0, cacheWrite: 0 },
    outputTokens: { total: 5, text: 5, reasoning: 0 },
  };
  const chunks = [
    { type: "text-delta", id: "1", delta } as const,
    { type: "finish", finishReason: { unified: "stop", raw: "stop" }, usage } as const,
  ];
  const doStream = async () => ({ stream: simulateReadableStream({ chunks }) });
  return new MockLanguageModelV3({ doStream });
}

export const cases: Record<string, () => Promise<void>> = {
  async "a member that is not certain declines, and is charged"() {
    const task = new FakeTask("Why?", { steps: { recall: [] } });
    await assert.rejects(task.run(cheapMember(modelThatSays("Perhaps.")).answer), Decline);
    assert.equal(task.spent.tokens, 25);
  },

  async "a member answers with the team's findings in its prompt"() {
    const [mesh, model] = [await PrivateMesh.start({ nodes: 1 }), modelThatSays("Owls. CERTAIN")];
    try {
      const { agent, answer } = cheapMember(model);
      await mesh.run("limit", "set", "tokens", "100");
      await mesh.serve(agent);
      const client = await mesh.connect();
      await client.set("findings/1", "Who hoots?\nAn owl hoots.");
      assert.equal((await client.offer(answer, "Who hoots?")).text, "Owls.");
      assert.match(JSON.stringify(model.doStreamCalls[0].prompt), /An owl hoots/);
    } finally {
      await mesh.close();
    }
  },
};
