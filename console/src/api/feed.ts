// Follows /v1/feed. A browser opens at most six connections to a host, so one visible tab holds a
// Web Lock, reads the feed and passes it to the others. A hidden tab does not read it.

import { authorizedFetch } from "./client";
import { type Change, changes, lost, noteHeard, paused, reloadAll, setNodeTime } from "./live";

type Item = { topic: string; at: string; names: string[]; more: boolean };
type Message = { kind: "lost" } | { kind: "item"; item: Item; first: boolean };

const NAME = "starling.feed";
const SILENCE_MS = 12_000; // The node sends a beat every 5 s.
const RETRY_MS = 700;

const channel = new BroadcastChannel(NAME);
channel.onmessage = (event: MessageEvent<Message>) => receive(event.data);

function receive(message: Message): void {
  lost.set(message.kind === "lost");
  if (message.kind === "item") noteHeard();
  if (message.kind === "lost" || document.hidden) return;
  const { topic, at, names, more } = message.item;
  const change: Change = more || names.length === 0 ? { topic } : { topic, names };
  if (topic === "beat") setNodeTime(at);
  if (!message.first) changes.set(change);
  else if (!paused.get()) reloadAll(); // Changes before this connection were not reported.
}

function share(message: Message): void {
  channel.postMessage(message);
  receive(message);
}

async function readUntilEnd(connection: AbortController): Promise<void> {
  let silence = setTimeout(() => connection.abort(), SILENCE_MS);
  const response = await authorizedFetch("/v1/feed", { signal: connection.signal });
  if (!response.ok || !response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  let first = true;
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    clearTimeout(silence);
    silence = setTimeout(() => connection.abort(), SILENCE_MS);
    const events = (rest + chunk.value).split("\n\n");
    rest = events.pop() ?? "";
    for (const event of events.filter((text) => /^event: (beat|change)$/m.test(text))) {
      share({ kind: "item", item: JSON.parse(/^data: ([^\n]*)/m.exec(event)?.[1] ?? ""), first });
      first = false;
    }
  }
}

async function lead(stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    const connection = new AbortController();
    const close = () => connection.abort();
    stop.addEventListener("abort", close);
    await readUntilEnd(connection).catch(close);
    stop.removeEventListener("abort", close);
    if (stop.aborted) return;
    share({ kind: "lost" });
    await new Promise((resume) => setTimeout(resume, RETRY_MS));
  }
}

/** Follows the feed until the returned function is called. */
export function followFeed(): () => void {
  let turn = new AbortController();
  function compete(): void {
    turn.abort();
    if (document.hidden) return;
    turn = new AbortController();
    const { signal } = turn;
    // The request rejects only when this tab stops waiting for the lock.
    navigator.locks.request(NAME, { signal }, () => lead(signal)).catch(() => {});
  }
  function onVisibility(): void {
    compete();
    if (!document.hidden && !paused.get()) reloadAll();
  }
  compete();
  document.addEventListener("visibilitychange", onVisibility);
  return () => {
    document.removeEventListener("visibilitychange", onVisibility);
    turn.abort();
  };
}
