// Loads a document, and loads it again when the feed reports a change of its topics.

import { useEffect, useLayoutEffect, useRef, useState } from "react";
import { type Failure, failureOf, UNREACHABLE } from "./client";
import { member } from "./json";
import { changes, lost, paused, reloads } from "./live";
import { getSkippingEmpty } from "./pages";
import { Store } from "./store";

/** After a failure, `data` is the last document that was loaded, if any. */
export type Resource<T> = { data?: T; failure?: Failure };

type Options<T> = {
  /** Replaces the single request. It must be the same function in every render. */
  get?: (path: string, stop: AbortSignal) => Promise<T>;
  /** The items of a listing that the screen shows. A page without one is skipped. */
  wanted?: (item: never) => boolean;
  /** Ignore changes that name only other things. */
  name?: string;
  /** The least time between the end of one load and the next, which limits the mesh's work. */
  restMs?: number;
};

/** The number of resources that are loading for the first time. */
export const loading = new Store(0);

function follow<T>(
  path: string,
  topics: string,
  options: Options<T>,
  show: (loaded: Resource<T>) => void,
): () => void {
  let data: T | undefined;
  let incomplete = false; // No change may follow, so each beat loads it again.
  let state: "idle" | "loading" | "resting" | "ended" = "idle";
  let wanted: "no" | "soon" | "now" = "no";
  let rest: ReturnType<typeof setTimeout> | undefined;
  const ending = new AbortController();

  function finish(failure?: Failure): void {
    if (state === "ended") return;
    incomplete = failure !== undefined || member(data, "partial") === true;
    if (failure && /_(missing|not_found)$/.test(failure.name)) data = undefined;
    // The shell reports a lost node once for the whole page.
    show(data && failure?.name === UNREACHABLE ? { data } : { data, failure });
    state = "resting";
    if (wanted === "now") load();
    else rest = setTimeout(endRest, options.restMs ?? 1500);
  }
  function endRest(): void {
    state = "idle";
    if (wanted === "soon" && !paused.get()) load();
  }
  function load(): void {
    clearTimeout(rest);
    state = "loading";
    wanted = "no";
    (options.get
      ? options.get(path, ending.signal)
      : getSkippingEmpty<T>(path, options.wanted ?? (() => true), ending.signal)
    ).then(
      (loaded) => {
        data = loaded;
        finish();
      },
      (error) => finish(failureOf(error)),
    );
  }
  function onChange(): void {
    const { topic, names } = changes.get();
    const named = !options.name || !names || names.includes(options.name);
    const concerned =
      (topics.split(" ").includes(topic) && named) || (incomplete && topic === "beat");
    if (!concerned || paused.get() || lost.get()) return;
    if (state === "idle") load();
    else if (wanted === "no") wanted = "soon";
  }
  function onReload(): void {
    if (state === "loading") wanted = "now";
    else load();
  }

  const subscriptions = [changes.subscribe(onChange), reloads.subscribe(onReload)];
  load();
  return () => {
    state = "ended";
    ending.abort();
    clearTimeout(rest);
    for (const end of subscriptions) end();
  };
}

/** `topics` are topics of the feed, separated by spaces. A null path loads nothing. */
export function useResource<T>(
  path: string | null,
  topics: string,
  options: Options<T> = {},
): Resource<T> {
  const [loaded, setLoaded] = useState<Resource<T> & { path?: string }>({});
  const { get, name, restMs } = options;
  const filter = useRef(options.wanted);
  filter.current = options.wanted;
  useEffect(() => {
    if (path === null) return undefined;
    const wanted = (item: never) => filter.current?.(item) ?? true;
    return follow<T>(path, topics, { get, wanted, name, restMs }, (next) =>
      setLoaded({ ...next, path }),
    );
  }, [path, topics, get, name, restMs]);

  const pending = path !== null && loaded.path !== path;
  useLayoutEffect(() => {
    if (!pending) return undefined;
    loading.set(loading.get() + 1);
    return () => loading.set(loading.get() - 1);
  }, [pending]);
  return loaded.path === path ? loaded : {};
}
