// Keeps rows from moving under the pointer or the keyboard focus. While either is inside, the rows
// keep their order, their contents still change, and a button counts those that are new or gone.

import { type ReactNode, useEffect, useRef, useState } from "react";
import { count, dotted } from "../text/format";

export const ROWS_MAX = 200;

type Props<T> = { items: T[]; keyOf: (item: T) => string; children: (rows: T[]) => ReactNode };

function moveFocus(box: HTMLElement, event: KeyboardEvent): void {
  if (event.key !== "ArrowDown" && event.key !== "ArrowUp") return;
  const links = [...box.querySelectorAll<HTMLElement>("a.item")];
  const index = links.findIndex((each) => each.matches(":focus"));
  if (index < 0) return;
  event.preventDefault();
  links[index + (event.key === "ArrowDown" ? 1 : -1)]?.focus();
}

function Omitted({ rows }: { rows: number }) {
  return (
    <p className="more">
      Only {ROWS_MAX} of {count(rows)} rows are shown. The command line lists them all.
    </p>
  );
}

export function Steady<T>({ items, keyOf, children }: Props<T>) {
  const box = useRef<HTMLDivElement>(null);
  const shown = useRef<T[]>([]);
  const [pointed, setPointed] = useState(false);
  const [focused, setFocused] = useState(false);
  const [, redraw] = useState({});
  useEffect(() => {
    const element = box.current;
    const listening = new AbortController();
    const options = { signal: listening.signal };
    element?.addEventListener("pointerenter", () => setPointed(true), options);
    element?.addEventListener("pointerleave", () => setPointed(false), options);
    element?.addEventListener("focusin", () => setFocused(true), options);
    element?.addEventListener(
      "focusout",
      (event) => setFocused(element.contains(event.relatedTarget as Node | null)),
      options,
    );
    element?.addEventListener("keydown", (event) => moveFocus(element, event), options);
    return () => listening.abort();
  }, []);

  const latest = items.slice(0, ROWS_MAX);
  const byKey = new Map(latest.map((item) => [keyOf(item), item]));
  const held = (pointed || focused) && shown.current.length > 0;
  shown.current = held ? shown.current.map((row) => byKey.get(keyOf(row)) ?? row) : latest;
  const remaining = shown.current.filter((row) => byKey.has(keyOf(row))).length;
  const [waiting, gone] = [latest.length - remaining, shown.current.length - remaining];
  function release(): void {
    shown.current = latest;
    box.current?.focus({ preventScroll: true }); // The button is about to disappear.
    redraw({});
  }
  return (
    <div className="steady" ref={box} tabIndex={-1}>
      <div className="fresh">
        {waiting + gone > 0 && (
          <button className="button" type="button" onClick={release}>
            {dotted(waiting > 0 && `${count(waiting)} new`, gone > 0 && `${count(gone)} gone`)}
          </button>
        )}
      </div>
      {children(shown.current)}
      {items.length > ROWS_MAX && <Omitted rows={items.length} />}
    </div>
  );
}
