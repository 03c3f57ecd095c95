// The calls that wait for agents or people, and those that follow changes.

import { ConnectionLost, NodeUnreachable, reasonOf, TimedOut } from "../errors.js";
import type * as api from "../generated/routes.js";
import {
  type Abortable, checkOptions, type Duration, type Fields, fieldsOf, type Returns, validated,
  type Valued,
} from "../options.js";
import { LAST_PAUSE, pause } from "../timing.js";
import { encode, pathOf, queryOf } from "../values.js";
import type { QuestionOptions } from "./decisions.js";
import { hasEnded, type OfferOptions, type Skill } from "./offers.js";
import { Sections } from "./sections.js";

const ASK_OPTIONS = ["within", "fallback", "require", "prefer", "id"];

type Body<Route extends keyof api.Routes> = api.Routes[Route]["body"];

export interface AskOptions<T>
  extends Returns<T>, Abortable, Pick<OfferOptions, "require" | "prefer"> {
  /** The time budget. The default is a minute. */
  within?: Duration;
  /** Without a live answer, a cached one of at most this age is returned. */
  maxAge?: Duration;
  /** The value if there is no answer, even if the node is unreachable. */
  fallback?: NoInfer<T>;
  /** An idempotency key: no agent answers the same ask twice. */
  id?: string;
}

export interface AskAllOptions<T>
  extends Omit<AskOptions<T>, "maxAge" | "fallback">,
  Pick<Body<"POST /v1/ask-all">, "n" | "merge" | "field" | "fallback"> {
  /** The names of the agents to ask. */
  agents?: readonly string[];
  /** For the merge "weighted", the weight of each agent. */
  weights?: Record<string, number>;
}

export interface AskHumanOptions<T>
  extends QuestionOptions<T>, Pick<Body<"POST /v1/questions">, "id" | "keys" | "votes"> {
  /** With false, the call returns the open question at once. */
  wait?: boolean;
}

/** A question of the human inbox. Its `answer` is null while it has none. */
export type Question<T = unknown> = Omit<api.HumanQuestion, "answer"> & { answer: T | null };

/** The part of `Mesh` that waits or follows changes. */
export class Waits extends Sections {
  /**
   * Asks one agent that has the skill, within a time budget. Unlike a task, an ask is not retried.
   * `source` says whether the value is live, cached or the fallback.
   */
  async ask<Result = unknown, Payload = unknown>(
    skill: string | Skill<Payload, Result>, payload?: NoInfer<Payload>,
    options: AskOptions<Result> = {},
  ): Promise<Valued<api.AskResult, Result>> {
    const fields = fieldsOf("mesh.ask", options, [...ASK_OPTIONS, "maxAge"], ["returns", "signal"]);
    const { fallback, returns, signal } = options;
    const result = await this.#ask<api.AskResult>("/v1/ask", skill, { ...fields, payload }, signal)
      .catch((error: unknown): api.AskResult => {
        const isAway = [ConnectionLost, NodeUnreachable, TimedOut].some((x) => error instanceof x);
        if (fallback === undefined || !isAway || signal?.aborted) throw error;
        const reason = reasonOf(error);
        return { source: "fallback", value: null, age_ms: null, agent: "", reason, behind: false };
      });
    if (result.source === "fallback") return { ...result, value: fallback as Result };
    const what = `the answer of ${result.agent}`;
    return { ...result, value: await validated(returns, result.value, what, "yes") };
  }

  /**
   * Asks several agents, by default all that have the skill. With `merge`, `value` combines their
   * answers. Check `partial`, because the call returns what it has when the time is over.
   */
  async askAll<Result = unknown, Payload = unknown>(
    skill: string | Skill<Payload, Result>, payload?: NoInfer<Payload>,
    options: AskAllOptions<Result> = {},
  ): Promise<Omit<api.AskAllResult, "answers"> & { answers: Record<string, Result> }> {
    const sent = [...ASK_OPTIONS, "n", "agents", "merge", "field", "weights"];
    const fields = { ...fieldsOf("mesh.askAll", options, sent, ["returns", "signal"]), payload };
    const result = await this.#ask<api.AskAllResult>("/v1/ask-all", skill, fields, options.signal);
    const answers = await Promise.all(Object.entries(result.answers).map(async ([agent, value]) =>
      [agent, await validated(options.returns, value, `the answer of ${agent}`, "yes")] as const));
    return { ...result, answers: Object.fromEntries(answers) };
  }

