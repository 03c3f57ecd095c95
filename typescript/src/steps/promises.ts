// The promises that a handler makes, and which of them takes the value of which.
//
// JavaScript does not say what a function awaits, or which promise has lost a race. But V8 reports
// each new promise with the one that it awaits, and the stack shows what has made it.

import { promiseHooks } from "node:v8";
import { framesBelow, scopes } from "../scope.js";

const FRAMES = 8; // from an `await` down to the `new Promise` around it
const DEPTH_MAX = 32; // a value that is passed on so often counts as used
const KEYWORDS = "static async function ".length;
const COMPILED = ["__awaiter", "__async"]; // async functions in code for old targets
const BUILDERS = ["race", "any", "all", "allSettled", "Promise"];

export class Link {
  /** The promises that get its value, also by way of its callback. */
  readonly takers: Link[] = [];
  readonly made = ++clock;
  settled = Infinity;
  /** One of BUILDERS, if that has made it. */
  builder?: string;
  /** Until its callback runs: what it awaits, and the promise that gets that value. */
  awaits?: { source: Link; taker: Link };

  /** With `isOutside`, something else than the handler's other promises settles it. */
  constructor(readonly owner?: Promises, public isOutside = false) {}

  /** Whether its value reaches only promises that have settled without it, as a race does. */
  isLost(depth = 0): boolean {
    if (!this.takers.length || depth > DEPTH_MAX) return false;
    return this.takers.every((each) => each.settled < this.settled || each.isLost(depth + 1));
  }

  /** Whether its value would decide a race. */
  isInRace(depth = 0): boolean {
    return depth < DEPTH_MAX && this.takers.some((each) => each.settled === Infinity &&
      (each.builder ? !each.builder.startsWith("all") : each.isInRace(depth + 1)));
  }
}

/** Those of one run. */
export class Promises {
  readonly waiting = new Set<Link>();

  /** Whether the handler awaits something else than its steps and waits, such as I/O. */
  get areBusy(): boolean {
    return [...this.waiting].some(({ awaits }) =>
      awaits?.source.isOutside && awaits.taker.settled === Infinity);
  }

  add(promise: object): Link {
    const link = new Link(this);
    links.set(promise, link);
    return link;
  }

  /** The callback that makes a step or wait has used its value. */
  addCall(promise: object): Link {
    running?.takers.push(new Link());
    return this.add(promise);
  }
}

const links = new WeakMap<object, Link>();
let builders: [site: string, link: Link][] = []; // that the running callback has made
let running: Link | undefined; // the promise whose callback runs
let runningSince = 0;
let clock = 0; // it only orders

export function linkOf(promise: object): Link | undefined {
  return links.get(promise);
}

export function watchPromises(): void {
  promiseHooks.createHook({ init, before, settled: settle, after: () => (running = undefined) });
}

function init(promise: object, parent?: object): void {
  const { promises, step } = scopes.getStore() ?? {};
  if (!promises) return;
  const link = promises.add(promise);
  const stack = parent && !builders.length ? [] : framesBelow(init, parent ? FRAMES : 3);
  const frames = stack.filter((each) => each.getFileName() !== "node:internal/promise_hooks");
  const index = frames.findIndex((x) => !x.getLineNumber() && BUILDERS.includes(nameOf(x)));
  const site = index < 0 ? undefined : String(frames[index + 1]?.getPosition());
  if (!parent) {
    if (COMPILED.includes(nameOf(frames[1]))) return;
    link.isOutside = frames[0] !== undefined && !isComposed(frames[0]);
    if (!site || index > 0) return;
    link.builder = nameOf(frames[0]);
    builders.push([site, link]);
    return;
  }
  const known = links.get(parent);
  const source = known?.owner === promises ? known : new Link(promises, true);
  if (step && !known) links.set(parent, source); // a step is watched only from its first wait on
  const builder = builders.findLast(([at, x]) => at === site && x.settled === Infinity)?.[1];
  const follower = running?.isOutside ? running : undefined;
  if (follower) follower.isOutside = false; // see before()
  link.awaits = { source, taker: follower ?? builder ?? link };
  source.takers.push(link.awaits.taker);
  if (!follower) running?.takers.push(link.awaits.taker);
  if (!step) promises.waiting.add(link);
}

function before(promise: object): void {
  if (builders.length) builders = [];
  if (!(running = links.get(promise))) return;
  runningSince = ++clock;
  // Otherwise it was resolved with a thenable, which is outside unless it awaits a promise.
  running.isOutside = !endWait(running);
}

function settle(promise: object): void {
  const link = links.get(promise);
  if (!link) return;
  link.settled = link === running ? runningSince : ++clock;
  link.isOutside = false;
  if (running !== link && link.made < runningSince) running?.takers.push(link);
  endWait(link);
}

/** Returns whether it has awaited a promise. */
function endWait(link: Link): boolean {
  const { source, taker = link } = link.awaits ?? {};
  link.awaits = undefined;
  link.owner?.waiting.delete(link);
  if (!source || source.isOutside || source.settled < Infinity) return source !== undefined;
  // `await` wraps any other value in a promise, whose parent is that of the waiting function.
  source.takers.splice(source.takers.lastIndexOf(taker), 1);
  return false;
}

/** An async function makes its promise before its parameters, and native code does so in a call. */
function isComposed(frame: NodeJS.CallSite): boolean {
  if (!frame.getLineNumber()) return !["Promise", "withResolvers"].includes(nameOf(frame));
  const columns = Number(frame.getColumnNumber()) - Number(frame.getEnclosingColumnNumber());
  const isFirstLine = frame.getLineNumber() === frame.getEnclosingLineNumber();
  return isFirstLine && columns <= KEYWORDS + nameOf(frame).length;
}

function nameOf(frame?: NodeJS.CallSite): string {
  return frame?.getFunctionName() ?? "";
}
