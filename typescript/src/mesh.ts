// The connection of a program to its mesh.

import { type Accepted, type AcceptOptions, acceptTasks } from "./client/builds.js";
import { decide, type DecideOptions, motionOf } from "./client/decisions.js";
import {
  type Event, type EventsOptions, type PublishOptions, readEvents,
} from "./client/events.js";
import {
  awaitEnd, offerOf, resultOf, type ResultOptions, type Skill, type SubmitOptions, termsOf,
  type WithoutPayload,
} from "./client/offers.js";
import type { Chunk } from "./client/output.js";
import {
  type AnyRequest, type CallOptions, callRoute, type Parameter, partsOf, type PlainRoute,
  type RouteRequest,
} from "./client/routes.js";
import {
  CONNECT_OPTIONS, type ConnectOptions, Session, WRITE_OPTIONS, type WriteOptions,
} from "./client/session.js";
import { Waits } from "./client/waits.js";
import { Invalid } from "./errors.js";
import type * as api from "./generated/routes.js";
import { type Abortable, checkOptions, type Duration, fieldsOf, limitOf } from "./options.js";
import { pathOf, queryOf } from "./values.js";

/**
 * Connects to a mesh. `name` is the agent under which the writes are recorded.
 *
 * An idle connection does not keep the process alive.
 *
 */
export async function connect(name = "", options: ConnectOptions = {}): Promise<Mesh> {
  checkOptions("connect", options, CONNECT_OPTIONS);
  const session = new Session(name, options);
  const mesh = new Mesh(session);
  try {
    await session.meet();
  } catch (error) {
    await mesh.close();
    throw error;
  }
  return mesh;
}

/**
 * A connection to a mesh, from `connect()` or `agent.mesh`.
 *
 * Calls wait for a node that restarts, and a remote client moves to another node. Inside a step,
 * a call without an `id` gets one from the step, so it takes effect once in all tries. The
 * [exceptions](guarantees.md#writes-in-a-step) fail in a retry.
 */
export class Mesh extends Waits {
  /**
   * Submits a task and returns its result. In a handler, `task.offer()` makes a subtask instead.
   *
   * @throws DeadLettered if the task fails permanently, and TaskCancelled if it is cancelled.
   */
  offer<Result = unknown>(
    skill: WithoutPayload<Result>, payload?: undefined,
    options?: SubmitOptions & ResultOptions<Result>,
  ): Promise<Result>;
  offer<Result = unknown, Payload = unknown>(
    skill: string | Skill<Payload, Result>, payload: NoInfer<Payload>,
    options?: SubmitOptions & ResultOptions<Result>,
  ): Promise<Result>;
  async offer<Result>(
    skill: string | Skill<never>, payload?: unknown,
    options: SubmitOptions & ResultOptions<Result> = {},
  ): Promise<Result> {
    const own = ["id", "ifDead", "timeout", "returns"];
    const { session } = this;
    const terms = termsOf("mesh.offer", skill, payload, options, own);
    const limit = limitOf("timeout", options.timeout) ??
      (terms.deadline_ms ?? Infinity) + session.transport.timeout;
    const offer = offerOf(session, terms, options);
    return resultOf(await awaitEnd(session, { offer }, limit, options.signal), options);
  }

  /** Submits a task, and returns as soon as it is stored. */
  submit(
    skill: WithoutPayload<unknown>, payload?: undefined, options?: SubmitOptions,
  ): Promise<api.Task>;
  submit<Payload = unknown>(
    skill: string | Skill<Payload>, payload: NoInfer<Payload>, options?: SubmitOptions,
  ): Promise<api.Task>;
  async submit(
    skill: string | Skill<never>, payload?: unknown, options: SubmitOptions = {},
  ): Promise<api.Task> {
    const terms = termsOf("mesh.submit", skill, payload, options, ["id", "ifDead"]);
    return offerOf(this.session, terms, options)();
  }

  /** Waits for a task, and returns its result. `task` is its id, or the `id` of its offer. */
  async result<T = unknown>(task: string, options: ResultOptions<T> = {}): Promise<T> {
    checkOptions("mesh.result", options, ["timeout", "returns", "signal"]);
    const limit = limitOf("timeout", options.timeout) ?? Infinity;
    return resultOf(await awaitEnd(this.session, { id: task }, limit, options.signal), options);
  }

  /** Wakes a suspended task, or all those of a skill, and returns their ids. */
  async wake(what: string | { skill: string }, options: Abortable = {}): Promise<string[]> {
    checkOptions("mesh.wake", options, ["signal"]);
    const [kind, name] = typeof what === "string" ? ["tasks", what] : ["skills", what.skill];
    if (!name) throw new Invalid("mesh.wake() needs the id of a task, or a skill");
    const sending = { safe: true, takes: 30_000, signal: options.signal };
    const [path, woken] = [pathOf(kind, name, "wake"), [] as string[]];
    let page: api.WokenTasks | undefined;
    do {
      const fields: { after?: string } = { after: page?.last ?? undefined };
      page = await this.session.request<api.WokenTasks>("POST", path, fields, sending);
      woken.push(...page.items);
    } while (page.more);
    return woken;
  }

