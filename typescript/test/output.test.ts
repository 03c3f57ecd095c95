import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { connect, type Mesh, OutputCollector } from "../src/index.js";
import { agentAt, gate } from "./harness.js";
import { type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
});
after(() => nodes.stop());

test("a reader gets the chunks of a subtask that runs twice, and its question", async (t) => {
  const [agent, heard] = [agentAt(t, nodes.address(), "desk"), gate()];
  let tries = 0;
  const draft = agent.skill("draft", { backoffMin: 1, backoffMax: 1 }, async (_, task) => {
    await task.emit(++tries === 1 ? "wrong " : "right ");
    await heard.opened;
    if (tries === 1) throw new Error("once");
    await task.askHuman("ship", "Ship?", ["yes", "no"]);
  });
  agent.skill("report", async (_, task) => {
    await task.emit("start ");
    await task.offer(draft, null);
    await task.emit("end");
  });
  await agent.start();
  const { id } = await mesh.submit("report");
  const [seen, questions] = [new OutputCollector(), [] as unknown[]];
  for await (const chunk of mesh.output(id, { subtasks: true })) {
    seen.add(chunk);
    if (chunk.data === "wrong ") heard.open();
    if (!chunk.question) continue;
    questions.push([chunk.skill, chunk.agent, chunk.question.text, seen.questions.size]);
    if (!chunk.question.open) continue;
    await mesh.answer(chunk.question.id, "yes");
  }
  assert.deepEqual([seen.text(), seen.text(id)], ["start right end", "start end"]);
  assert.deepEqual(questions, [["draft", "desk", "Ship?", 1], ["draft", "desk", "Ship?", 0]]);
});
