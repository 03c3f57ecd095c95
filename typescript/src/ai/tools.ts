// Records the tool calls of a durable agent as steps.

import type { ToolExecutionOptions, ToolSet } from "ai";
import { isSignal, reasonOf, Reject, StarlingError, withoutSecrets } from "../errors.js";
import { enclosingTool, packed, type Run, stepFunction, unpacked, whole } from "./run.js";

type Execute = (input: unknown, options: ToolExecutionOptions) => unknown;

/** The form that the console reads, as for the OpenAI Agents SDK. */
interface Outcome {
  output: unknown;
  is_error?: true;
  /** AI SDK 7 gives the model the name of an error too. */
  name?: string;
}

export function durableTools<Tools extends ToolSet>(run: Run, tools: Tools): Tools {
  return Object.fromEntries(Object.entries(tools).map(([name, tool]) => {
    if (!tool.execute) return [name, tool];
    const execute: Execute = async (input, options) => {
      const outcome = await record(run, name, tool as { execute: Execute }, input, options)
        .catch((error: unknown) => {
          run.failure ??= { error };
          throw error;
        });
      if (!outcome.is_error) return outcome.output;
      throw Object.assign(new Error(String(outcome.output)), { name: outcome.name });
    };
    return [name, { ...tool, execute }];
  })) as Tools;
}

async function record(
  run: Run, tool: string, original: { execute: Execute }, input: unknown,
  options: ToolExecutionOptions,
): Promise<Outcome> {
  const { task, budgets } = run;
  const call = [run.name, run.request, options.toolCallId];
  const name = task.automaticName(`${run.label}.${tool}`, call);
  const work = { run: original.execute, data: textOf(input), sample: packed({ output: null }) };
  const use = stepFunction(run, work, options.abortSignal, async ({ key, signal }) => {
    await task.beforeTool();
    signal.throwIfAborted();
    const outcome = await enclosingTool.run({ step: { task, name, key }, budgets }, () =>
      outcomeOf(() => original.execute(input, { ...options, abortSignal: signal }), signal));
    try {
      return packed({ tool, arguments: work.data, ...outcome }, whole);
    } catch (cause) { // another attempt would only repeat the tool's effect
      throw new Reject(`the result of the tool "${tool}" is not JSON: ${reasonOf(cause)}`);
    }
  });
  return unpacked(await task.step(name, use));
}

/** A tool's own error is a result for the model. Those of Starling are meant for the task. */
async function outcomeOf(execute: () => unknown, signal: AbortSignal): Promise<Outcome> {
  try {
    const result = execute();
    if (!(Symbol.asyncIterator in Object(result))) return { output: await result };
    let output: unknown;
    for await (const each of result as AsyncIterable<unknown>) output = each;
    return { output };
  } catch (error) {
    if (signal.aborted || isSignal(error) || error instanceof StarlingError) throw error;
    const { name = "Error", message = typeof error === "string" ? error : textOf(error) } =
      Object(error) as Partial<Error>;
    return { output: withoutSecrets(String(message)), is_error: true, name: String(name) };
  }
}

/** For a value that is only shown, and need not be JSON. */
function textOf(value: unknown): string {
  try {
    return packed(value ?? null);
  } catch {
    return "";
  }
}
