// Controls that keep their state in the address.

import { useEffect, useState } from "react";
import { go, replace, useAddress } from "../shell/address";
import { count } from "../text/format";
import { Icon } from "./Icon";

const TYPING_MS = 300;

/** A text field for the parameter `name`. A change returns to the first page. */
export function FilterField({ name, label }: { name: string; label: string }) {
  const address = useAddress();
  const [typed, setTyped] = useState<string>();
  useEffect(() => {
    if (typed === undefined) return undefined;
    const timer = setTimeout(() => {
      replace(address.with({ [name]: typed, after: null }));
      setTyped(undefined);
    }, TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed, address, name]);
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
  return (
    <div className="tabs">
      {tabs.map((tab) => (
        <button
          key={tab.value}
          type="button"
          aria-pressed={tab.value === address.get(name)}
          onClick={() => go(address.with({ [name]: tab.value, after: null }))}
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
