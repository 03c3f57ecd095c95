// Finds the newest events. The node lists events only forwards from a time, so this searches for a
// time from which they fit one page: it looks further back while there are too few, and bisects
// once there are too many.

import { request } from "../../api/client";
import { nodeTime } from "../../api/live";
import type * as Api from "../../openapi";

const WANTED = 20;
const PAGE = 60;
const OVERFLOWS_MAX = 4;
const FURTHEST_MS = 86_400_000;

/** `path` lists events and has a query. If `more` is true, newer events than these exist. */
export async function newestEvents(path: string): Promise<Api.EventPage> {
  const present = nodeTime();
  let tooNear = 0;
  let tooFar: number | undefined;
  let best: Api.EventPage | undefined;
  for (let overflows = 0; ; ) {
    const back = tooFar === undefined ? Math.max(tooNear * 6, 400) : (tooNear + tooFar) / 2;
    const all = back > FURTHEST_MS;
    const from = all ? "start" : new Date(present - back).toISOString();
    const page = await request<Api.EventPage>("GET", `${path}&max=${PAGE}&from=${from}`);
    if (page.more) [tooFar, overflows] = [back, overflows + 1];
    else tooNear = back;
    const newest = !page.more && page.items.length > 0;
    if (newest || !best || best.items.length === 0 || (best.more && page.more)) best = page;
    const exhausted = all || overflows === OVERFLOWS_MAX || (tooFar ?? Infinity) - tooNear < 50;
    const enough = !best.more && best.items.length >= (tooFar === undefined ? WANTED : 1);
    if (exhausted || enough) return { ...best, items: [...best.items].reverse() };
  }
}
