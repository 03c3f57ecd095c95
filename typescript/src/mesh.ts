// The connection of a program to its mesh.

import {
  answerOf, askHuman, decide, type HumanAnswer, motionOf, QUESTION_OPTIONS, questionOf,
  type QuestionOptions, VOTE_OPTIONS, type VoteOptions,
} from "./client/decisions.js";
import { type Event, type EventsOptions, readEvents } from "./client/events.js";
import {
  type Change, type Entry, readEntry, type ReadOptions, type SetOptions, transact,
  type Transaction, typedEntry, update, type UpdateOptions, watch,
} from "./client/keys.js";
import {
  endOf, Offer, OFFER_OPTIONS, resultOf, type ResultOptions, type Skill, type SubmitOptions,
  termsOf,
} from "./client/offers.js";
import {
  type AnyRequest, type CallOptions, callRoute, type Parameter, partsOf, type PlainRoute,
  type RouteRequest,
} from "./client/routes.js";
import {
  CONNECT_OPTIONS, type ConnectOptions, Session, WRITE_OPTIONS, type WriteOptions,
} from "./client/session.js";
import type * as api from "./generated/routes.js";
import {
  type Abortable, checkFunction, checkOptions, type Duration, limitOf, type Returns,
} from "./options.js";
import { pathOf, queryOf } from "./transport/peer.js";

/** A chunk of a task's output. One that is `void` takes back the chunks from its `index` on. */
export type Chunk<T = unknown> = Omit<api.OutputChunk, "data"> & { data: T };

const SET_OPTIONS = [...WRITE_OPTIONS, "ttl", "ifVersion"];
const SUBMIT_OPTIONS = [...OFFER_OPTIONS, "id", "ifDead", "signal"];

/**
 * Connects to a mesh. `name` is the agent under which the writes are recorded.
 *
 * An idle connection does not keep the process alive.
 */
