// The screen, its filters and its selection, which are kept in the hash: #/tasks?state=dead&id=7f3a

import { useMemo } from "react";
import { type Query, withQuery } from "../api/client";
import { Store, useStore } from "../api/store";

// A login code in the hash is no address.
const currentHash = () => (location.hash.startsWith("#/") ? location.hash : "#/overview");
const hash = new Store(currentHash());
addEventListener("hashchange", () => hash.set(currentHash()));

export function link(screen: string, query: Query = {}): string {
  return withQuery(`#/${screen}`, query);
}

export function whyLink(thing: string, version?: string): string {
  return link("why", { thing, version });
}

export function go(address: string): void {
  location.hash = address;
}

/** Changes the address without a new entry in the browser's history. */
export function replace(address: string): void {
  history.replaceState(null, "", address);
  hash.set(currentHash());
}

export function useAddress() {
  const text = useStore(hash);
  return useMemo(() => {
    const [, screen = "", search = ""] = /^#\/([^?]*)\??(.*)$/.exec(text) ?? [];
    const query = new URLSearchParams(search);
    return {
      screen: screen || "overview",
      /** A parameter, or the empty string. */
      get: (name: string) => query.get(name) ?? "",
      /** The present address with some parameters changed. */
      with: (changed: Query) => link(screen, { ...Object.fromEntries(query), ...changed }),
    };
  }, [text]);
}