  /**
   * Lets another build continue a task, or the tasks of a skill, as `starling task accept` does.
   * By default, that is the newest attached build with the same agent name.
   *
   * @example
   * await mesh.acceptTasks({ skill: "refund", rename: { pay: "charge" } });
   */
  async acceptTasks(options: AcceptOptions): Promise<Accepted> {
    return acceptTasks(this.session, options);
  }

  /**
   * Yields what a task emits, until it is done. `after` is the `cursor` of the last known chunk.
   *
   * If a step runs again and emits something else, a `void` chunk follows. Keep only the first
   * `chunk.index` chunks then. With `subtasks`, it also yields their chunks at any depth, and the
   * questions for which the tasks wait. `chunk.index` then counts the chunks of `chunk.task`.
   *
   * @throws DeadLettered or TaskCancelled, after the chunks of such a task; TreeTooLarge.
   */
  async *output<T = unknown>(
    task: string, options: Abortable & { after?: string; subtasks?: boolean } = {},
  ): AsyncGenerator<Chunk<T>> {
    checkOptions("mesh.output", options, ["after", "subtasks", "signal"]);
    const { subtasks } = options;
    let { after } = options;
    const target = (): string => pathOf("watch", "output", task) + queryOf({ after, subtasks });
    for await (const item of this.session.transport.events<api.OutputStream>(target, options)) {
      if (item.event === "end") return;
      if (item.event !== "chunk") continue;
      after = item.data.cursor;
      yield item.data as Chunk<T>;
    }
  }

  /** Publishes an event, and returns when two nodes have it. */
  async publish(
    type: string, data?: unknown, options: PublishOptions = {},
  ): Promise<api.Published> {
    const sent = [...WRITE_OPTIONS, "subject", "attributes", "seenBy", "within"];
    const fields = { ...fieldsOf("mesh.publish", options, sent), type, data };
    return this.session.write("POST", "/v1/events", fields, options);
  }

  /** Yields the events of a type, or of a pattern such as "order.*". */
  events<T = unknown>(type: string, options: EventsOptions<T> = {}): AsyncGenerator<Event<T>> {
    checkOptions("mesh.events", options, ["subject", "from", "returns", "signal"]);
    return readEvents(this.session, type, options);
  }

  /** Sends a message to an agent's mailbox, where it waits for `keep`, by default 30 days. */
  async send(
    to: string, data: unknown, options: WriteOptions & { replyTo?: string; keep?: Duration } = {},
  ): Promise<api.Sent> {
    const fields = fieldsOf("mesh.send", options, [...WRITE_OPTIONS, "replyTo", "keep"]);
    fields.id ??= this.session.freshId();
    return this.session.write("POST", "/v1/mail", { ...fields, to, data }, options);
  }

  /** Asks agents to vote. The winning option is in `decided`, which is null if there is none. */
  async decide(
    question: string, options: readonly string[], more: DecideOptions,
  ): Promise<api.Decision> {
    const own = ["id", "sealed", "roles", "margin", "minConfidence"];
    const motion = motionOf("mesh.decide", question, options, more, ...own);
    return decide(this.session, motion, more.signal);
  }

  /** A shorter name for `answerQuestion()`. */
  async answer(
    id: string, answer: unknown, options: { reason?: string } = {},
  ): Promise<api.HumanQuestion> {
    return this.answerQuestion(id, answer, options);
  }

  /**
   * Calls any route of the HTTP API. Only a GET is sent again after a lost response.
   *
   * @example
   * await mesh.call("POST /v1/tokens", { body: { agent: "desk", allow: ["read"] } });
   */
  async call<Route extends PlainRoute>(
    route: Route, ...[request]: Parameter<RouteRequest<Route> & CallOptions>
  ): Promise<api.Routes[Route]["response"]> {
    return callRoute(this.session, route, (request ?? {}) as AnyRequest);
  }

  /** Yields the events of a route that streams. It ends with the connection, and is not resumed. */
  async *stream<Route extends api.StreamRoute>(
    route: Route, ...[request]: Parameter<RouteRequest<Route>>
  ): AsyncGenerator<Exclude<api.Routes[Route]["response"], { event: "error" }>> {
    type Item = Exclude<api.Routes[Route]["response"], { event: "error" }>;
    const given = (request ?? {}) as AnyRequest;
    checkOptions("mesh.stream", given, ["path", "query", "body", "signal"]);
    const [method, target] = partsOf(route, given);
    const streaming = { ...given, method, headers: this.session.headers() };
    for await (const item of this.session.transport.stream<{ event: string }>(target, streaming)) {
      if (item.event !== "opened") yield item as Item;
    }
  }

  /** Ends the connection. The calls that are open throw. */
  close(): Promise<void> {
    this.session.transport.close();
    return Promise.resolve();
  }
}
