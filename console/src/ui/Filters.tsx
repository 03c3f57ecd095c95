// Controls that keep their state in the address.

import { useContext, useEffect, useState } from "react";
import { go, replace, useAddress } from "../shell/address";
import { count } from "../text/format";
import { Icon } from "./Icon";
import { cleared, Selection } from "./Panes";

const TYPING_MS = 300;

/** The address with another value of a filter: its first page, without a selection. */
function useFiltered(name: string): (value: string) => string {
  const [address, selection] = [useAddress(), useContext(Selection)];
  return (value) => address.with({ ...cleared([...selection, "after", "older"]), [name]: value });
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
};

/** Links to the first and the next page. The cursor is the parameter `name`. */
export function Pager({ page, name = "after", note, next = "Next page" }: PagerProps) {
  const address = useAddress();
  const later = address.get(name) !== "";
  if (!note && !later && !page.more) return null;
  return (
    <p className="more line">
      {note}
      <span className="push" />
      {later && (
        <a className="link" href={address.with({ [name]: null })}>
          First page
        </a>
      )}
      {page.more && (
        <a className="link" href={address.with({ [name]: page.last })}>
          {next}
        </a>
      )}
    </p>
  );
}
