// A task that needs no node.

import type { Skill } from "../client/offers.js";
import { type Declaration, declarationOf } from "../declarations.js";
import { Invalid, Reject } from "../errors.js";
import type { Assignment } from "../generated/routes.js";
import { checkOptions, type Fields } from "../options.js";
import type { Stored } from "../stored.js";
import type { Task } from "../task.js";
import { asStored, randomId } from "../values.js";
import { FakeLog, FakeNode } from "./fake_node.js";
import type { Surroundings } from "./fake_waits.js";
import type { Award } from "./stand_in.js";

const GRACE = 30_000;

/** What `agent.skill()` has returned, or a plain handler. */
export type Runnable<Payload, Result> =
  Skill<Payload, Result> | ((input: Payload, task: Task) => Result | PromiseLike<Result>);

export interface FakeTaskOptions
  extends Surroundings, Partial<Pick<Assignment, "key" | "attempt" | "inputs" | "feedback">> {
  /** The results of steps that an earlier run has recorded, by name. */
  steps?: Record<string, unknown>;
  /** The value that an earlier run has saved. */
  saved?: unknown;
  /** The handlers of subtasks, by skill. One that throws `Reject` makes a dead letter. */
  skills?: Record<string, Runnable<never, unknown>>;
}

/**
 * A task for running the handler of a skill without a node.
 *
 * Its waits end at once, and in a race, events, answers and subtasks win against sleeps and
 * timeouts. It keeps its steps and caught failures, so a second `run` replays them.
 *
 * @example
 * const task = new FakeTask({ order: "o-1" }, { answers: { review: "no" } });
 * assert.equal(await task.run(refund), "refused");
 */
export class FakeTask<Payload = unknown> {
  readonly id = randomId();
  readonly #log: FakeLog;
  #attempt: number;

  constructor(private readonly payload: Payload, private readonly options: FakeTaskOptions = {}) {
    const own = ["key", "attempt", "inputs", "feedback", "steps", "saved", "skills"];
    checkOptions("new FakeTask", options, [...own, "events", "answers", "limits"]);
    this.#log = new FakeLog(options, (offer) => this.#runSubtask(offer));
    this.#log.saved = options.saved;
    this.#attempt = options.attempt ?? 1;
    for (const [name, value] of Object.entries(options.steps ?? {})) {
      this.#log.record(name, "step", { value: asStored(value), details: null });
    }
  }

  /**
   * Runs the handler once, as a worker would, and returns its result or throws its error.
   *
   * @throws Reject where a worker would dead-letter or stop the task without an error of the
   *   handler, as for a payload that does not fit, or a recorded call that a replay leaves out.
   */
  async run<Result>(skill: Runnable<Payload, Result>): Promise<Stored<Result>> {
    const declared = declare(skill);
    let thrown: { error: unknown } | undefined;
    const handler = async (input: unknown, task: Task): Promise<unknown> => {
      try {
        return await declared.handler(input, task);
      } catch (error) {
        thrown = { error };
        throw error;
      }
    };
    const node = new FakeNode(this.#award(declared.name), this.#log);
    const { action, fields = {} } = (await node.run({ ...declared, handler }, GRACE)) ?? {};
    if (action === "finish") return (fields.result ?? null) as Stored<Result>;
    if (action === "fail" && fields.retry_after_ms === undefined) this.#attempt++;
    const isMisled = (fields.escaped as string[] | undefined)?.includes("starling/none");
    throw thrown && !isMisled ? thrown.error : new Reject(String(fields.reason));
  }

  /** The values of the recorded steps and waits, by name. */
  get steps(): Record<string, unknown> {
    return Object.fromEntries([...this.#log.steps].map(([name, { value }]) => [name, value]));
  }

  /** What the handler has emitted, without the chunks that are void. */
  get output(): unknown[] {
    return this.#log.chunks.map((chunk) => chunk.data);
  }

  /** What the charges and reservations count, by limit. An unsettled one counts in full. */
  get spent(): Record<string, number> {
    return this.#log.waits.spent;
  }

  /** The model and the tokens of each `reportUsage`. */
  get usage(): { model: string; inputTokens: number; outputTokens: number }[] {
    return this.#log.usage.map((each) => ({
      model: String(each.model), inputTokens: Number(each.input_tokens ?? 0),
      outputTokens: Number(each.output_tokens ?? 0),
    }));
  }

  /** The milliseconds of each sleep that has ended, by name. */
  get sleeps(): Record<string, number> {
    return this.#log.waits.sleeps;
  }

  /** The latest value of `save`. */
  get saved(): unknown {
    return this.#log.saved;
  }

  /** What the handler has passed to `progress`. */
  get notes(): string[] {
    return this.#log.notes;
  }

  /** What the worker would have logged. */
  get warnings(): string[] {
    return this.#log.warnings;
  }

  #award(skill: string): Award {
    const { id, options: { key = id, inputs, feedback } } = this;
    const { steps, saved, history } = this.#log;
    return asStored({
      id, key, skill, inputs, feedback, saved, payload: this.payload ?? null, agent: "test",
      attempt: this.#attempt, epoch: "0", steps: [...steps.values()], replay: history.replay(id),
    }) as Award;
  }

  async #runSubtask({ skill, payload }: Fields) {
    const [name, { skills = {} }] = [String(skill), this.options];
    if (!Object.hasOwn(skills, name)) {
      const hint = `pass skills: { "${name}": handler }`;
      throw new Invalid(`the fake task has no handler for the subtask's skill "${name}"`, { hint });
    }
    const subtask = new FakeTask(payload as never, { skills });
    const details = { id: subtask.id, state: "done", worker: "test" };
    try {
      return { value: await subtask.run(skills[name] as Runnable<never, unknown>), details };
    } catch (error) {
      if (!(error instanceof Reject)) throw error;
      return { value: null, details: { ...details, state: "dead", why: error.message } };
    }
  }
}

function declare(skill: object): Declaration {
  const declared = declarationOf(Object(skill) as object);
  if (declared) return declared;
  if (typeof skill !== "function") {
    throw new TypeError("a fake task runs a handler, or what agent.skill() has returned");
  }
  const handler = skill as Declaration["handler"];
  return { agent: "test", name: "test", options: {}, handler, texts: [], code: {} };
}