export async function connect(name = "", options: ConnectOptions = {}): Promise<Mesh> {
  checkOptions("connect", options, CONNECT_OPTIONS);
  const mesh = new Mesh(new Session(name, options));
  try {
    await mesh.call("GET /v1/status");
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
 * a call without an `id` gets one from the step, so it takes effect once in all tries.
 */
export class Mesh {
  readonly #session: Session;
  readonly #hints = new Set<string>();

  /** @internal */
  constructor(session: Session) {
    this.#session = session;
  }

  /** Reads a key from the node's replica. It is undefined if the key has no value. */
  async get<T = unknown>(key: string, options: ReadOptions<T> = {}): Promise<T | undefined> {
    return (await this.entry(key, options))?.value;
  }

  /** Reads a key with its version and author. */
  async entry<T = unknown>(
    key: string, options: ReadOptions<T> = {},
  ): Promise<Entry<T> | undefined> {
    checkOptions("mesh.get", options, ["returns", "latest", "signal"]);
    return readEntry(this.#session, key, options);
  }

  /** Yields the keys with a prefix, in their order. */
  async *list<T = unknown>(
    prefix = "", options: Returns<T> & Abortable = {},
  ): AsyncGenerator<Entry<T>> {
    checkOptions("mesh.list", options, ["returns", "signal"]);
    const entries = this.#session.items<api.Entry>("/v1/state", { prefix }, options.signal);
    for await (const entry of entries) yield await typedEntry(entry, options);
  }

  /** Yields the values under a prefix, and then each change. */
  watch<T = unknown>(
    prefix: string, options: Returns<T> & Abortable = {},
  ): AsyncGenerator<Change<T>> {
    checkOptions("mesh.watch", options, ["returns", "signal"]);
    return watch(this.#session, prefix, options);
  }

  /** Sets a key, and returns when the write is durable on the node. */
  async set(key: string, value: unknown, options: SetOptions = {}): Promise<api.Written> {
    checkOptions("mesh.set", options, SET_OPTIONS);
    return this.#writeKey("PUT", key, { value: value ?? null }, options);
  }

  /**
   * Sets some fields of a value, where null removes one. With `if`, such as ".left > 0", the value
   * must meet that condition.
   */
  async patch(
    key: string, fields: object, options: SetOptions & { if?: string } = {},
  ): Promise<api.Written> {
    checkOptions("mesh.patch", options, [...SET_OPTIONS, "if"]);
    return this.#writeKey("PATCH", key, { value: fields, if: options.if }, options);
  }

  /** Deletes a key. It throws `KeyMissing` if the key has no value. */
  async delete(key: string, options: Omit<SetOptions, "ttl"> = {}): Promise<api.Written> {
    checkOptions("mesh.delete", options, [...WRITE_OPTIONS, "ifVersion"]);
    return this.#writeKey("DELETE", key, {}, options);
  }

  /** Adds to a counter, whose sum includes the concurrent additions of all nodes. */
  async add(
    key: string, amount: number | bigint = 1, options: WriteOptions = {},
  ): Promise<api.Written> {
    checkOptions("mesh.add", options, WRITE_OPTIONS);
    const steps = [{ key, action: "add", amount }];
    return this.#session.write("POST", "/v1/state", { steps }, options);
  }

  /**
   * Applies a function to the value of a key, and returns the new value.
   *
   * The function runs again if another client writes first, so it must have no other effect. In a
   * step the call needs an `id`. A repetition of an id does not call the function, and returns the
   * value of the first call, or the current one if the history has lost that.
   */
  async update<T>(
    key: string, change: (value: T | undefined) => T | PromiseLike<T>,
    options: UpdateOptions<T> = {},
  ): Promise<T> {
    checkOptions("mesh.update", options, [...WRITE_OPTIONS, "ttl", "returns"]);
    checkFunction("mesh.update()", change);
    return update(this.#session, key, change, options);
  }

  /**
   * Changes up to 32 strict keys and publishes events, all or nothing.
   *
   * The function runs again after a conflict, so it must have no other effect. If it throws for the
   * latest values, so does the call, and nothing changes. In a step the call needs an `id`, whose
   * repetition does not call the function.
   */
  async transact(
    keys: readonly string[], change: (transaction: Transaction) => unknown,
    options: WriteOptions = {},
  ): Promise<api.Written> {
    checkOptions("mesh.transact", options, WRITE_OPTIONS);
    checkFunction("mesh.transact()", change);
    return transact(this.#session, keys, change, options);
  }

  /**
   * Submits a task and returns its result. In a handler, `task.offer()` makes a subtask instead.
   *
   * @throws DeadLettered if the task fails permanently, and TaskCancelled if it is cancelled.
   */
  async offer<Result = unknown, Payload = unknown>(
    skill: string | Skill<Payload, Result>, payload?: NoInfer<Payload>,
    options: SubmitOptions & ResultOptions<Result> = {},
  ): Promise<Result> {
    checkOptions("mesh.offer", options, [...SUBMIT_OPTIONS, "timeout", "returns"]);
    const offer = new Offer(this.#session, termsOf(skill, payload, options), options);
    return resultOf(await offer.end(limitOf("timeout", options.timeout), this.#hints), options);
  }

  /** Submits a task, and returns as soon as it is stored. */
  async submit<Payload = unknown>(
    skill: string | Skill<Payload>, payload?: NoInfer<Payload>, options: SubmitOptions = {},
  ): Promise<api.Task> {
    checkOptions("mesh.submit", options, SUBMIT_OPTIONS);
    return new Offer(this.#session, termsOf(skill, payload, options), options).submit();
  }

  /** Waits for a task, and returns its result. `task` is its id, or the `id` of its offer. */
  async result<T = unknown>(task: string, options: ResultOptions<T> = {}): Promise<T> {
    checkOptions("mesh.result", options, ["timeout", "returns", "signal"]);
    return resultOf(await endOf(this.#session, task, options), options);
  }

  /** Returns a task with its state, attempts, steps and bids. */
  async task(task: string): Promise<api.Task> {
    return this.#session.call("GET", pathOf("tasks", task));
  }

  /** Cancels a task and its subtasks. */
  async cancel(task: string, reason?: string): Promise<api.Task> {
    const query = queryOf({ reason, agent: this.#session.signature().agent });
    return this.#session.call("DELETE", pathOf("tasks", task) + query, undefined, { safe: true });
  }

  /**
   * Yields what a task emits, until it is done. `after` is the `cursor` of the last known chunk.
   *
   * If a step runs again and emits something else, a `void` chunk follows. Keep only the first
   * `chunk.index` chunks then.
   *
   * @throws DeadLettered or TaskCancelled, after the chunks of such a task.
   */
  async *output<T = unknown>(
    task: string, options: Abortable & { after?: string } = {},
  ): AsyncGenerator<Chunk<T>> {
    checkOptions("mesh.output", options, ["after", "signal"]);
    let { after } = options;
    const target = (): string => pathOf("watch", "output", task) + queryOf({ after });
    for await (const item of this.#session.transport.events<api.OutputStream>(target, options)) {
      if (item.event === "end") return;
      if (item.event !== "chunk") continue;
      after = item.data.cursor;
      yield item.data as Chunk<T>;
    }
  }

  /** Publishes an event, and returns when two nodes have it. */
  async publish(
    type: string, data?: unknown, options: WriteOptions & { subject?: string } = {},
  ): Promise<api.Published> {
    checkOptions("mesh.publish", options, [...WRITE_OPTIONS, "subject"]);
    const fields = { type, data, subject: options.subject };
    return this.#session.write("POST", "/v1/events", fields, options);
  }

  /** Yields the events of a type, or of a pattern such as "order.*". */
  events<T = unknown>(type: string, options: EventsOptions<T> = {}): AsyncGenerator<Event<T>> {
    checkOptions("mesh.events", options, ["subject", "from", "returns", "signal"]);
    return readEvents(this.#session, type, options);
  }

  /** Sends a message to an agent's mailbox, where it waits for `keep`, by default 30 days. */
  async send(
    to: string, data: unknown, options: WriteOptions & { replyTo?: string; keep?: Duration } = {},
  ): Promise<api.Sent> {
    checkOptions("mesh.send", options, [...WRITE_OPTIONS, "replyTo", "keep"]);
    const { id = this.#session.freshId(), replyTo, keep } = options;
    const fields = { to, data, reply_to: replyTo, keep_ms: limitOf("keep", keep) };
    return this.#session.write("POST", "/v1/mail", fields, { ...options, id });
  }

  /** Asks agents to vote. The winning option is in `decided`, which is null if there is none. */
  async decide(
    question: string, options: readonly string[], more: VoteOptions & { id?: string },
  ): Promise<api.Decision> {
    checkOptions("mesh.decide", more, [...VOTE_OPTIONS, "id"]);
    return decide(this.#session, motionOf(question, options, more), more);
  }

  /**
   * Puts a question into the human inbox, and waits until it has ended. Without options, any value
   * is an answer. Aborting the call withdraws a question that has no `id`.
   */
  async askHuman<T = unknown>(
    question: string, options: readonly (T & string)[] = [],
    more: QuestionOptions<T> & { id?: string } = {},
  ): Promise<HumanAnswer<T>> {
    checkOptions("mesh.askHuman", more, [...QUESTION_OPTIONS, "id"]);
    return answerOf(await askHuman(this.#session, questionOf(question, options, more), more), more);
  }

  /** Yields the open questions of the human inbox, oldest first. */
  questions(): AsyncGenerator<api.HumanQuestion> {
    return this.#session.items("/v1/questions", {});
  }

  /** Answers a question in this agent's name. Only the first answer is accepted. */
  async answer(
    id: string, answer: unknown, options: { reason?: string } = {},
  ): Promise<api.HumanQuestion> {
    checkOptions("mesh.answer", options, ["reason"]);
    const fields = { answer, agent: this.#session.agent, reason: options.reason };
    return this.#session.call("POST", pathOf("questions", id, "answer"), fields, { safe: true });
  }

  /**
   * Calls any route of the HTTP API. Only a GET is sent again after a lost response.
   *
   * @example
   * await mesh.call("POST /v1/limits/{limit}", { path: { limit: "llm" }, body: { amount: 500 } });
   */
  async call<Route extends PlainRoute>(
    route: Route, ...[request]: Parameter<RouteRequest<Route> & CallOptions>
  ): Promise<api.Routes[Route]["response"]> {
    return callRoute(this.#session, route, (request ?? {}) as AnyRequest);
  }

  /** Yields the events of a route that streams. It ends with the connection, and is not resumed. */
  async *stream<Route extends api.StreamRoute>(
    route: Route, ...[request]: Parameter<RouteRequest<Route>>
  ): AsyncGenerator<Exclude<api.Routes[Route]["response"], { event: "error" }>> {
    type Item = Exclude<api.Routes[Route]["response"], { event: "error" }>;
    const given = (request ?? {}) as AnyRequest;
    checkOptions("mesh.stream", given, ["path", "query", "body", "signal"]);
    const [method, target] = partsOf(route, given);
    const streaming = { ...given, method, headers: this.#session.headers() };
    for await (const item of this.#session.transport.stream<{ event: string }>(target, streaming)) {
      if (item.event !== "opened") yield item as Item;
    }
  }

  /** Ends the connection. The calls that are open throw. */
  close(): Promise<void> {
    this.#session.transport.close();
    return Promise.resolve();
  }

  #writeKey(
    method: string, key: string, fields: object, options: SetOptions,
  ): Promise<api.Written> {
    const more = { ttl_ms: limitOf("ttl", options.ttl), if_version: options.ifVersion };
    return this.#session.write(method, pathOf("state", key), { ...fields, ...more }, options);
  }
}
