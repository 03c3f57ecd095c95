// What the handler of a task has emitted, followed while the task runs.

import { useEffect, useState } from "react";
import { request, route, withQuery } from "../../api/client";
import { printJson } from "../../api/json";
import { lost, paused } from "../../api/live";
import type * as Api from "../../openapi";
import { Part } from "../../ui/Card";
import { Scroll } from "../../ui/Table";
import { isOfModel } from "./agent/steps";

const REST_MS = 250;
const SHOWN_CHARACTERS = 20_000;

function textOf(data: unknown): string {
  return typeof data === "string" ? data : `${printJson(data)}\n`;
}

// It polls, because a stream would keep one of the browser's few connections to the node.
function follow(id: string, runs: boolean, show: (text: string) => void): () => void {
  const chunks: { step: string; text: string }[] = [];
  let after = "";
  let isOver = false;
  async function load(): Promise<boolean> {
    const path = withQuery(route`/v1/output/${id}`, { after });
    const page = await request<Api.OutputPage>("GET", path);
    for (const chunk of page.items) {
      chunks.length = chunk.index;
      if (chunk.void) continue;
      const { step } = chunk;
      const isNext = chunk.index > 0 && step !== chunks.at(-1)?.step;
      const gap = isNext && isOfModel({ kind: "step", name: step }) ? "\n\n" : "";
      chunks.push({ step, text: gap + textOf(chunk.data) });
    }
    after = page.last;
    if (!isOver) show(chunks.map((chunk) => chunk?.text).join(""));
    return page.items.length > 0 && !page.ended;
  }
  async function poll(): Promise<void> {
    if (isOver) return;
    // The banner of the task says why its output has ended with an error.
    const isHeld = runs && after !== "" && (paused.get() || lost.get());
    const hasMore = !isHeld && (await load().catch(() => false));
    if (hasMore || runs) setTimeout(poll, hasMore ? REST_MS / 5 : REST_MS);
  }
  void poll();
  return () => {
    isOver = true;
  };
}

export function Output({ id, runs }: { id: string; runs: boolean }) {
  const [text, setText] = useState("");
  useEffect(() => follow(id, runs, setText), [id, runs]);
  if (!text) return null;
  return (
    <Part title="Output">
      {text.length > SHOWN_CHARACTERS && <p className="faint">Only its end is shown.</p>}
      <div className="output">
        <Scroll label="Output">
          <pre className="code">{text.slice(-SHOWN_CHARACTERS)}</pre>
        </Scroll>
      </div>
    </Part>
  );
}
