// What the models and tools of a task have said, with the totals of the requests.

import { useMemo, useState } from "react";
import type * as Api from "../../../openapi";
import { bytes, count, duration, plural, shorten } from "../../../text/format";
import { Card } from "../../../ui/Card";
import { Strip } from "../../../ui/Facts";
import { Entry, type Item } from "./Entry";
import { type Message, messagesInState, type Reply, type ToolResult } from "./messages";
import {
  isOfAgent,
  isOfModel,
  isTooLarge,
  keyOf,
  type Messages,
  stepsToLoad,
  unlistedRequests,
} from "./steps";

type Step = Api.TaskStepInfo;

const [SHOWN, MORE] = [12, 50];

/** A label is the agent's name, a dot, and the tool or the operation. */
function partsOf({ name }: Step): [agent: string, operation: string] {
  const label = name.replace(/-[0-9a-f]{16}-\d+$/, "");
  const dot = label.indexOf(".");
  return [label.slice(0, Math.max(dot, 0)), label.slice(dot + 1)];
}

function messageOf(step: Step, messages: Messages): Message | undefined {
  const tool = partsOf(step)[1];
  const result: ToolResult = { kind: "result", tool, outcome: "", failed: false, value: null };
  const loaded = messages.get(keyOf(step));
  if (loaded) return loaded.kind === "result" ? { ...loaded, tool: loaded.tool || tool } : loaded;
  const summary = step.summary.replace(/^"(.*)"$/s, "$1");
  if (step.kind === "subtask") return { ...result, outcome: "ended as a subtask", value: summary };
  if (step.kind === "human") {
    const answer = step.summary === "null" ? "No answer" : summary;
    return { kind: "prompt", role: "answer to a question", text: answer };
  }
  if (isOfAgent(step) && step.error) {
    return { ...result, outcome: "failed", failed: true, value: step.error };
  }
  if (!isTooLarge(step)) return undefined;
  return { ...result, outcome: `returned ${bytes(step.bytes)}, which its step shows` };
}

function itemsOfSteps(steps: Step[], messages: Messages): Item[] {
  const names = new Set(steps.map(({ name }) => name));
  return steps.flatMap((step) => {
    const message = messageOf(step, messages);
    const [agent, discarded] = [partsOf(step)[0], names.has(`${step.name}/discarded`)];
    return message ? { key: keyOf(step), message, agent, ms: step.took_ms, discarded } : [];
  });
}

function repliesIn(messages: (Message | null | undefined)[]): Reply[] {
  return messages.filter((message) => message?.kind === "reply");
}

/** The durations of `unlisted` responses are not known. */
function Totals({ items, unlisted }: { items: Item[]; unlisted: Reply[] }) {
  const replies = [...unlisted, ...repliesIn(items.map(({ message }) => message))];
  if (replies.length === 0) return null;
  const sum = (part: (reply: Reply) => number | undefined) =>
    replies.reduce((total, reply) => total + (part(reply) ?? 0), 0);
  const models = [...new Set(replies.map(({ model }) => model))].filter(Boolean);
  const uncounted = replies.filter(({ tokens }) => !tokens).length;
  const tokens = (total: number) =>
    uncounted === replies.length ? "not reported" : `${uncounted ? "over " : ""}${count(total)}`;
  const cached = sum((reply) => reply.tokens?.cached);
  const timed = unlisted.length > 0 ? [] : items.filter(({ message }) => message.kind === "reply");
  const ms = timed.reduce((total, item) => total + (item.ms ?? 0), 0);
  return (
    <div className="body totals">
      <Strip
        rows={[
          [models.length > 1 ? "Models" : "Model", shorten(models.join(", "), 80)],
          ["Responses", count(replies.length)],
          ["Tool calls", count(sum((reply) => reply.calls.length))],
          ["Input tokens", tokens(sum((reply) => reply.tokens?.input))],
          ["Cached", cached > 0 && count(cached)],
          ["Output tokens", tokens(sum((reply) => reply.tokens?.output))],
          ["Model time", ms > 0 && duration(ms)],
        ]}
      />
    </div>
  );
}

type Props = { hint?: string; note?: string; items: Item[]; unlisted?: Reply[] };

function TranscriptCard({ hint, note, items, unlisted = [] }: Props) {
  const [shown, setShown] = useState(SHOWN);
  const earlier = Math.min(items.length - shown, MORE);
  return (
    <Card title="What the agent did" hint={hint} note={note}>
      <Totals items={items} unlisted={unlisted} />
      {earlier > 0 && (
        <p className="earlier">
          <button className="link" type="button" onClick={() => setShown(shown + MORE)}>
            Show {plural(earlier, "earlier message")}
          </button>
        </p>
      )}
      <ol className="transcript" aria-label="Messages">
        {items.slice(-shown).map((item) => (
          <Entry key={item.key} item={item} />
        ))}
      </ol>
    </Card>
  );
}

/** A durable agent has its messages in steps, and a graph has them in its result. */
export function Transcript({ task, messages }: { task: Api.Task; messages: Messages }) {
  const { steps, step_count, result } = task;
  const ofResult = useMemo(
    () => messagesInState(result).map((message, index) => ({ key: String(index), message })),
    [result],
  );
  const hasModel = (step: Step) => isOfModel(step) || messages.get(keyOf(step))?.kind === "reply";
  if (!steps.some(hasModel)) {
    return (
      ofResult.length > 0 && <TranscriptCard hint="the messages of the result" items={ofResult} />
    );
  }
  const missing = stepsToLoad(task).filter((step) => !messages.has(keyOf(step))).length;
  const unlisted = repliesIn(unlistedRequests(task).map((step) => messages.get(keyOf(step))));
  const earlier = plural(unlisted.length, "earlier response");
  const note =
    `These are the messages of the last ${steps.length} of ${count(step_count)} steps. ` +
    `The totals also include ${earlier} of the same agent runs.`;
  return (
    <TranscriptCard
      hint={missing > 0 ? `loading ${plural(missing, "more step")}…` : undefined}
      note={step_count > steps.length ? note : undefined}
      items={itemsOfSteps(steps, messages)}
      unlisted={unlisted}
    />
  );
}
