// The part of the story with steps, waits, subtasks, a graph and a stuck task.
import type * as Api from "../src/openapi";
import { type Mesh, until } from "./mesh";

type Named = (text: string) => string;
type Work = { id: string; epoch: string; payload: unknown; steps?: { name: string }[] };

/** The policy must give this skill a short `stuck_after`. */
export const HANGING = "weigh-parcel";

export function reaches(mesh: Mesh, id: string, is: (task: Api.Task) => boolean) {
  return until(`the state of task ${id}`, async () => {
    const task = await mesh.ask<Api.Task>(`GET /v1/tasks/${id}`);
    if (is(task)) return task;
    throw new Error(JSON.stringify(task));
  });
}

async function offer(mesh: Mesh, named: Named, skill: string, key: string, terms: object = {}) {
  const fields = { agent: named("fulfillment"), skill: named(skill), key: named(key), ...terms };
  return (await mesh.ask<Api.Task>("POST /v1/tasks", fields)).id;
}

/** Records two steps, sleeps, gets a subtask's result, and stays suspended on three waits. */
export async function runSteps(mesh: Mesh, named: Named): Promise<string> {
  const agent = named("fulfillment");
  const subtask = (skill: string) => ({
    name: named(skill),
    kind: "subtask",
    task: { skill: named(skill), payload: named("o-19") },
  });
  const inTurn = [{ name: named("cool-off"), kind: "sleep", duration_ms: 300 }, subtask("pack")];
  const payment = { types: ["payment.received"], subject: named("o-19"), duration_ms: 7_200_000 };
  const question = { question: named("Ship o-19 abroad?"), options: ["yes", "no"] };
  const together = [
    { name: named("payment"), kind: "event", ...payment },
    { name: named("approval"), kind: "human", question },
    subtask("engrave"),
  ];
  await mesh.serve({ skill: named("pack"), agent }, 2, {
    task: ({ id, epoch }: Work) =>
      mesh.ask(`POST /v1/tasks/${id}/finish`, { epoch, result: named("box 4") }, 2),
  });
  await mesh.serve({ skill: named("ship-order"), agent }, 1, {
    task: async ({ id, epoch, steps = [] }: Work) => {
      const call = (verb: string, fields: object) =>
        mesh.ask(`POST /v1/tasks/${id}/${verb}`, { epoch, ...fields });
      const chunks = [{ data: named("Air freight is ") }, { data: "the fastest." }];
      await mesh.ask("POST /v1/output", { runs: [{ task: id, epoch, chunks }] });
      await call("step", { name: named("quote"), value: { eur: 42.8, by: named("air") } });
      await call("step", { name: named("reserve"), value: named("shelf B4") });
      const wait = inTurn.find(({ name }) => !steps.some((step) => step.name === name));
      if (wait) return call("suspend", { wait });
      for (const each of together) await call("wait", each);
      return call("suspend", { names: together.map(({ name }) => name) });
    },
  });
  const id = await offer(mesh, named, "ship-order", "o-19", { payload: { order: named("o-19") } });
  await reaches(mesh, id, (task) => task.state === "waiting" && task.waits.length === 3);
  return id;
}

/** Records the step `layout`, whose value ends with its key, and fails at the step `print`. */
export async function failAtStep(mesh: Mesh, named: Named, work: Api.Assignment, node: number) {
  const [layout, print, reason] = [named("layout"), named("print"), named("out of paper")];
  let number = work.replay?.next_choice ?? 0;
  const call = <T>(verb: string, fields: object, ...made: object[]) => {
    const choices = made.map((choice) => ({ number: number++, ...choice }));
    const body = { epoch: work.epoch, choices, ...fields };
    return mesh.ask<T>(`POST /v1/tasks/${work.id}/${verb}`, body, node);
  };
  if (!work.steps?.length) {
    const began = { how: "began", name: layout };
    const { keys } = await call<Api.BeginReport>("begin", { steps: [layout] }, began);
    const value = { address: named("12 Long Lane, ").repeat(9), key: keys[0]?.key };
    await call("step", { name: layout, value, took_ms: 340 });
  }
  const traceback = `  File "printer.py", line 7, ${named("in feed_paper")}\nOSError: ${reason}`;
  await call(
    "fail",
    { reason, retry: false, escaped: [print], step: print, traceback },
    { how: "began", name: print },
    { how: "failed", name: print, value: { type: "OSError", message: reason }, open_ms: 1200 },
  );
}

/** A graph whose task `price` is rejected until it is requeued. Returns the id of that task. */
export async function runGraph(mesh: Mesh, named: Named): Promise<string> {
  let broken = true;
  await mesh.serve({ skill: named("close-day"), agent: named("fulfillment") }, 1, {
    task: ({ id, epoch, payload }: Work) => {
      if (payload !== "price" || !broken) {
        return mesh.ask(`POST /v1/tasks/${id}/finish`, { epoch, result: payload });
      }
      const failure = { epoch, reason: named("no rate for CHF"), retry: false };
      return mesh.ask(`POST /v1/tasks/${id}/fail`, failure);
    },
  });
  const add = (key: string, ...after: string[]) =>
    offer(mesh, named, "close-day", key, { payload: key, after });
  const rates = await add("rates");
  const price = await add("price", rates);
  const taxes = await add("taxes", rates);
  const invoice = await add("invoice", rates, price, taxes);
  await offer(mesh, named, "alert", "page-finance", { after: [invoice], when: "failed" });
  await reaches(mesh, invoice, (task) => task.state === "dead");
  broken = false;
  return price;
}

export async function runStuck(mesh: Mesh, named: Named): Promise<string> {
  await mesh.serve({ skill: named(HANGING), agent: named("fulfillment") }, 1, {
    task: ({ id, epoch }: Work) =>
      mesh.ask(`POST /v1/tasks/${id}/progress`, { epoch, note: named("reading the scale") }),
  });
  const id = await offer(mesh, named, HANGING, "parcel-19");
  await reaches(mesh, id, (task) => task.stuck);
  return id;
}
