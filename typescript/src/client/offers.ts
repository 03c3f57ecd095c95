// Offers of tasks, and the wait for their results.

import {
  ConnectionLost, DeadLettered, isPassing, NoQuorum, TaskCancelled, TimedOut, TooManyConnections,
} from "../errors.js";
import type { Routes, Task as TaskInfo } from "../generated/routes.js";
import { performance } from "../host.js";
import { type Abortable, type Duration, fieldsOf, type Returns, validated } from "../options.js";
import { countIn, scopes } from "../scope.js";
import { after, pause } from "../timing.js";
import { pathOf, queryOf, randomId } from "../values.js";
import type { Session } from "./session.js";

const WAITING_MAX = 64; // calls that have a connection each; further ones ask now and then
const REASON_WITHIN = 1000; // for the node to say why a task has not ended
const HINT_AFTER = 3000;

declare const types: unique symbol;
type NewTask = Routes["POST /v1/tasks"]["body"];

/** A skill with the types of its payload and result, as `agent.skill()` returns it. */
export interface Skill<Payload = unknown, Result = unknown> {
  readonly name: string;
  /** It exists only for the type checker. */
  readonly [types]?: (payload: Payload) => Result;
}

/** A skill that can be offered without a payload. Its handler or validator gets null. */
export type WithoutPayload<Result> = string | Skill<null, Result> | Skill<undefined, Result>;

/** A skill sets these for the tasks whose offer and policy do not. */
export interface RetryOptions extends Pick<NewTask, "attempts"> {
  /** The task is retried until this long after its first failure. */
  retryFor?: Duration;
  /** The delay after the first failure. */
  backoffMin?: Duration;
  /** The longest delay after a failure. */
  backoffMax?: Duration;
}

export const RETRY_OPTIONS = ["attempts", "retryFor", "backoffMin", "backoffMax"];

/** The terms of a task or a subtask. */
export interface OfferOptions
  extends RetryOptions, Pick<NewTask, "priority" | "require" | "check"> {
  /** The task is dead-lettered if it is unfinished after this time. */
  within?: Duration;
  /** The timeout of each attempt. */
  runLimit?: Duration;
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
}

const OFFER_OPTIONS = [
  ...RETRY_OPTIONS, "within", "runLimit", "priority", "require", "prefer", "bidWithin", "estimate",
  "orderKey", "after", "when", "check",
];

export interface SubmitOptions extends OfferOptions, Abortable {
  /** An idempotency key. For a day, it refers to the same task for every client. */
  id?: string;
  /** If `id` names a dead letter. By default, it starts over only if it has no steps. */
  ifDead?: "restart" | "resume" | "keep";
}

export interface ResultOptions<T> extends Returns<T>, Abortable {
  /** The call throws `TimedOut` after this time. The task continues. */
  timeout?: Duration;
}

/** Returns the task at once, or with `waiting` when it has ended. */
type Ask = (waiting?: object, waits?: number) => Promise<TaskInfo>;

/** `own` names the options that only this call has. */
export function termsOf(
  call: string, skill: string | { name: string }, payload: unknown, options: OfferOptions,
  own: string[],
) {
  const { within_ms, ...fields } = fieldsOf(call, options, OFFER_OPTIONS, [...own, "at", "signal"]);
  return {
    ...fields, skill: typeof skill === "string" ? skill : skill.name, payload: payload ?? null,
    deadline_ms: within_ms as number | undefined, at_ms: options.at && Math.max(1, +options.at),
  };
}

/** Returns a function that sends the offer, which may happen several times. */
export function offerOf(session: Session, terms: { skill: string }, options: SubmitOptions): Ask {
  const [{ id, ifDead, signal }, scope, fresh] = [options, scopes.getStore(), randomId()];
  // With the same source in every delivery, the node tells a repetition from a new offer.
  const source = id && scope ? `${scope.source} #${countIn(scope.offers, id)}` : fresh;
  const [{ agent, trace = fresh }, key] = [session.signature(), id ?? session.freshId()];
  return async (waiting, waits) => {
    const wait = waiting && true;
    const body = { ...terms, agent, trace, source, key, if_dead: ifDead, ...waiting, wait };
    const isFirst = wait && !session.offered.has(terms.skill) && session.offered.add(terms.skill);
    const cancelHint = isFirst ? after(HINT_AFTER, () => void hint(session, key)) : undefined;
    return await session.call<TaskInfo>("POST", "/v1/tasks", body, {
      safe: true, signal, waits,
    }).finally(cancelHint);
  };
}

/** A misspelt skill looks like a program that hangs. */
async function hint({ transport }: Session, key: string): Promise<void> {
  const task = await transport.call<TaskInfo>("GET", pathOf("tasks", key)).catch(() => undefined);
  if (task?.why === "no_agent") transport.log(`no agent has the skill "${task.skill}" yet`);
}

/** Waits for the task `id`, or for that of the offer. */
export async function awaitEnd(
  session: Session, { id, offer }: { id?: string; offer?: Ask }, limit: number,
  signal?: AbortSignal,
): Promise<TaskInfo> {
  const read: Ask = async (waiting, waits) => {
    const target = pathOf("tasks", id as string) + (waiting ? `/result${queryOf(waiting)}` : "");
    return session.call("GET", target, undefined, { signal, waits });
  };
  const until = performance.now() + limit;
  return session.lendingSlot(async (within) => {
    for (let [ms, mayExist, state] = [50, !offer, "unknown"]; ; ms = Math.min(2 * ms, 1000)) {
      const left = Math.max(1, Math.round(until - performance.now()));
      try {
        if (session.waiting < WAITING_MAX) {
          session.waiting++;
          const fields = { within, timeout_ms: left < Infinity ? left : undefined };
          const request = (offer ?? read)(fields, left + REASON_WITHIN);
          return await request.finally(() => session.waiting--);
        }
        const task = await (offer && !id ? offer() : read());
        if (hasEnded(task)) return task;
        [id, mayExist, state] = [task.id, true, `${task.state} ${task.why}`.trim()];
      } catch (error) {
        // The mesh keeps the task while a node or a quorum is missing.
        mayExist ||= error instanceof ConnectionLost;
        const passes =
          error instanceof TooManyConnections || (mayExist && isPassing(error, NoQuorum));
        if (!passes || session.transport.isClosed || performance.now() >= until) throw error;
      }
      if (performance.now() >= until) {
        const message = `task ${id} has not ended: it is ${state}`;
        throw new TimedOut(message, { hint: "the task continues", changed: "yes" });
      }
      await pause(Math.min(ms, left), signal);
    }
  });
}

export function hasEnded(task: TaskInfo): boolean {
  return ["done", "dead", "cancelled"].includes(task.state);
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
