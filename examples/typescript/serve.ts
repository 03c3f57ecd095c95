// Runs a handler for the tasks of one skill.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, events, ok, type Schemas, StarlingError } from "./starling.js";

type Task = Schemas["Assignment"];

/** `signal` is aborted when no result of the attempt can be accepted. */
export type Handler = (task: Task, signal: AbortSignal) => unknown;

const NO_REASON = "the handler failed, and its error could not be reported";

/** A short, well-formed description of anything that a handler can throw. */
function reasonOf(error: unknown): string {
  try {
    return Buffer.from(String(error).slice(0, 1000)).toString(); // replaces half of an emoji
  } catch {
    return NO_REASON;
  }
}

/** Serves until SIGINT or SIGTERM, then finishes the running tasks. Survives node restarts. */
export async function serve(skill: string, slots: number, handler: Handler): Promise<void> {
  const client = connect();
  const session = randomBytes(16).toString("hex");
  const running = new Map<string, { stop: AbortController; done: Promise<unknown> }>();
  const closing = new AbortController();
  let accepted = false;

  async function run(task: Task, signal: AbortSignal) {
    const params = { path: { task: task.id } };
    try {
      const body = { epoch: task.epoch, result: await handler(task, signal) };
      await ok(client.POST("/v1/tasks/{task}/finish", { params, body }));
    } catch (error) {
      await fail(task, reasonOf(error), signal);
    }
  }

  // An attempt occupies its slot until the node has a report, so one report must get through.
  async function fail(task: Task, reason: string, signal: AbortSignal) {
    const params = { path: { task: task.id } };
    for (;;) {
      try {
        const body = { epoch: task.epoch, reason };
        return await ok(client.POST("/v1/tasks/{task}/fail", { params, body }));
      } catch (error) {
        const refused = error instanceof StarlingError;
        if (refused ? reason === NO_REASON : signal.aborted) throw error;
        console.error(`${skill}: ${error}; reporting the failure again`);
        if (refused) reason = NO_REASON;
        await sleep(500);
      }
    }
  }

  async function listen() {
    const params = { query: { skill: [skill], slots, session, agent: `${skill}-worker` } };
    const stream = await ok(client.GET("/v1/serve", { params, parseAs: "stream" }));
    accepted = true;
    const body = stream?.pipeThrough(new TransformStream(), { signal: closing.signal }) ?? null;
    for await (const { event, data } of events<Schemas["WorkerStream"]>(body)) {
      if (event === "task") {
        const key = `${data.id} ${data.epoch}`;
        const stop = new AbortController();
        const done = run(data, stop.signal).catch(console.error);
        running.set(key, { stop, done: done.finally(() => running.delete(key)) });
      } else if (event === "stop") {
        running.get(`${data.id} ${data.epoch}`)?.stop.abort(data.why);
      } else if (event === "error") {
        throw new StarlingError(data);
      }
    }
  }

  async function drain() {
    await client.POST("/v1/session/drain", { body: { session } }).catch(console.error);
    while (running.size > 0) await Promise.all([...running.values()].map(({ done }) => done));
    closing.abort();
  }

  process.once("SIGINT", drain).once("SIGTERM", drain);
  while (!closing.signal.aborted) {
    try {
      await listen();
    } catch (error) {
      if (closing.signal.aborted) return;
      if (error instanceof StarlingError && !accepted) throw error;
      console.error(`${skill}: ${error}; reconnecting`);
    }
    // The node reassigns the tasks of a worker whose stream has ended.
    for (const { stop } of running.values()) stop.abort("lost");
    await sleep(500);
  }
}
