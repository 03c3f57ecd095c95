// Offers of tasks, and the wait for their results.

import { isPassing } from "../errors.js";
import {
  DeadLettered, NoQuorum, TaskCancelled, TimedOut, TooManyConnections,
} from "../generated/errors.js";
import type { Task as TaskInfo } from "../generated/routes.js";
import {
  type Abortable, type Duration, limitOf, milliseconds, type Returns, validated,
} from "../options.js";
import { countIn, scopes } from "../scope.js";
import { after, pause } from "../timing.js";
import { pathOf, queryOf } from "../transport/peer.js";
import { randomId } from "../values.js";
import type { Session } from "./session.js";

const WAITING_MAX = 64; // calls that have a connection each; further ones ask now and then
const REASON_WITHIN = 1000; // for the node to say why a task has not ended
const HINT_AFTER = 3000;

declare const types: unique symbol;

/** A skill with the types of its payload and result, as `agent.skill()` returns it. */
export interface Skill<Payload = unknown, Result = unknown> {
  readonly name: string;
  /** It exists only for the type checker. */
  readonly [types]?: (payload: Payload) => Result;
}

/** The terms of a task or a subtask. */
export interface OfferOptions {
  /** The task is dead-lettered if it is unfinished after this time. */
  within?: Duration;
  /** The timeout of each attempt. */
  runLimit?: Duration;
  /** The task is dead-lettered after this many failures. */
  attempts?: number;
  /** The task is retried until this long after its first failure. */
  retryFor?: Duration;
  /** The delay after the first failure. */
  backoffMin?: Duration;
  /** The longest delay after a failure. */
  backoffMax?: Duration;
  /** From 0 to 9, where 9 is the highest. */
  priority?: number;
  /** A condition on a worker's labels and bid, such as `.gpu >= 16`. */
  require?: string;
  /** How the bids are ranked: by a name, or by weights such as `{ cost: 1 }`. */
  prefer?: "cheapest" | "fastest" | "confident" | "reliable" | Record<string, number>;
  /** How long bid functions have to answer. The default is one second. */
  bidWithin?: Duration;
  /** The expected run time, for bidding. */
  estimate?: Duration;
  /** Tasks with the same value run one at a time, in the order of their offers. */
  orderKey?: string;
  /** The task starts no earlier than this. */
  at?: Date;
  /** The ids of tasks that must end first. The handler finds their results in `task.inputs`. */
  after?: readonly string[];
  /** The task runs if all of `after` are "done" (the default), if one has "failed", or always. */
  when?: "done" | "failed" | "ended";
  /** The skill of another agent that must accept the result. */
  check?: string;
}

export const OFFER_OPTIONS = [
  "within", "runLimit", "attempts", "retryFor", "backoffMin", "backoffMax", "priority", "require",
  "prefer", "bidWithin", "estimate", "orderKey", "at", "after", "when", "check",
];

export interface SubmitOptions extends OfferOptions, Abortable {
  /** An idempotency key. For a day, it refers to the same task for every client. */
  id?: string;
  /** If `id` names a dead letter: "restart" it without its steps (the default), or with them. */
  ifDead?: "restart" | "resume" | "keep";
}

export interface ResultOptions<T> extends Returns<T>, Abortable {
  /** The call throws `TimedOut` after this time. The task continues. */
  timeout?: Duration;
}

export function termsOf(skill: string | { name: string }, payload: unknown, options: OfferOptions) {
  const { attempts, priority, require, prefer, when, check, orderKey, at } = options;
  return {
    skill: typeof skill === "string" ? skill : skill.name,
    payload: payload ?? null,
    attempts, priority, require, prefer, when, check,
    after: options.after && [...options.after],
    order_key: orderKey,
    at_ms: at && Math.max(1, at.getTime()),
    deadline_ms: limitOf("within", options.within),
    run_limit_ms: limitOf("runLimit", options.runLimit),
    retry_for_ms: limitOf("retryFor", options.retryFor),
    backoff_min_ms: milliseconds("backoffMin", options.backoffMin),
    backoff_max_ms: milliseconds("backoffMax", options.backoffMax),
    bid_within_ms: limitOf("bidWithin", options.bidWithin),
    estimate_ms: milliseconds("estimate", options.estimate),
  };
}

/** One offer, which may be sent several times. */
export class Offer {
  readonly #session: Session;
  readonly #fields: ReturnType<typeof termsOf> & Record<string, unknown>;
  readonly #options: SubmitOptions;

