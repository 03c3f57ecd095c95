// Records the requests of a durable agent to its model as steps, and charges their tokens.

import type { LanguageModel, Output } from "ai";
import { cut, Decline } from "../errors.js";
import { performance } from "../host.js";
import type { Fields } from "../options.js";
import { isPlain } from "../values.js";
import { signalFor, StreamBroken } from "./outages.js";
import { packed, type Run, stepFunction, unpacked } from "./run.js";

/** The models of AI SDK 7 have the same form, with further members. */
type Model = Extract<LanguageModel, { specificationVersion: "v3" }>;
type Request = Parameters<Model["doGenerate"]>[0];
type Response = Awaited<ReturnType<Model["doGenerate"]>>;
type Stream = Awaited<ReturnType<Model["doStream"]>>["stream"];
type Text = Extract<Response["content"][number], { type: "text" | "reasoning" }>;

const MODEL_BYTES = 256; // of its name
const PIECES = /[^]{1,16000}/gu; // each fits a chunk
const HALF_PAIR = /[\ud800-\udbff]$/;
const OF_PROVIDER = /(tools|mcpServers|conversation|conversationId|container)$/i;
const SAMPLE = JSON.stringify({
  content: [], finishReason: { unified: "stop" }, usage: { inputTokens: {}, outputTokens: {} },
  warnings: [],
});

export function durableModel(run: Run, model: Model, output?: Output.Output): Model {
  const doGenerate = async (request: Request): Promise<Response> => {
    const name = (run.request = run.task.automaticName(`${run.label}.model`, run.name));
    const work = { data: questionOf(model, request), sample: SAMPLE };
    const ask = stepFunction(run, work, request.abortSignal, async ({ signal }) => {
      const response = await metered(run, model, { ...request, abortSignal: signal });
      if (output) await checkOutput(output, response);
      // The bodies repeat the whole conversation, and the headers may have cookies.
      const { id, timestamp, modelId = model.modelId } = response.response ?? {};
      const own = { request: undefined, response: { id, timestamp, modelId } };
      return packed({ sdk: "ai", ...response, ...own });
    });
    const repeatable = hasEffects(request) ? undefined : true;
    const stored = unpacked<Response>(await run.task.step(name, ask, { repeatable }));
    if (stored.response?.timestamp) stored.response.timestamp = new Date(stored.response.timestamp);
    return stored;
  };
  const { specificationVersion, provider, modelId, supportedUrls } = model;
  const own: Omit<Model, "doStream"> =
    { specificationVersion, provider, modelId, supportedUrls, doGenerate };
  return own as Model; // generate() asks for no stream
}

/** What a response answers, besides the earlier steps of its run. */
function questionOf({ provider, modelId }: Model, { prompt, responseFormat }: Request): string {
  const texts = prompt.flatMap(({ role, content }) => {
    if (role === "system") return content;
    return role === "user" ? content.flatMap((x) => (x.type === "text" ? x.text : [])) : [];
  });
  return JSON.stringify([provider, modelId, texts, responseFormat]);
}

/** Whether the provider may run tools, or extend a conversation. */
function hasEffects({ tools = [], providerOptions = {} }: Request): boolean {
  const options = Object.values(providerOptions).flatMap((each) => Object.entries(each));
  return tools.some((tool) => tool.type !== "function") ||
    options.some(([name, value]) => OF_PROVIDER.test(name) && Boolean(value));
}

/** The tokens count even if the request then fails. */
async function metered(run: Run, model: Model, request: Request): Promise<Response> {
  const { task, budgets } = run;
  for (const limit of budgets) await task.checkLimit(limit);
  const began = performance.now();
  let response: Partial<Response> | undefined; // the provider has accepted the request
  try {
    if (!run.stream) response = await model.doGenerate(request);
    else await read(run, (await model.doStream(request)).stream, (response = {}));
  } catch (error) {
    throw signalFor(error) ?? error;
  } finally {
    if (response) await book(run, model, response, performance.now() - began);
  }
  if (budgets.length && !tokensOf(response).total) { // it would spend without any limit
    throw new Decline(`the model "${model.modelId}" reported no tokens, so the limit ` +
      `"${budgets[0]}" cannot be charged; set includeUsage, or remove budget`, { final: true });
  }
  return response as Response;
}

function tokensOf({ usage }: Partial<Response>) {
  const [inputTokens = 0, outputTokens = 0] = [usage?.inputTokens.total, usage?.outputTokens.total];
  const cachedTokens = Math.min(usage?.inputTokens.cacheRead ?? 0, inputTokens);
  return { total: inputTokens + outputTokens, inputTokens, outputTokens, cachedTokens };
}

async function book(run: Run, model: Model, response: Partial<Response>, took: number) {
  const { total, ...tokens } = tokensOf(response);
  await Promise.all([
    run.task.reportUsage(cut(model.modelId, MODEL_BYTES) || "unknown", { ...tokens, took }),
    ...run.budgets.map((limit) => run.task.charge(limit, total)),
  ]);
}

/** Emits the text of a stream, and fills the response that a plain request would have got. */
async function read(run: Run, stream: Stream, response: Partial<Response>): Promise<void> {
  const content: Response["content"] = (response.content = []);
  const texts = new Map<string, Text>();
  const errors: unknown[] = [];
  let unsent = "";
  response.warnings = [];
  for await (const part of stream) {
    const { type, id = "", delta = "", ...rest } = part as Fields & typeof part & Delta;
    const [, kind, phase] = /^(text|reasoning)-(start|delta|end)$/.exec(type) ?? [];
    if (kind) {
      let text = texts.get(`${kind} ${id}`);
      if (!text || phase === "start") content.push((text = { type: kind, text: "" } as Text));
      texts.set(`${kind} ${id}`, text);
      text.text += delta;
      for (const [key, value] of Object.entries(rest)) if (value) Reflect.set(text, key, value);
      if (kind !== "text") continue;
      const ready = (unsent += delta).replace(HALF_PAIR, "");
      unsent = unsent.slice(ready.length);
      for (const piece of ready.match(PIECES) ?? []) await run.task.emit(piece);
    } else if (part.type === "error") {
      errors.push(part.error); // the usage may still follow
    } else if (part.type === "response-metadata") {
      response.response = { ...response.response, ...part };
    } else if (type === "stream-start" || type === "finish") {
      Object.assign(response, rest);
    } else if (!/^(tool-input-.*|raw|ping)$/.test(type)) {
      content.push(part as Response["content"][number]);
    }
  }
  if (errors.length) throw new StreamBroken(messageOf(errors[0]), { cause: errors[0] });
  if (!response.finishReason) throw new StreamBroken("it has ended without a response");
}

interface Delta {
  id?: string;
  delta?: string;
}

function messageOf(error: unknown): string {
  const { message } = Object(error) as Partial<Error>;
  return message ?? (isPlain(error) ? packed(error) : String(error));
}

/** The SDK would refuse such a response only after it is recorded, and so in every attempt. */
async function checkOutput(output: Output.Output, response: Response): Promise<void> {
  const { content, finishReason: { unified: finishReason } } = response;
  const text = (response as { structuredOutputText?: string }).structuredOutputText ??
    content.map((part) => (part.type === "text" ? part.text : "")).join("");
  const callsTool = content.some((part) => part.type === "tool-call" && !part.providerExecuted);
  if (callsTool || finishReason === "tool-calls" || (finishReason !== "stop" && !text)) return;
  await output.parseCompleteOutput({ text }, { finishReason } as never);
}
