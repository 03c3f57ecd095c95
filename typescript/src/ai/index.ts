// The entry point "starling-mesh/ai": a durable agent of the Vercel AI SDK.
//
// The agent's input identifies a run, and a step is named by its run and the count of equal steps
// before it. Concurrent runs and tool calls therefore find their own records in any order.

import { gateway, type LanguageModel, type ToolLoopAgentSettings } from "ai";
import { Invalid } from "../errors.js";
import { checkOptions } from "../options.js";
import type { Task } from "../task.js";
import { durableModel } from "./model.js";
import { digestOfInput, enclosingTool, type Run } from "./run.js";
import { durableTools } from "./tools.js";

export { toolStep, type ToolStep } from "./run.js";

export interface DurableOptions {
  /** The limit that is checked before each request to the model, and charged with its tokens. */
  budget?: string;
  /** Emits the model's text as the task's output while it arrives. */
  stream?: boolean;
}

/** The part of a `ToolLoopAgent` that a durable agent has. */
export interface Generating {
  readonly id: string | undefined;
  generate(call: never): PromiseLike<unknown>;
}

type Settings = ToolLoopAgentSettings;
type Call = Parameters<NonNullable<Settings["prepareCall"]>>[0];
type Timeout = number | { totalMs?: number; stepMs?: number };

interface Arguments {
  prompt?: unknown;
  messages?: unknown;
  abortSignal?: AbortSignal;
  timeout?: Timeout;
}

/**
 * Makes each model request and each tool call of a `ToolLoopAgent` a step of the task.
 *
 * Its `generate` throws `Retry` while the model is down, and a final `Decline` if the request can
 * never succeed. The provider's error is their `cause`.
 *
 * @example
 * agent.skill("reply", async (prompt: string, task) =>
 *   (await durable(task, support, { stream: true }).generate({ prompt })).text);
 */
export function durable<Agent extends Generating>(
  task: Task, agent: Agent, options: DurableOptions = {},
): Pick<Agent, "generate"> {
  checkOptions("durable", options, ["budget", "stream"]);
  const { budget, stream = false } = options;
  const { settings } = Object(agent) as { settings?: Settings };
  if (typeof task?.step !== "function" || !settings?.model) {
    throw new TypeError("durable() takes the handler's task and a ToolLoopAgent");
  }
  if (budget !== undefined && (typeof budget !== "string" || !budget)) {
    throw new Invalid("the option budget is the name of a limit", { field: "budget" });
  }
  const generate = async ({ abortSignal, timeout, ...call }: Arguments): Promise<unknown> => {
    const label = agent.id ?? "agent";
    const input = digestOfInput(call.prompt ?? call.messages);
    const name = task.automaticName(label, input, `this run of the agent "${label}"`);
    const budgets = new Set([...(enclosingTool.getStore()?.budgets ?? []), budget ?? []].flat());
    const signals = { caller: abortSignal };
    const run: Run = { task, label, name, budgets: [...budgets], stream, signals };
    const prepareCall = async (given: Call) =>
      durableCall(run, { ...((await settings.prepareCall?.(given)) ?? given) }, timeout);
    const own = { settings: { value: { ...settings, prepareCall } } };
    const result = await (Object.create(agent, own) as Agent).generate(call as never);
    if (run.failure) throw run.failure.error;
    return result;
  };
  return { generate };
}

function durableCall(run: Run, call: Settings, given?: Timeout): Settings {
  const [{ signals }, timeout = {}] = [run, given ?? call.timeout];
  const { totalMs, stepMs, ...others } =
    typeof timeout === "number" ? { totalMs: timeout } : timeout;
  if (totalMs !== undefined) signals.total = timerOf(totalMs);
  return {
    ...call,
    timeout: others,
    maxRetries: 0, // the mesh retries, and needs no worker meanwhile
    tools: call.tools && durableTools(run, call.tools),
    prepareStep: async (step) => {
      if (run.failure) throw run.failure.error;
      if (stepMs !== undefined && !signals.turn?.aborted) signals.turn = timerOf(stepMs);
      const own = await call.prepareStep?.(step);
      return { ...own, model: durableModel(run, resolved(own?.model ?? step.model), call.output) };
    },
  };
}

/** The timeout belongs to the application, whose fake timers affect it as they do in the SDK. */
function timerOf(ms: number): AbortSignal {
  return AbortSignal.timeout(ms); // eslint-disable-line no-restricted-properties
}

function resolved(model: LanguageModel): Extract<LanguageModel, { specificationVersion: "v3" }> {
  if (typeof model === "string") {
    return resolved((globalThis.AI_SDK_DEFAULT_PROVIDER ?? gateway).languageModel(model));
  }
  if (model.specificationVersion !== "v2") return model;
  throw new Invalid(`prepareStep has returned "${model.modelId}", a model of AI SDK 5`, {
    hint: "upgrade the package of its provider",
  });
}
