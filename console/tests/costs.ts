// A question that a cheap agent declines, and that a dear one answers with three subtasks.
import { setTimeout as sleep } from "node:timers/promises";
import type * as Api from "../src/openapi";
import { reaches } from "./durable";
import type { Mesh } from "./mesh";

/** The calls of one run. Its steps are repeatable, so that another agent may start afresh. */
function callsOf(mesh: Mesh, { id, epoch, replay, steps = [] }: Api.Assignment) {
  let number = replay?.next_choice ?? 0;
  const post = (verb: string, fields: object) =>
    mesh.ask(`POST /v1/tasks/${id}/${verb}`, { epoch, ...fields });
  return {
    post,
    has: (name: string) => steps.some((step) => step.name === name),
    async ask(name: string, model: string, [input, output, cached = 0]: number[]) {
      const choices = [{ number: number++, how: "began", name, value: { repeatable: true } }];
      await sleep(150);
      const tokens = { input_tokens: input, output_tokens: output, cached_tokens: cached };
      await post("usage", { model, took_ms: 150, ...tokens });
      await post("step", { name, value: "Tea came to Europe in 1610.", took_ms: 150, choices });
    },
    charge: (amount: number) => post("charge", { limit: "llm", amount, id: `${epoch}/${amount}` }),
  };
}

const subtask = (name: string, skill: string) => ({ name, kind: "subtask", task: { skill } });

/** Returns the id of the question's task, which is done. */
export async function runTeam(mesh: Mesh): Promise<string> {
  await mesh.ask("POST /v1/limits/llm", { amount: 100_000, unit: "tokens" });
  const serve = (
    skill: string,
    agent: string,
    handle: (run: ReturnType<typeof callsOf>) => Promise<unknown>,
  ) =>
    mesh.serve({ skill, agent, build: agent }, 1, {
      task: (work: Api.Assignment) => handle(callsOf(mesh, work)),
    });
  await serve("fetch", "librarian", (run) => run.post("finish", { result: "a page" }));
  await serve("verify", "librarian", async (run) => {
    await run.ask("compare", "small-1", [250, 30]);
    return run.post("finish", { result: true });
  });
  await serve("research", "librarian", async (run) => {
    if (!run.has("page")) return run.post("suspend", { wait: subtask("page", "fetch") });
    await run.ask("summary", "small-1", [1200, 90]);
    return run.post("finish", { result: "1610" });
  });
  await serve("answer", "cheap", async (run) => {
    await run.ask("draft", "small-1", [900, 40]);
    await run.charge(940);
    return run.post("decline", { reason: "not sure enough" });
  });
  const offer = { skill: "answer", key: "question-1", payload: "When did tea come to Europe?" };
  const { id } = await mesh.ask<Api.Task>("POST /v1/tasks", offer);
  await reaches(mesh, id, (task) => task.attempts.some((run) => run.outcome === "declined"));
  await serve("answer", "dear", async (run) => {
    if (!run.has("plan")) await run.ask("plan", "large-2", [1100, 155]);
    if (!run.has("facts")) return run.post("suspend", { wait: subtask("facts", "research") });
    if (!run.has("check")) return run.post("suspend", { wait: subtask("check", "verify") });
    await run.ask("answer", "large-2", [2200, 300, 1000]);
    await run.charge(3755);
    return run.post("finish", { result: "Tea came to Europe in 1610." });
  });
  await reaches(mesh, id, (task) => task.state === "done");
  return id;
}
