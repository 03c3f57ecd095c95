// The messages of agent frameworks in one form. Each reader accepts any value, because a handler
// may store anything, and returns undefined for a value that is not of its framework.

import { isMap, member } from "../../../api/json";
import { unwrapped } from "../../../text/values";

export type Tokens = { input: number; cached: number; output: number };
export type ToolCall = { name: string; input: unknown };

/** The response to one request to a model. `tokens` is null if the provider reported none. */
export type Reply = {
  kind: "reply";
  model: string;
  text: string;
  reasoning: string;
  calls: ToolCall[];
  tokens: Tokens | null;
};

/** `outcome` is a verb, such as "returned". `tool` is empty if only the step's name has it. */
export type ToolResult = {
  kind: "result";
  tool: string;
  outcome: string;
  failed: boolean;
  value: unknown;
};

export type Prompt = { kind: "prompt"; role: string; text: string };
export type Message = Reply | ToolResult | Prompt;

function at(value: unknown, ...names: string[]): unknown {
  return names.reduce(member, value);
}

function textAt(value: unknown, ...names: string[]): string {
  const found = at(value, ...names);
  return typeof found === "string" ? found : "";
}

function listAt(value: unknown, name: string): unknown[] {
  const found = member(value, name);
  return Array.isArray(found) ? found : [];
}

function paragraphs(texts: string[]): string {
  return texts.filter((text) => text.trim() !== "").join("\n\n");
}

function tokensIn(usage: unknown, cached: unknown): Tokens | null {
  const counted = (value: unknown) => (Number.isSafeInteger(value) ? Number(value) : 0);
  const input = counted(member(usage, "input_tokens"));
  const output = counted(member(usage, "output_tokens"));
  return input + output > 0 ? { input, cached: counted(cached), output } : null;
}

function resultOf(tool: string, failed: boolean, value: unknown): ToolResult {
  const outcome = failed ? "failed" : "returned";
  return { kind: "result", tool, outcome, failed, value: unwrapped(value) };
}

/** The forms of openai_agents_model.py and openai_agents_tools.py. */
function ofOpenAi(value: unknown): Message | undefined {
  if (textAt(value, "tool") && member(value, "arguments") !== undefined) {
    const failed = member(value, "is_error") === true;
    return resultOf(textAt(value, "tool"), failed, member(value, "output"));
  }
  if (member(value, "object") !== "response") return undefined;
  const items = listAt(value, "output");
  const texts = (type: string, list: string) =>
    items
      .filter((item) => member(item, "type") === type)
      .flatMap((item) => listAt(item, list))
      .map((part) => textAt(part, "text") || textAt(part, "refusal"));
  const usage = member(value, "usage");
  return {
    kind: "reply",
    model: textAt(value, "model"),
    text: paragraphs(texts("message", "content")),
    reasoning: paragraphs([...texts("reasoning", "summary"), ...texts("reasoning", "content")]),
    // A hosted tool, such as web_search_call, has no name.
    calls: items
      .filter((item) => textAt(item, "type").endsWith("_call"))
      .map((item) => ({
        name: textAt(item, "name") || textAt(item, "type").replace(/_call$/, ""),
        input: unwrapped(member(item, "arguments") ?? member(item, "action")),
      })),
    tokens: tokensIn(usage, member(listAt(usage, "input_tokens_details")[0], "cached_tokens")),
  };
}

// The kinds of a tool's outcome in Pydantic AI, and the member that has its value.
const OUTCOMES = new Map<string, [outcome: string, failed: boolean, member: string]>([
  ["tool_return", ["returned", false, "result"]],
  ["tool_content_result", ["returned", false, "result"]],
  ["tool_return_with_raw_content", ["returned", false, "result"]],
  ["approval_required", ["needs approval", false, "metadata"]],
  ["call_deferred", ["was deferred", false, "metadata"]],
  ["model_retry", ["asked the model to retry", true, "message"]],
  ["validation_error", ["got invalid arguments", true, "errors"]],
  ["tool_failed", ["failed", true, "message"]],
]);

function ofPydanticAi(value: unknown): Message | undefined {
  const known = OUTCOMES.get(textAt(value, "kind"));
  if (known) {
    const [outcome, failed, name] = known;
    return { ...resultOf("", failed, member(value, name)), outcome };
  }
  if (member(value, "kind") !== "response") return undefined;
  const parts = (kind: string) =>
    listAt(value, "parts").filter((part) => textAt(part, "part_kind").endsWith(kind));
  const text = (kind: string) => paragraphs(parts(kind).map((part) => textAt(part, "content")));
  const usage = member(value, "usage");
  return {
    kind: "reply",
    model: textAt(value, "model_name"),
    text: text("text"),
    reasoning: text("thinking"),
    calls: parts("tool-call").map((part) => ({
      name: textAt(part, "tool_name"),
      input: unwrapped(member(part, "args")),
    })),
    tokens: tokensIn(usage, member(usage, "cache_read_tokens")),
  };
}

/** The form of typescript/src/ai/model.ts. Its tools have the form of ofOpenAi(). */
function ofAiSdk(value: unknown): Message | undefined {
  if (member(value, "sdk") !== "ai") return undefined;
  const parts = (type: string) =>
    listAt(value, "content").filter((part) => member(part, "type") === type);
  const text = (type: string) => paragraphs(parts(type).map((part) => textAt(part, "text")));
  const usage = {
    input_tokens: at(value, "usage", "inputTokens", "total"),
    output_tokens: at(value, "usage", "outputTokens", "total"),
  };
  return {
    kind: "reply",
    model: textAt(value, "response", "modelId"),
    text: text("text"),
    reasoning: text("reasoning"),
    calls: parts("tool-call").map((part) => ({
      name: textAt(part, "toolName"),
      input: unwrapped(member(part, "input")),
    })),
    tokens: tokensIn(usage, at(value, "usage", "inputTokens", "cacheRead")),
  };
}

/** Its content is a string, or a list of strings and blocks. */
function ofLangChain(value: unknown): Message | undefined {
  if (!isMap(member(value, "additional_kwargs"))) return undefined;
  const [type, content] = [textAt(value, "type"), member(value, "content")];
  if (type === "tool") {
    return resultOf(textAt(value, "name"), member(value, "status") === "error", content);
  }
  const blocks = Array.isArray(content) ? content : [content];
  const text = paragraphs(
    blocks.map((block) => (typeof block === "string" ? block : textAt(block, "text"))),
  );
  if (type !== "ai") return { kind: "prompt", role: type === "human" ? "user" : type, text };
  const usage = member(value, "usage_metadata");
  const metadata = member(value, "response_metadata");
  return {
    kind: "reply",
    model: textAt(metadata, "model_name") || textAt(metadata, "model"),
    text,
    reasoning: paragraphs(blocks.map((x) => textAt(x, "reasoning") || textAt(x, "thinking"))),
    calls: listAt(value, "tool_calls").map((call) => ({
      name: textAt(call, "name"),
      input: member(call, "args"),
    })),
    tokens: tokensIn(usage, at(usage, "input_token_details", "cache_read")),
  };
}

/** The message that a step of a durable agent has recorded. */
export function messageInStep(value: unknown): Message | undefined {
  const stored = unwrapped(value);
  return ofOpenAi(stored) ?? ofPydanticAi(stored) ?? ofAiSdk(stored);
}

/** The `messages` of a LangGraph state. */
export function messagesInState(state: unknown): Message[] {
  return listAt(state, "messages").flatMap((each) => ofLangChain(each) ?? []);
}
