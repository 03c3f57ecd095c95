// A list beside the details of its selection. A narrow window shows one of them at a time.
// Choosing a row moves the focus to the details, and Escape moves it back.

import { createContext, type ReactNode, useEffect, useRef } from "react";
import { useAddress } from "../shell/address";
import { Icon } from "./Icon";
import { useShortcut } from "./keys";

type Props = {
  look: string;
  /** The parameters of the address that hold the selection. */
  selection: string[];
  list: ReactNode;
  children: ReactNode;
};

/** Inside a list, the parameters of its selection. A tab or a filter of the list clears them. */
export const Selection = createContext<string[]>([]);

export function cleared(names: string[]): Record<string, null> {
  return Object.fromEntries(names.map((name) => [name, null]));
}

export function Panes({ look, selection, list, children }: Props) {
  const address = useAddress();
  const picked = selection.map(address.get).join("");
  const listing = useRef<HTMLDivElement>(null);
  const details = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!picked) return;
    details.current?.focus({ preventScroll: true });
    details.current?.scrollTo(0, 0);
    scrollTo(0, 0);
  }, [picked]);
  useShortcut((key) => {
    if (key === "Escape") listing.current?.querySelector<HTMLElement>("[aria-current]")?.focus();
    return false;
  });
  const back = address.with(cleared(selection));
  return (
    <div className={`panes ${look} ${picked ? "picked" : "unpicked"}`}>
      <div className="listing" ref={listing}>
        <Selection.Provider value={selection}>{list}</Selection.Provider>
      </div>
      <div className="details" ref={details} tabIndex={-1}>
        <a className="back link" href={back}>
          <Icon name="left" /> Back to the list
        </a>
        {children}
      </div>
    </div>
  );
}

/** The title of the selected object, with its state and its actions. */
export function Title({
  tags,
  actions,
  children,
}: {
  tags?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}) {
  return (
    <div className="line wrap">
      <h2 className="title">{children}</h2>
      {tags}
      <span className="push" />
      {actions}
    </div>
  );
}

/** The selection or, without one, the first row that the list has had since `query` changed. */
export function useSelection(
  picked: string,
  first: string | undefined,
  query = "",
): string | undefined {
  const fallback = useRef({ query, first });
  if (fallback.current.query !== query) fallback.current = { query, first };
  fallback.current.first ??= first;
  return picked || fallback.current.first;
}
