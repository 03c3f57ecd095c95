import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:https";
import type { AddressInfo } from "node:net";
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
    const options = { url: url.replace(/\?.*/, query), timeout: "30s" };
    await assert.rejects(connect("shop", options), ServerUntrusted);
  }
  await assert.rejects(connect("shop", { url: "starling://secret@host" }), (error: Error) =>
    /invalid connection string/.test(error.message) && !error.message.includes("secret"));
});

test("without a pin, the authorities in SSL_CERT_FILE or SSL_CERT_DIR are trusted", async (t) => {
  const url = (await newToken("read")).url.replace(/\?.*/, "");
  const [certificate, folder] = [join(nodes.folder, "n0/api.crt"), join(nodes.folder, "trusted")];
  mkdirSync(folder);
  copyFileSync(certificate, join(folder, "0123abcd.0"));
  const { env } = process;
  t.after(() => (process.env = env));
  for (const chosen of [{ SSL_CERT_FILE: certificate }, { SSL_CERT_DIR: folder }]) {
    process.env = chosen;
    await (await connect("shop", { url, timeout: "30s" })).close();
  }
  process.env = { SSL_CERT_FILE: join(nodes.folder, "n1/api.crt") };
  await assert.rejects(connect("shop", { url, timeout: "30s" }), { hint: /SSL_CERT_FILE/ });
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

test("calls and streams pass a proxy that has a prefix and sends chunks", async (t) => {
  const [cert, key] = ["crt", "key"].map((x) => readFileSync(join(nodes.folder, `n0/api.${x}`)));
  const proxy = createServer({ cert, key }, (asked, response) => {
    const target = `https://${nodes.apis[0]}${asked.url?.replace(/^\/mesh/, "")}`;
    const options = { method: asked.method, headers: asked.headers, rejectUnauthorized: false };
    const onward = request(target, { ...options, agent: false }, (answer) => {
      response.writeHead(answer.statusCode ?? 502, { "content-type": "application/json" });
      answer.pipe(response);
    }).on("error", () => response.destroy());
    asked.pipe(onward);
    response.on("close", () => onward.destroy());
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const address = `@127.0.0.1:${(proxy.address() as AddressInfo).port}/mesh`;
  const url = (await newToken("read,write")).url.replace(/@[^?]*/, address);
  const mesh = await connect("shop", { url, timeout: "30s" });
  t.after(() => mesh.close().then(() => proxy.close()));
  const long = "é".repeat(100_000);
  await mesh.set("far/a b%2F", long);
  assert.equal(await mesh.get("far/a b%2F"), long);
  const { key: name, value } = (await mesh.watch("far/").next()).value ?? {};
  assert.deepEqual([name, value], ["far/a b%2F", long]);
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
