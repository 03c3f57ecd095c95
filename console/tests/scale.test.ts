// The console beside a large mesh, and under a busy feed. CONSOLE_SCALE=0.01 shrinks the mesh, and
// CONSOLE_SCALE=0 runs only the tests of the feed.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { Page } from "playwright-core";
import type * as Api from "../src/openapi";
import { group, type Tab } from "./browser";
import { type Mesh, until } from "./mesh";

const SCALE = Number(process.env.CONSOLE_SCALE ?? 1);
const [TASKS, KEYS] = [100_000 * SCALE, 1_000_000 * SCALE];
const SCREEN_BYTES = 200_000;
const FRAME_MS = 50;
const ROUND_MS = 20_000;
const HEAP_GROWTH_BYTES = 1_000_000;

type Work = { id: string; epoch: string };
type Recording = { beat: object; changes: object[] };
type Screen = [title: string, address: string, text: string];

const SCREENS: Screen[] = [
  ["Overview", "overview", "packer"],
  ["Inbox", "inbox", "Nothing waits"],
  ["Why", "why", ""],
  ["Why", "why?thing=order/1", "order/1"],
  ["Tasks", "tasks", "pack"],
  ["Tasks", "tasks?state=done&q=o-9", "o-99"],
  ["Events", "events", ""],
  ["Records", "records", "stock/"],
  ["Records", "records?prefix=order/&key=order/1", "count"],
  ["Records", "records?prefix=stock/", "10/"],
  ["Limits", "limits", ""],
  ["Agents", "agents?name=packer", "packer"],
  ["Nodes", "nodes?name=dev-2", "dev-5"],
  ["Search", "find?q=o", "order/"],
];

async function fill(mesh: Mesh): Promise<void> {
  const lines = Array.from({ length: KEYS }, (_, n) =>
    JSON.stringify({ key: `${n % 2 ? "order" : `stock/${n % 100}`}/${n}`, value: { count: n } }),
  );
  writeFileSync(`${mesh.directory}/keys.jsonl`, lines.join("\n"));
  if (KEYS > 0) await mesh.run("import", "keys.jsonl", "-q", "--timeout", "5m");
  await mesh.serve({ skill: "pack", agent: "packer", slots: 64 }, 2, {
    task: ({ id, epoch }: Work) => mesh.ask(`POST /v1/tasks/${id}/finish`, { epoch }, 2),
  });
  let offered = 0;
  const offerInTurn = async () => {
    while (offered < TASKS) {
      await mesh.ask("POST /v1/tasks", { skill: "pack", key: `o-${offered++}`, wait: true });
    }
  };
  await Promise.all(Array.from({ length: 64 }, offerInTurn));
}

/** The bytes of all responses, the feed included, that a screen needs after a load of the page. */
async function bytesOf(tab: Tab, [title, address, text]: Screen): Promise<number> {
  await tab.page.goto("about:blank");
  const session = await tab.page.context().newCDPSession(tab.page);
  const requests = new Set<string>();
  let bytes = 0;
  session.on("Network.requestWillBeSent", ({ request, requestId }) => {
    if (request.url.includes("/v1/")) requests.add(requestId);
  });
  session.on("Network.dataReceived", ({ requestId, dataLength }) => {
    if (requests.has(requestId)) bytes += dataLength;
  });
  await session.send("Network.enable");
  await tab.page.goto(`${tab.origin}/console/#/${address}`);
  await tab.showsWith(title, text);
  await session.detach();
  tab.assertNoFault();
  return bytes;
}

/** Records a beat and a change of several topics from the real feed. */
async function record(mesh: Mesh): Promise<Recording> {
  let beat: object | undefined;
  const changes = new Map<string, object>();
  await mesh.follow("GET /v1/feed", {}, 1, {
    beat: async (item: Api.FeedItem) => {
      beat = item;
    },
    change: async (item: Api.FeedItem) => changes.set(item.topic, item),
  });
  const first = await until("a beat", async () => beat);
  await mesh.ask("PUT /v1/state/order/1", { value: 1 });
  await mesh.ask("POST /v1/events", { type: "order.placed" });
  await mesh.ask("POST /v1/tasks", { skill: "pack" });
  await mesh.question({ question: "Refund o-17?" });
  await until("four topics", async () => changes.size >= 4);
  const nodes = { ...first, topic: "nodes", count: 1, more: true };
  return { beat: first, changes: [...changes.values(), nodes] };
}