  constructor(session: Session, terms: ReturnType<typeof termsOf>, options: SubmitOptions) {
    const [{ id, ifDead }, scope, fresh] = [options, scopes.getStore(), randomId()];
    // With the same source in every delivery, the node tells a repetition from a new offer.
    const source = id && scope ? `${scope.source} #${countIn(scope.offers, id)}` : fresh;
    const { agent, trace = fresh } = session.signature();
    this.#session = session;
    this.#options = options;
    this.#fields = {
      ...terms, agent, trace, source, key: id ?? session.freshId(), if_dead: ifDead,
    };
  }

  async submit(more: object = {}, waits?: number): Promise<TaskInfo> {
    const sending = { safe: true, signal: this.#options.signal, waits };
    const body = { ...this.#fields, ...more };
    const task = await this.#session.call<TaskInfo>("POST", "/v1/tasks", body, sending);
    if (task.discarded_steps && !this.#options.ifDead) {
      this.#session.transport.log(`the offer of "${task.key}" has restarted a dead letter ` +
        'without its steps; to keep them, pass ifDead: "resume"');
    }
    return task;
  }

  /** `hints` has the skills whose offers have been watched for a missing worker. */
  async end(timeout: number | undefined, hints: Set<string>): Promise<TaskInfo> {
    const { skill, deadline_ms = Infinity } = this.#fields;
    const limit = timeout ?? deadline_ms + this.#session.transport.timeout;
    const cancelHint = hints.has(skill) ? undefined : after(HINT_AFTER, () => void this.#hint());
    hints.add(skill);
    return awaitEnd(this.#session, {
      limit,
      signal: this.#options.signal,
      look: () => this.submit(),
      wait: (fields, waits) => this.submit({ ...fields, wait: true }, waits),
    }).finally(cancelHint);
  }

  /** A misspelt skill looks like a program that hangs. */
  async #hint(): Promise<void> {
    const { transport } = this.#session;
    const path = pathOf("tasks", String(this.#fields.key));
    const task = await transport.call<TaskInfo>("GET", path).catch(() => undefined);
    if (task?.why === "no_agent") transport.log(`no agent has the skill "${task.skill}" yet`);
  }
}

export function endOf(session: Session, task: string, options: ResultOptions<unknown>) {
  const [path, { signal }] = [pathOf("tasks", task), options];
  return awaitEnd(session, {
    limit: limitOf("timeout", options.timeout) ?? Infinity,
    signal,
    look: () => session.call("GET", path, undefined, { signal }),
    wait: (fields, waits) =>
      session.call("GET", `${path}/result${queryOf(fields)}`, undefined, { signal, waits }),
  });
}

interface Ending {
  limit: number;
  signal?: AbortSignal;
  /** Returns the task at once. */
  look(): Promise<TaskInfo>;
  /** Returns the task when it has ended. */
  wait(fields: object, waits: number): Promise<TaskInfo>;
}

async function awaitEnd(session: Session, ending: Ending): Promise<TaskInfo> {
  const until = performance.now() + ending.limit;
  const attempt = scopes.getStore()?.attempt;
  // The slot of a handler that waits here can do the task that it waits for.
  const parent = attempt?.worker.transport === session.transport && !attempt.delivery.isOver;
  const within = parent ? attempt.assignment.id : undefined;
  if (parent) attempt.offers++;
  attempt?.worker.slots.changed.notify();
  try {
    let task: TaskInfo | undefined;
    for (let ms = 50; ; ms = Math.min(2 * ms, 1000)) {
      const left = Math.max(1, Math.round(until - performance.now()));
      if (session.waiting < WAITING_MAX) {
        session.waiting++;
        try {
          const timeout_ms = left < Infinity ? left : undefined;
          return await ending.wait({ within, timeout_ms }, left + REASON_WITHIN);
        } catch (error) {
          if (!(error instanceof TooManyConnections)) throw error;
        } finally {
          session.waiting--;
        }
      }
      task = await (task ? lookAgain(session, task, ending.signal) : ending.look());
      if (["done", "dead", "cancelled"].includes(task.state)) return task;
      if (performance.now() >= until) {
        const message = `task ${task.id} has not ended: it is ${task.state} ${task.why}`.trim();
        throw new TimedOut(message, { hint: "the task continues", changed: "yes" });
      }
      await pause(Math.min(ms, left), ending.signal);
    }
  } finally {
    if (parent) attempt.offers--;
  }
}

/** The mesh keeps the task while a node or a quorum is missing. */
function lookAgain(session: Session, task: TaskInfo, signal?: AbortSignal): Promise<TaskInfo> {
  const request = session.call<TaskInfo>("GET", pathOf("tasks", task.id), undefined, { signal });
  return request.catch((error: unknown) => {
    if (session.transport.isClosed || !(isPassing(error) || error instanceof NoQuorum)) throw error;
    return task;
  });
}

/** The result of a task that has ended. */
export function resultOf<T>(task: TaskInfo, { returns }: Returns<T>): Promise<T> {
  const name = `task ${task.id} (${task.skill})`;
  const details = { hint: `starling task show ${task.id}`, changed: "yes", current: task } as const;
  if (task.state === "dead") {
    throw new DeadLettered(`${name} was dead-lettered: ${task.why}`, details);
  }
  if (task.state === "cancelled") throw new TaskCancelled(`${name} was cancelled`, details);
  return validated(returns, task.result ?? null, `the result of ${name}`, "yes");
}
