import { useState } from "react";
import type * as Api from "../../openapi";
import { Part } from "../../ui/Card";
import { labelOf } from "./agent/steps";
import { folded, type Passage } from "./traceback";

function lookOf({ own, folded }: Passage): string | undefined {
  return own ? "own" : folded ? "faint" : undefined;
}

function Traceback({ text }: { text: string }) {
  const [whole, setWhole] = useState(false);
  const passages = folded(text);
  const shown = whole
    ? [{ text: text.trimEnd() }]
    : passages.filter((each) => each.text || !each.folded);
  return (
    <>
      <pre className="code">
        {shown.map((passage, index) => (
          <span key={index} className={lookOf(passage)}>
            {`${passage.text}\n`}
          </span>
        ))}
      </pre>
      {passages.some((each) => each.folded) && (
        <button className="link start" type="button" onClick={() => setWhole(!whole)}>
          {whole ? "Hide" : "Show"} the frames of libraries
        </button>
      )}
    </>
  );
}

export function LastFailure({ task: { failed_step, traceback } }: { task: Api.Task }) {
  if (!failed_step && !traceback) return null;
  const step = failed_step && `, in the step “${labelOf({ name: failed_step, kind: "step" })}”`;
  return <Part title={`Last failure${step}`}>{traceback && <Traceback text={traceback} />}</Part>;
}
