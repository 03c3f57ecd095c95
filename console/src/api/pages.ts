// A page of a listing can be empty although more follow, for example after a filter.

import { request, withQuery } from "./client";
import { member } from "./json";

type Wanted = (item: never) => boolean;

/** The cursor to continue with, if the document is a page with nothing to show and not the last. */
function cursorPast(document: unknown, wanted: Wanted): string | undefined {
  const [items, last] = [member(document, "items"), member(document, "last")];
  if (member(document, "more") !== true || !Array.isArray(items)) return undefined;
  const prefixes = member(document, "prefixes");
  if ((items as never[]).some(wanted) || (Array.isArray(prefixes) && prefixes.length > 0))
    return undefined;
  return typeof last === "string" ? last : undefined;
}

/** Gets a document. Of a listing, it gets the first page that has a wanted item, or the last. */
export async function getSkippingEmpty<T>(
  path: string,
  wanted: Wanted,
  stop: AbortSignal,
): Promise<T> {
  const [route = "", search] = path.split("?");
  const query = Object.fromEntries(new URLSearchParams(search));
  let document = await request<T>("GET", path);
  let partial = false;
  for (;;) {
    const after = cursorPast(document, wanted);
    if (after === undefined || stop.aborted) return partial ? { ...document, partial } : document;
    partial ||= member(document, "partial") === true;
    document = await request<T>("GET", withQuery(route, { ...query, after }));
  }
}
