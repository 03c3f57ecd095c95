// Whether the page follows the mesh, and the signals on which screens load their data again.

import { Store } from "./store";

/** `names` lists what changed; without it, anything of the topic may have. */
export type Change = { topic: string; names?: string[] };

export const paused = new Store(false);
export const lost = new Store(false);
export const changes = new Store<Change>({ topic: "" });

/** Increases when all data must be loaded again at once. */
export const reloads = new Store(0);

/** The node's time in milliseconds. It stands still while the page is paused or disconnected. */
export const now = new Store(Date.now());

let clockOffset = 0;

export function setNodeTime(time: string): void {
  clockOffset = Date.parse(time) - Date.now();
}

export function nodeTime(): number {
  return Date.now() + clockOffset;
}

let heardAt = Date.now();

export function noteHeard(): void {
  heardAt = Date.now();
}

/** The node's time up to which the page is known to show the mesh. */
export function shownUntil(): number {
  return Math.min(heardAt + clockOffset, now.get());
}

export function reloadAll(): void {
  reloads.set(reloads.get() + 1);
}

setInterval(() => {
  if (!paused.get() && !lost.get() && !document.hidden) now.set(nodeTime());
}, 1000);
