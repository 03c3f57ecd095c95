// A user's value or text, of which only the start is drawn at first.

import { Fragment, type ReactNode, useMemo, useState } from "react";
import { isMap, printJson } from "../api/json";
import { count } from "../text/format";
import { download } from "./download";

const SHOWN_LINES = 40;
const SHOWN_CHARACTERS = 4000;
/** A browser needs seconds to lay out megabytes, so a longer text is offered as a file. */
const DRAWN_MAX = 100_000;

function startOf(text: string, length: number): string {
  const start = text.slice(0, length).split("\n", SHOWN_LINES).join("\n");
  return start.length < text.length ? start.replace(/[\ud800-\udbff]$/, "") : text;
}

type ExcerptProps = { text: string; look: string; length?: number; children?: ReactNode };

/** `children` can replace the whole text with a richer form. */
export function Excerpt({ text, look, length = SHOWN_CHARACTERS, children }: ExcerptProps) {
  const [whole, setWhole] = useState(false);
  const fits = text.length <= DRAWN_MAX;
  const start = whole && fits ? text : startOf(text, length);
  if (start.length === text.length) return <pre className={look}>{children ?? text}</pre>;
  return (
    <>
      <pre className={look}>{start}…</pre>
      <button
        className="link start"
        type="button"
        onClick={() => (fits ? setWhole(true) : download("value.txt", text))}
      >
        {fits ? "Show" : "Download"} all {count(text.length)} characters
      </button>
    </>
  );
}

/** Indented JSON. `marked` names top-level fields to highlight. */
export function Value({ value, marked = [] }: { value: unknown; marked?: string[] }) {
  const text = useMemo(() => printJson(value, ""), [value]);
  if (!isMap(value) || marked.length === 0) return <Excerpt look="code" text={text} />;
  return (
    <Excerpt look="code" text={text}>
      {"{"}
      {Object.entries(value).map(([name, item], index) => (
        <Fragment key={name}>
          {`${index > 0 ? "," : ""}\n  ${JSON.stringify(name)}: `}
          {marked.includes(name) ? <mark>{printJson(item, "  ")}</mark> : printJson(item, "  ")}
        </Fragment>
      ))}
      {"\n}"}
    </Excerpt>
  );
}

/** As Value, but a string of several words, such as a prompt, has no quotes and escapes. */
export function TextOrValue({ value }: { value: unknown }) {
  const isText = typeof value === "string" && /^[^"[{\s]\S*\s+\S/.test(value);
  return isText ? <Excerpt look="code prose" text={value} /> : <Value value={value} />;
}