/** Runs in the page: replaces the feed with the recording, at 100 events a second. */
function replayFeed({ beat, changes }: Recording): void {
  const realFetch = window.fetch;
  window.fetch = async (path, options) => {
    if (!String(path).includes("/v1/feed")) return realFetch(path, options);
    const began = performance.now();
    let sent = 0;
    const pull = async (stream: ReadableStreamDefaultController) => {
      await new Promise((resume) => setTimeout(resume, began + sent * 10 - performance.now()));
      // As from a socket, one read returns all events that have arrived since the last.
      let text = "";
      do {
        const change = changes[sent % changes.length];
        const [name, item] = sent % 500 ? ["change", change] : ["beat", beat];
        text += `event: ${name}\ndata: ${JSON.stringify(item)}\n\n`;
        sent++;
      } while (began + sent * 10 <= performance.now());
      stream.enqueue(new TextEncoder().encode(text));
      document.documentElement.dataset.replayed = String(sent);
    };
    return new Response(new ReadableStream({ pull }));
  };
}

/** Makes the real responses describe 1,000 nodes, of which a few change their state each time. */
async function multiplyNodes(page: Page): Promise<void> {
  let round = 0;
  const copies = <T>(node: T, length: number) =>
    Array.from({ length }, (_, n) => ({
      ...node,
      id: n.toString(16).padStart(8, "0").repeat(8),
      name: `node-${n}`,
      self: n === 0,
      state: (n + round) % 50 ? "alive" : "suspect",
      links: [],
    }));
  await page.route(/\/v1\/(overview|members)/, async (route) => {
    round++;
    const response = await route.fetch();
    const json = await response.json();
    if (json.items) json.items = copies(json.items[0], 1000);
    if (json.nodes) json.nodes = copies(json.nodes[0], 200);
    if (json.counts) json.counts = { ...json.counts, nodes: 1000, nodes_alive: 980 };
    await route.fulfill({ response, json });
  });
}

function frameTimes(page: Page): Promise<number[]> {
  return page.evaluate(async (duration) => {
    const frame = () => new Promise<number>(requestAnimationFrame);
    const times: number[] = [];
    for (let last = await frame(), end = last + duration; last < end; ) {
      const next = await frame();
      times.push(next - last);
      last = next;
    }
    return times;
  }, ROUND_MS);
}

/** The least of five samples, because one may include a response that the page is processing. */
async function heapBytes(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  let least = Infinity;
  for (let sample = 0; sample < 5; sample++) {
    await session.send("HeapProfiler.collectGarbage");
    least = Math.min(least, (await session.send("Runtime.getHeapUsage")).usedSize);
    await page.waitForTimeout(100);
  }
  return least;
}

group("scale", async ({ mesh, check, open }) => {
  await fill(mesh);
  const tab = await open(mesh.link);
  await tab.shows("Overview");

  for (const screen of SCALE > 0 ? SCREENS : []) {
    await check(`${screen[1]} loads at most 200 KB of data`, async () => {
      const bytes = await bytesOf(tab, screen);
      console.log(`${screen[1]}: ${bytes} bytes`);
      assert.ok(bytes > 0 && bytes <= SCREEN_BYTES);
    });
  }

  const { page } = tab;
  await page.addInitScript(replayFeed, await record(mesh));
  await multiplyNodes(page);
  await page.reload();
  const replayed = async () => Number(await page.locator("html").getAttribute("data-replayed"));
  const busy = { Overview: "1,000", Nodes: "node-50", Tasks: "pack" };
  for (const [title, text] of Object.entries(busy)) {
    await check(`${title} stays fluid with 1,000 nodes and 100 events a second`, async () => {
      await tab.go(title.toLowerCase());
      await tab.showsWith(title, text);
      const [earlier, began] = [await replayed(), performance.now()];
      const times = await frameTimes(page);
      const before = await heapBytes(page);
      times.push(...(await frameTimes(page)));
      const growth = (await heapBytes(page)) - before;
      const fluid = times.filter((time) => time < FRAME_MS).length / times.length;
      console.log(
        `${title}: ${(100 * fluid).toFixed(1)} % of frames; the heap grew ${growth} bytes`,
      );
      const perSecond = (1000 * ((await replayed()) - earlier)) / (performance.now() - began);
      assert.ok(perSecond >= 95, `the page read only ${perSecond} events a second`);
      assert.ok(fluid >= 0.95);
      assert.ok(growth < HEAP_GROWTH_BYTES);
      tab.assertNoFault();
    });
  }
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
