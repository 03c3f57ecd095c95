import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Agent, connect, ScopeMissing, ServerUntrusted, TokenRevoked } from "../src/index.js";
import { agentAt, gate } from "./harness.js";
import { eventually, type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;

before(async () => {
  nodes = await startNodes(3);
});
after(() => nodes.stop());

/** A token with a connection string that names only the first node. */
async function newToken(allow: string): Promise<{ id: string; url: string }> {
  const words = ["token", "create", "--agent", "shop", "--allow", allow, "--json"];
  const { id, url } = JSON.parse(await nodes.cli(0, ...words));
  return { id, url: url.replace(/@[^?]*/, `@${nodes.apis[0]}`) };
}

test("a token has its scopes, and is not sent to a node with another key", async () => {
  const { url } = await newToken("read,write:price/");
  const mesh = await connect("shop", { url, timeout: "30s" });
  await mesh.set("price/tea", 3);
  assert.equal(await mesh.get("price/tea"), 3);
  await assert.rejects(mesh.set("stock/tea", 3), ScopeMissing);
  await mesh.close();
  for (const query of [`?pin=${"A".repeat(43)}`, ""]) {
    await assert.rejects(connect("shop", { url: url.replace(/\?.*/, query) }), ServerUntrusted);
  }
  await assert.rejects(connect("shop", { url: "starling://secret@host" }), (error: Error) =>
    /invalid connection string/.test(error.message) && !error.message.includes("secret"));
});

test("an agent takes a renewed token from its file, and ends when that is revoked", async (t) => {
  const [first, second] = [await newToken("read,work"), await newToken("read,work")];
  const url = join(nodes.folder, "url");
  writeFileSync(url, first.url);
  const agent = new Agent("shop", { url, timeout: "30s", log: () => undefined });
  t.after(() => agent.stop({ grace: 0 }));
  const echo = agent.skill("echo", (text: string) => text);
  const ended = assert.rejects(agent.run(), TokenRevoked);
  assert.equal(await agent.mesh.offer(echo, "one"), "one");
  writeFileSync(url, second.url);
  await nodes.cli(0, "token", "revoke", first.id);
  assert.equal(await agent.mesh.offer(echo, "two"), "two");
  await nodes.cli(0, "token", "revoke", second.id);
  await ended;
});

test("a worker and its caller move to another node when theirs is killed", async (t) => {
  const { url } = await newToken("read,write,work,events");
  const [agent, began, killed] = [agentAt(t, url, "shop"), gate(), gate()];
  let payments = 0;
  agent.skill("order", async (_, task) => {
    await task.lock("till", "till", () => task.step("pay", () => ++payments));
    began.open();
    await killed.opened;
    return task.step("ship", () => agent.mesh.publish("shipped", 1).then(() => "shipped"));
  });
  await agent.start();
  const shipped = agent.mesh.events("shipped", { from: "start" }).next();
  const result = agent.mesh.offer("order");
  await began.opened;
  await nodes.kill(0);
  await eventually(() => agent.lines.some((line) => line.startsWith("moved from the node")));
  killed.open();
  assert.deepEqual([await result, (await shipped).value?.data, payments], ["shipped", 1, 1]);
});
