// The part of the story with model agents and a deploy. The values have the forms that the
// adapters of the Python client record.
import type * as Api from "../src/openapi";
import { reaches } from "./durable";
import type { Mesh } from "./mesh";

type Named = (text: string) => string;
type Recorded = [name: string, value: unknown, ms?: number];

export const automatic = (label: string, number = 1) => `${label}-49c57d4d91b0c4ab-${number}`;

export function openAiResponse(text: string, input: number, ...calls: [string, object][]) {
  const message = { type: "message", role: "assistant", content: [{ type: "output_text", text }] };
  const called = calls.map(([name, given]) => {
    return { type: "function_call", name, arguments: JSON.stringify(given) };
  });
  const usage = {
    input_tokens: input,
    input_tokens_details: [{ cached_tokens: 512 }],
    output_tokens: 30,
  };
  return { object: "response", model: "gpt-4.1-mini", output: [message, ...called], usage };
}

function pydanticAiResponse(named: Named) {
  const parts = [
    { part_kind: "thinking", content: named("The amount is small.") },
    { part_kind: "text", content: named("I will refund it.") },
    { part_kind: "tool-call", tool_name: named("refund"), args: { amount: 40 } },
  ];
  const usage = { input_tokens: 400, cache_read_tokens: 0, output_tokens: 12 };
  return { parts, usage, model_name: named("small-1"), kind: "response" };
}

/** As a durable agent does, it records each value as JSON text. */
export async function record(mesh: Mesh, { id, epoch }: Api.Assignment, steps: Recorded[]) {
  for (const [name, stored, took_ms] of steps) {
    const value = JSON.stringify(stored);
    await mesh.ask(`POST /v1/tasks/${id}/step`, { epoch, name, value, took_ms });
  }
}

/** The task `chat-1` is done. `chat-2` waits for an event, and `chat-3` waits behind it. */
export async function runChat(mesh: Mesh, named: Named): Promise<string> {
  const [skill, order] = [named("reply"), { order: named("o-17") }];
  const [sorry, tool] = [named("I am sorry.\nLet me look."), named("look_up")];
  const steps: Recorded[] = [
    [automatic("support.get_items"), []],
    [automatic("support.model"), openAiResponse(sorry, 812, [tool, order]), 40],
    [automatic("support.look_up"), { tool, arguments: "{}", output: { item: named("teapot") } }, 2],
    [automatic("support.add_items"), null],
    [automatic("clerk.model.request"), pydanticAiResponse(named), 20],
    [automatic("clerk.refund"), { kind: "tool_failed", message: named("the bank is closed") }],
    [automatic("support.model", 2), openAiResponse(named("Please try tomorrow."), 902), 10],
  ];
  await mesh.serve({ skill, agent: named("support") }, 1, {
    task: async (work: Api.Assignment) => {
      const { id, epoch } = work;
      if (work.key !== named("chat-1")) {
        const wait = { name: "photo", kind: "event", types: ["photo.sent"] };
        return mesh.ask(`POST /v1/tasks/${id}/suspend`, { epoch, wait });
      }
      await record(mesh, work, steps);
      return mesh.ask(`POST /v1/tasks/${id}/finish`, { epoch, result: "Please try tomorrow." });
    },
  });
  const offer = async (key: string) => {
    const terms = { payload: named("My teapot is broken."), order_key: named("ann") };
    return (await mesh.ask<Api.Task>("POST /v1/tasks", { skill, key: named(key), ...terms })).id;
  };
  const [done, waiting] = [await offer("chat-1"), await offer("chat-2"), await offer("chat-3")];
  await reaches(mesh, waiting, (task) => task.why === "event");
  return done;
}

/** Serves a build whose handler pays in the step `step`, and then waits for an event. */
function deployBilling(mesh: Mesh, named: Named, build: string, step: string) {
  const worker = { skill: named("pay-invoice"), agent: named("billing"), build };
  return mesh.serve(worker, 1, {
    task: async ({ id, epoch, replay }: Api.Assignment) => {
      const post = <T>(verb: string, fields: object) =>
        mesh.ask<T>(`POST /v1/tasks/${id}/${verb}`, { epoch, ...fields });
      const name = replay?.aliases.find((each) => each.name === step)?.recorded ?? step;
      if (!replay?.path.length) {
        await post("step", { name, value: "paid" });
        return post("suspend", { wait: { name: "go", kind: "event", types: ["invoice.sent"] } });
      }
      const unreached = replay.path.filter((call) => call.owed).map((call) => call.name);
      if (unreached.includes(name)) return post("finish", { result: `paid by ${name}` });
      const calls = [{ name, kind: "step" }];
      const { stop } = await post<Api.AdmitReport>("admit", { calls, unreached, settled: true });
      const { reason, call, recorded, next } = stop as Api.Divergence;
      return post("decline", { reason, diverged: { call, recorded, next } });
    },
  });
}

/** A sleeping task whose worker was replaced by one that has renamed its step. */
export async function runStranded(mesh: Mesh, named: Named): Promise<string> {
  const stop = await deployBilling(mesh, named, "51b0c4ab", named("pay"));
  const offer = { skill: named("pay-invoice"), key: named("invoice-9") };
  const { id } = await mesh.ask<Api.Task>("POST /v1/tasks", offer);
  await reaches(mesh, id, (task) => task.why === "event");
  stop();
  await deployBilling(mesh, named, "9f2c41d7", named("charge 'card'"));
  return id;
}

/** The same task after an acceptance without differences. */
export async function runStopped(mesh: Mesh, named: Named): Promise<string> {
  const id = await runStranded(mesh, named);
  await mesh.ask(`POST /v1/tasks/${id}/accept`, { to: "9f2c41d7", agent: named("billing") });
  await mesh.ask("POST /v1/events", { type: "invoice.sent" });
  await reaches(mesh, id, (task) => Boolean(task.diverged?.call));
  return id;
}
