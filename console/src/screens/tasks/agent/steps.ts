// Finds the steps of durable agents in a task, and loads their messages.

import { useEffect, useState } from "react";
import { failureOf, request, route, UNREACHABLE, withQuery } from "../../../api/client";
import type * as Api from "../../../openapi";
import { count, dotted } from "../../../text/format";
import { brief } from "../../../text/values";
import { type Message, messageInStep, type Tokens } from "./messages";

type Step = Api.TaskStepInfo;

/** By keyOf(). Null stands for a step that has no message. */
export type Messages = ReadonlyMap<string, Message | null>;

/** A larger result of a tool is loaded only when its step is selected. */
const LOADED_BYTES = 64 * 1024;
const UNLISTED_MAX = 1000;
const [DRAW_MS, RETRY_MS] = [200, 3000];

// An automatic name has a label, a digest and a number.
const AUTOMATIC = /-[0-9a-f]{16}-(\d+)(?=$|\/)/g;
const OF_AGENT = /^(.+\..+|.{48})-[0-9a-f]{16}-\d+$/;
const OF_MODEL = /\.model(\.request(_stream)?)?-[0-9a-f]{16}-\d+$/;

/** What identifies a step. One that the task does not list any more has no time. */
type Named = Pick<Step, "kind" | "name" | "recorded_at">;

export function keyOf({ kind, name, recorded_at }: Named): string {
  return `${kind} ${name} ${recorded_at}`;
}

/** The name without the digests of automatic names. */
export function labelOf({ name, kind }: Pick<Step, "name" | "kind">): string {
  return name.replace(AUTOMATIC, (_, number) => (number === "1" ? "" : ` ${number}`)) || kind;
}

export function isOfAgent(step: Step): boolean {
  return step.kind === "step" && OF_AGENT.test(step.name);
}

export function isOfModel(step: Pick<Step, "name" | "kind">): boolean {
  return step.kind === "step" && OF_MODEL.test(step.name);
}

/** A framework also records its calls of sessions and event handlers, which return nothing. */
export function isInternal(step: Step): boolean {
  return isOfAgent(step) && step.failures === 0 && ['"null"', '"[]"'].includes(step.summary);
}

export function isTooLarge(step: Step): boolean {
  return isOfAgent(step) && !isOfModel(step) && step.bytes > LOADED_BYTES;
}

/** An agent records JSON text, and a value above 16 KiB has no summary. */
function mayHaveMessage(step: Step): boolean {
  const isJson = step.bytes > 0 && /^$|^"\{/.test(step.summary);
  return isJson && isOfAgent(step) && !isTooLarge(step);
}

/** A task lists only its last steps. The number of a request gives the names of those before. */
export function unlistedRequests({ steps, step_count }: Api.Task): Named[] {
  if (step_count <= steps.length) return [];
  const firsts = new Map<string, number>();
  for (const { name } of steps.filter(isOfModel)) {
    const cut = name.lastIndexOf("-") + 1;
    if (!firsts.has(name.slice(0, cut))) firsts.set(name.slice(0, cut), Number(name.slice(cut)));
  }
  const found: Named[] = [];
  for (const [stem, first] of firsts) {
    for (let number = first - 1; number > 0 && found.length < UNLISTED_MAX; number--) {
      found.push({ kind: "step", name: stem + number, recorded_at: null });
    }
  }
  return found.reverse();
}

/** The steps whose messages useMessages() loads, the oldest first. */
export function stepsToLoad(task: Api.Task): Named[] {
  return [...unlistedRequests(task), ...task.steps.filter(mayHaveMessage)];
}

export function stepPath(id: string, name: string): string {
  return withQuery(route`/v1/tasks/${id}/step`, { name });
}

export function tokensText(tokens: Tokens | null): string {
  return tokens ? `${count(tokens.input)} in, ${count(tokens.output)} out` : "";
}

/** A step's result on one line. */
export function summaryOf(step: Step, messages: Messages): string {
  const message = messages.get(keyOf(step));
  if (message?.kind === "result") {
    const value = message.value == null ? "" : brief(message.value, 120);
    return dotted((message.outcome !== "returned" || !value) && message.outcome, value);
  }
  if (message?.kind === "reply") {
    const calls = message.calls.map(({ name }) => name).join(", ");
    return dotted(calls && `calls ${calls}`, message.text.slice(0, 240).replace(/\s+/g, " "));
  }
  if (message === undefined && mayHaveMessage(step)) return "";
  if (isOfAgent(step)) return step.summary.replace(/^"(.*)"$/s, "$1").replace(/^null$/, "");
  return step.summary === "null" ? "" : step.summary;
}

/** Loads the newest first, one at a time, because the node reads the task's log for each. */
function follow(id: string, steps: Named[], known: Map<string, Message | null>, draw: () => void) {
  const over = new AbortController();
  async function load(): Promise<void> {
    let drawnAt = performance.now();
    for (const step of steps.filter((each) => !known.has(keyOf(each))).reverse()) {
      if (over.signal.aborted) return;
      try {
        const { value } = await request<Api.TaskStep>("GET", stepPath(id, step.name));
        known.set(keyOf(step), messageInStep(value) ?? null);
      } catch (error) {
        const { name } = failureOf(error);
        if (name.endsWith("_not_found")) known.set(keyOf(step), null);
        if (name === UNREACHABLE || name === "no_quorum") break;
      }
      if (performance.now() - drawnAt < DRAW_MS) continue;
      drawnAt = performance.now();
      draw();
    }
    draw();
    if (steps.some((step) => !known.has(keyOf(step)))) setTimeout(load, RETRY_MS);
  }
  void load();
  return () => over.abort();
}

/** A recorded value never changes, so each is loaded once. The component's key must be the id. */
export function useMessages(task: Api.Task): Messages {
  const [known] = useState(() => new Map<string, Message | null>());
  const [, redraw] = useState({});
  useEffect(() => follow(task.id, stepsToLoad(task), known, () => redraw({})), [task, known]);
  return known;
}