  #ask<T>(path: string, skill: string | { name: string }, fields: Fields, signal?: AbortSignal) {
    const { session } = this;
    const id = fields.id ?? (session.isInStep ? session.freshId() : undefined);
    const name = typeof skill === "string" ? skill : skill.name;
    const own = { ...session.signature(), id, skill: name };
    const sending = { safe: id !== undefined, takes: Number(fields.within_ms ?? 60_000), signal };
    return session.lendingSlot((parent) =>
      session.request<T>("POST", path, { ...fields, ...own, parent }, sending));
  }

  /**
   * Puts a question into the human inbox, and returns when it is answered, expired or withdrawn.
   *
   * Outside steps, aborting the `signal` withdraws a question that has no `id`. In a handler,
   * prefer `task.askHuman()`, which frees the worker.
   *
   * @param choices The possible answers. Without them, any value is an answer.
   */
  async askHuman<T = unknown>(
    question: string, choices: readonly string[] = [], options: AskHumanOptions<T> = {},
  ): Promise<Question<T>> {
    const sent = ["default", "within", "to", "details", "id", "keys", "votes"];
    const fields = fieldsOf("mesh.askHuman", options, sent, ["wait", "returns", "signal"]);
    const [{ session }, { wait = true, returns, signal }] = [this, options];
    const id = options.id ?? session.freshId();
    const body = { ...fields, id, question, options: choices, agent: session.signature().agent };
    signal?.throwIfAborted();
    const asked =
      await session.request<api.HumanQuestion>("POST", "/v1/questions", body, { safe: true });
    try {
      return await this.question(asked.id, { wait, returns, signal });
    } catch (error) {
      // No other call could collect the answer.
      if (signal?.aborted && !options.id && !session.isInStep) {
        const reason = "the asker stopped waiting";
        await this.withdrawQuestion(asked.id, { reason }).catch(() => undefined);
      }
      throw error;
    }
  }

  /** Returns a question of the human inbox. With `wait`, it returns when the question has ended. */
  async question<T = unknown>(
    id: string, options: Returns<T> & Abortable & { wait?: boolean } = {},
  ): Promise<Question<T>> {
    checkOptions("mesh.question", options, ["wait", "returns", "signal"]);
    const [path, { signal }] = [pathOf("questions", id), options];
    let found = await this.session.request<api.HumanQuestion>("GET", path, {}, { signal });
    if (options.wait && found.state === "open") {
      for await (found of this.#follow<api.HumanQuestion>(`${path}/end`, ["ended"], signal)) break;
    }
    const answer = found.answer === null ? null :
      await validated(options.returns, found.answer, `the answer to question ${id}`);
    return { ...found, answer };
  }

  /** Returns the votes and outcome of a decision. */
  async decision(
    name: string,
    options: Abortable & {
      /** Waits until the decision closes, or until `timeout` has passed. */
      wait?: boolean;
      /** How long to keep trying. A decision that is still open then is returned. */
      timeout?: Duration;
    } = {},
  ): Promise<api.Decision> {
    const fields = fieldsOf("mesh.decision", options, ["wait", "timeout"]);
    const [path, { wait, timeout, signal }] = [pathOf("decisions", name), options];
    // Without a timeout, the node ends each wait at its default one.
    for (; ; await pause(LAST_PAUSE, signal)) {
      const found = await this.session.request<api.Decision>("GET", path, fields, { signal });
      if (found.closed || !wait || timeout !== undefined) return found;
    }
  }

  /** Yields a task, and then each change, until it has ended. */
  async *watchTask(task: string, options: Abortable = {}): AsyncGenerator<api.Task> {
    checkOptions("mesh.watchTask", options, ["signal"]);
    const path = pathOf("tasks", task, "watch");
    for await (const each of this.#follow<api.Task>(path, ["task"], options.signal)) {
      yield each;
      if (hasEnded(each)) return;
    }
  }

  /** Yields all members, and then each change. After a restart of the node, it yields all again. */
  async *watchMembers(options: Abortable = {}): AsyncGenerator<api.Member> {
    checkOptions("mesh.watchMembers", options, ["signal"]);
    const events = this.#follow<api.MemberEvent>("/v1/events", ["member"], options.signal);
    for await (const { member } of events) if (member) yield member;
  }

  /** Yields a lease, and then each change of its holder. Changes within 500 ms may be merged. */
  watchLease(name: string, options: Abortable = {}): AsyncGenerator<api.Lease> {
    checkOptions("mesh.watchLease", options, ["signal"]);
    const all = this.#follow<api.Lease>(pathOf("watch", "leases", name), ["lease"], options.signal);
    return distinct(all, ({ fence, held }) => [fence, held]);
  }

  /** Yields a register, and then each change. Changes within 500 ms may be merged. */
  watchRegister(name: string, options: Abortable = {}): AsyncGenerator<api.Register> {
    checkOptions("mesh.watchRegister", options, ["signal"]);
    const path = pathOf("watch", "registers", name);
    const all = this.#follow<api.Register>(path, ["register"], options.signal);
    return distinct(all, ({ version, present }) => [version, present]);
  }

  /**
   * Yields which kinds of things have changed, at most twice a second, and a beat every 5 seconds.
   *
   * @param topics Such as "tasks" or "records". The default is all.
   */
  feed(topics: readonly string[] = [], options: Abortable = {}): AsyncGenerator<api.FeedItem> {
    checkOptions("mesh.feed", options, ["signal"]);
    return this.#follow("/v1/feed" + queryOf({ topics }), ["beat", "change"], options.signal);
  }

  /** The data of the events with these names, also across restarts of the node. */
  async *#follow<T>(target: string, names: string[], signal?: AbortSignal): AsyncGenerator<T> {
    this.session.checkCall("GET", target);
    type Item = { event: string; data: unknown };
    for await (const item of this.session.transport.events<Item>(() => target, { signal })) {
      if (names.includes(item.event)) yield item.data as T;
    }
  }
}

/** Skips the state that a node sends again after its restart. */
async function* distinct<T>(all: AsyncIterable<T>, stateOf: (item: T) => unknown) {
  let shown = "";
  for await (const item of all) if (shown !== (shown = encode(stateOf(item)))) yield item;
}
