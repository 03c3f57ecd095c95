// Controls that keep their state in the address.

import { type ReactNode, useContext, useEffect, useState } from "react";
import { go, replace, useAddress } from "../shell/address";
import { count } from "../text/format";
import { Icon } from "./Icon";
import { cleared, Selection } from "./Panes";
import { reveal } from "./reveal";
import { ROWS_MAX } from "./Steady";

const TYPING_MS = 300;

/** The address with another value of a filter: its first page, without a selection. */
function useFiltered(name: string): (value: string) => string {
  const [address, selection] = [useAddress(), useContext(Selection)];
  const reset = cleared([...selection, "after", "older", "skip"]);
  return (value) => address.with({ ...reset, [name]: value });
}

/** A text field for the parameter `name`. */
export function FilterField({ name, label }: { name: string; label: string }) {
  const address = useAddress();
  const [typed, setTyped] = useState<string>();
  const filtered = useFiltered(name);
  const target = typed === undefined ? undefined : filtered(typed);
  useEffect(() => {
    if (target === undefined) return undefined;
    const timer = setTimeout(() => {
      replace(target);
      setTyped(undefined);
    }, TYPING_MS);
    return () => clearTimeout(timer);
  }, [target]);
  return (
    <label className="field">
      <Icon name="search" />
      <input
        aria-label={label}
        placeholder={label}
        value={typed ?? address.get(name)}
        onChange={(event) => setTyped(event.target.value)}
      />
    </label>
  );
}

export type Tab = { value: string; label: string; count?: number | null };

/** One button for each value of the parameter `name`. */
export function Tabs({ name, tabs }: { name: string; tabs: Tab[] }) {
  const address = useAddress();
  const filtered = useFiltered(name);
  return (
    <div className="tabs">
      {tabs.map((tab) => (
        <button
          key={tab.value}
          type="button"
          aria-pressed={tab.value === address.get(name)}
          onClick={() => go(filtered(tab.value))}
        >
          {tab.label} {tab.count != null && <span>{count(tab.count)}</span>}
        </button>
      ))}
    </div>
  );
}

type PagerProps = {
  page: { more: boolean; last: string | null };
  name?: string;
  note?: string;
  next?: string;
  /** The first row that is drawn, and the number of rows, if a page is drawn in parts. */
  part?: { skip: number; rows: number };
};

/** Links to the first and the next page. The cursor is the parameter `name`. */
export function Pager({ page, name = "after", note, next = "Next page", part }: PagerProps) {
  const address = useAddress();
  const { skip, rows } = part ?? { skip: 0, rows: 0 };
  const later = address.get(name) !== "" || skip > 0;
  const unfinished = skip + ROWS_MAX < rows;
  const more = unfinished || page.more;
  const to = (cursor: string | null) => address.with({ [name]: cursor, skip: null });
  if (!note && !later && !more) return null;
  return (
    <p className="more line wrap">
      {note}
      <span className="push" />
      {later && (
        <a className="link" href={to(null)}>
          First page
        </a>
      )}
      {more && (
        <a
          className="link"
          href={unfinished ? address.with({ skip: skip + ROWS_MAX }) : to(page.last)}
        >
          {next}
        </a>
      )}
    </p>
  );
}

type PagedProps<T> = Pick<PagerProps, "page" | "name"> & {
  rows: T[];
  children: (rows: T[]) => ReactNode;
};

/** For a route whose pages can exceed ROWS_MAX. "Next page" first shows the rest of each. */
export function Paged<T>({ page, name, rows, children }: PagedProps<T>) {
  const asked = Number(useAddress().get("skip"));
  const skip = asked > 0 && asked < rows.length ? asked : 0;
  return (
    <>
      {skip > 0 && <div key={skip} ref={reveal} />}
      {children(rows.slice(skip, skip + ROWS_MAX))}
      <Pager page={page} name={name} part={{ skip, rows: rows.length }} />
    </>
  );
}
