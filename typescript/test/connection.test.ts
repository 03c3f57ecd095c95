import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { ConnectionLost } from "../src/index.js";
import { Transport } from "../src/transport/transport.js";

/** A node that has an idle connection of the transport. */
async function fakeNode(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "starling-"));
  const [path, sockets, requests] = [join(folder, "node.sock"), [] as Socket[], [] as string[]];
  const server = createServer((socket) => {
    sockets.push(socket.on("data", (request) => {
      requests.push(String(request).split(" ")[1] ?? "");
      if (requests.at(-1) === "/dropped") socket.destroy();
      else socket.write("HTTP/1.1 204 No Content\r\n\r\n");
    }));
  }).listen(path);
  await once(server, "listening");
  const transport = new Transport({ node: `unix:${path}` }, 30_000, () => undefined);
  t.after(() => {
    transport.close();
    server.close();
    rmSync(folder, { recursive: true });
  });
  await transport.call("POST", "/first");
  return { transport, requests, closeIdle: () => sockets[0]?.destroy() };
}

for (const closes of ["before the request", "without reading"]) {
  test(`a write is repeated if the node closes its connection ${closes}`, async (t) => {
    const { transport, requests, closeIdle } = await fakeNode(t);
    if (closes === "before the request") closeIdle();
    const written = transport.call("POST", "/write");
    // The request is written by now, and the event loop has not let the node read it.
    process.nextTick(closeIdle);
    await written;
    assert.deepEqual(requests, ["/first", "/write"]);
  });
}

test("a write is not repeated if the node closes its connection after reading", async (t) => {
  const { transport, requests } = await fakeNode(t);
  await assert.rejects(transport.call("POST", "/dropped"), ConnectionLost);
  assert.deepEqual(requests, ["/first", "/dropped"]);
});
