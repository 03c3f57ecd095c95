import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type Change, connect, type Mesh } from "../src/index.js";
import { type Nodes, startNodes } from "./nodes.js";

let nodes: Nodes;
let mesh: Mesh;

before(async () => {
  nodes = await startNodes();
  mesh = await connect("ann", { node: nodes.address(), timeout: "30s" });
  await mesh.mergePolicy({ records: { "account/": { strict: true } } });
});
after(() => nodes.stop());

function change(key: string, action: string, value: unknown) {
  return mesh.call("POST /v1/state", { body: { steps: [{ key, action, value }] } });
}

/** The changes up to the end of the next transaction. */
async function nextWhole(changes: AsyncGenerator<Change>): Promise<Change[]> {
  const next = (await changes.next()).value as Change;
  return next.partial ? [next, ...(await nextWhole(changes))] : [next];
}

test("a change of a set has the whole set, which is deleted only when it is empty", async () => {
  await change("tags/a", "insert", "red");
  const changes = mesh.watch("tags/");
  const next = async () => {
    const { deleted, value, inserted, removed } = (await nextWhole(changes)).at(-1) as Change;
    return [deleted, value, inserted, removed];
  };
  assert.deepEqual(await next(), [false, ["red"], ["red"], []]);
  await change("tags/a", "insert", { n: 1 });
  assert.deepEqual(await next(), [false, ["red", { n: 1 }], [{ n: 1 }], []]);
  await change("tags/a", "remove", "red");
  assert.deepEqual(await next(), [false, [{ n: 1 }], [], ["red"]]);
  await change("tags/a", "remove", { n: 1 });
  assert.deepEqual(await next(), [true, undefined, [], [{ n: 1 }]]);
  assert.equal(await mesh.get("tags/a"), undefined);
  await change("tags/a", "insert", 1);
  await change("tags/a", "insert", "1");
  await next();
  assert.deepEqual((await next()).slice(0, 2), [false, [1, "1"]]);
  await mesh.delete("tags/a");
  let [deleted, value] = await next();
  if (!deleted) [deleted, value] = await next(); // the node removes one element after another
  assert.deepEqual([deleted, value], [true, undefined]);
  await changes.return(undefined);
});

test("a transaction is partial up to its last change, and an expiry is marked", async () => {
  await mesh.set("account/a", 5);
  const changes = mesh.watch("account/");
  await changes.next();
  await mesh.transact(["account/a", "account/b"], (keys) => {
    keys.delete("account/a");
    keys.set("account/b", 5, { ttl: "1s" });
  });
  const moved = (await nextWhole(changes)).map(({ key, value }) => [key, value]);
  assert.deepEqual(moved, [["account/a", undefined], ["account/b", 5]]);
  const [ended] = await nextWhole(changes);
  assert.ok(ended?.deleted && ended.expired);
  await changes.return(undefined);
});

test("what a watch has missed arrives as one transaction", async () => {
  for (const key of ["gone", "same", "shrinks"]) await change(`missed/${key}`, "insert", "red");
  await change("missed/shrinks", "insert", "blue");
  const changes = mesh.watch("missed/");
  for (let listed = 0; listed < 3; listed++) await changes.next();
  // A reader that does not ask for its next change does not open the stream again.
  await nodes.restart();
  await mesh.delete("missed/gone", { id: "gone" });
  await change("missed/shrinks", "remove", "red");
  await nodes.cli(0, "set", "missed/new", "[1e18]");
  const missed = (await nextWhole(changes)).map(({ key, value, removed }) => [key, value, removed]);
  assert.deepEqual(missed, [
    ["missed/new", [1e18], undefined], ["missed/shrinks", ["blue"], ["red"]],
    ["missed/gone", undefined, ["red"]],
  ]);
  await changes.return(undefined);
});
