// A user's value as indented JSON.

import { Fragment, useState } from "react";
import { isMap, printJson } from "../api/json";
import { count } from "../text/format";

const SHOWN_LINES = 40;
const SHOWN_CHARACTERS = 4000;

/** `marked` names top-level fields to highlight. */
export function Value({ value, marked = [] }: { value: unknown; marked?: string[] }) {
  const [whole, setWhole] = useState(false);
  const text = printJson(value, "");
  const start = text.slice(0, SHOWN_CHARACTERS).split("\n", SHOWN_LINES).join("\n");
  if (start.length < text.length && !whole) {
    return (
      <>
        <pre className="code">{start}…</pre>
        <button className="button" type="button" onClick={() => setWhole(true)}>
          Show all {count(text.length)} characters
        </button>
      </>
    );
  }
  if (!isMap(value) || marked.length === 0) return <pre className="code">{text}</pre>;
  return (
    <pre className="code">
      {"{"}
      {Object.entries(value).map(([name, item], index) => (
        <Fragment key={name}>
          {`${index > 0 ? "," : ""}\n  ${JSON.stringify(name)}: `}
          {marked.includes(name) ? <mark>{printJson(item, "  ")}</mark> : printJson(item, "  ")}
        </Fragment>
      ))}
      {"\n}"}
    </pre>
  );
}
