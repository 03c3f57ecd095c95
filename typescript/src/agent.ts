// An agent: its handlers, and its life from the start to the drain.

import type { Skill } from "./client/offers.js";
import { CONNECT_OPTIONS, type ConnectOptions, Session } from "./client/session.js";
import { activeReplay, declared } from "./declarations.js";
import { sourcesOfCaller } from "./deploys/build.js";
import { Invalid } from "./errors.js";
import { performance } from "./host.js";
import { Mesh } from "./mesh.js";
import {
  checkFunction, checkOptions, type Duration, milliseconds, type Schema,
} from "./options.js";
import type { Arrives, Intact, Stored } from "./stored.js";
import type { Task } from "./task.js";
import { after, Condition } from "./timing.js";
import { encode, queryOf } from "./values.js";
import { Consumer, type EventHandler, type EventOptions } from "./workers/consumers.js";
import { type ConflictHandler, Elector, type VoteHandler } from "./workers/elector.js";
import { type FeatureHandler, type FeatureOptions, FeatureServer } from "./workers/features.js";
import { Mailbox, type MailHandler, type MailOptions } from "./workers/mailbox.js";
import { Serving } from "./workers/serving.js";
import { type SkillOptions, SkillWorker } from "./workers/skill.js";
import { forgetRoles, type Retire, takeOver } from "./workers/takeover.js";

const EXIT_AFTER = 1000;
// A SIGTERM for a process group also comes through each parent that forwards it, such as npm.
const SIGTERM_COPIES_WITHIN = 250; // milliseconds

type Handler = Pick<Serving, "name" | "isIdle" | "serve" | "drain" | "close">;

export interface AgentOptions extends ConnectOptions {
  /** How long running handlers get to finish when the agent drains. The default is 30 seconds. */
  grace?: Duration;
  /**
   * Tells deploys apart whose files are equal, such as the id of a commit. In one process, an agent
   * replaces an earlier one that has the same name, node and version, and one of its handlers.
   */
  version?: string;
  /** The `revision` of the skills that have none of their own. */
  revision?: string;
}

/** Without a validator, the input must be of a type that arrives as it was sent. */
export type SkillHandler<Input, Result> = Handle<Input, Result> & Arrives<Input>;

type Handle<Input, Result> = (input: Input, task: Task) => Result;

/** A missing payload reaches a handler without a validator as null, which only void allows for. */
type Unchecked<Input> = [Input] extends [void] ? Input | null : Exclude<Input, undefined>;

/**
 * An agent, whose handlers are declared before it starts.
 *
 * @example
 * const agent = new Agent("desk");
 * agent.skill("greet", (name: string, task) => task.step("greet", () => `Hello, ${name}`));
 * await agent.run();
 */
export class Agent {
  /** The agent's connection. It works before the start, and ends when the agent has stopped. */
  readonly mesh: Mesh;
  readonly #session: Session;
  readonly #code: Pick<AgentOptions, "version" | "revision">;
  readonly #where: Pick<AgentOptions, "node" | "url">;
  readonly #handlers: Handler[] = [];
  readonly #changed = new Condition();
  readonly #unready = new Set<Handler>();
  #hasStarted = false;
  #starting?: Promise<void>;
  #stopping?: Promise<void>;
  #retiring?: Promise<void>;
  #failure?: { error: unknown };

  /** @param name The name under which its actions are recorded and its messages arrive. */
  constructor(readonly name: string, options: AgentOptions = {}) {
    if (typeof name !== "string" || !name) throw new Invalid("an agent needs a name");
    checkOptions("new Agent", options, [...CONNECT_OPTIONS, "grace", "version", "revision"]);
    this.#session = new Session(name, options, milliseconds("grace", options.grace ?? "30s"));
    this.#code = { version: options.version, revision: options.revision };
    this.#where = { node: options.node, url: options.url };
    this.mesh = new Mesh(this.#session);
  }

  /**
   * Declares the handler of a skill. What it returns is the task's result. If it throws, the task
   * is retried from its recorded steps; `Retry`, `Reject` and `Decline` choose other ends.
   *
   * @returns The skill with its types, for `offer()`.
   */
  skill<Input, Result>(
    name: string, handler: SkillHandler<Input, Result>,
  ): Skill<Unchecked<Input>, Stored<Awaited<Result>>>;
  skill<Input, Result, Payload = Input>(
    name: string, options: SkillOptions<Input, Payload> & { input: Schema<Input, Payload> },
    handler: Handle<Input, Result>,
  ): Skill<Intact<Payload>, Stored<Awaited<Result>>>;
  skill<Input, Result, Payload = Input>(
    name: string, options: SkillOptions<Input, Payload>, handler: SkillHandler<Input, Result>,
  ): Skill<Unchecked<Payload>, Stored<Awaited<Result>>>;
  skill(name: string, ...rest: unknown[]): Skill<never> {
    const [options, handler] = split<SkillOptions>("agent.skill", rest);
    const texts = [String(handler), ...sourcesOfCaller(declareSkill)];
    this.#add(new SkillWorker(this.#session, name, options, handler, texts, this.#code));
    return declared({ agent: this.name, name, options, handler, texts, code: this.#code });
  }

  /**
   * Declares a handler of an event type, or of a pattern such as "order.*".
   *
   * The consumers of a `group` divide the events, and handle one subject in order. If they throw,
   * the event is redelivered.
   */
  on<T = unknown>(type: string, options: EventOptions<T>, handler: EventHandler<T>): void;
  on(type: string, ...rest: unknown[]): void {
    this.#add(new Consumer(this.#session, type, ...split<EventOptions>("agent.on", rest)));
  }

  /**
   * Declares the handler of the agent's messages, which gets one at a time. Returning acknowledges
   * the message, and a returned value is the reply. If it throws, the message is redelivered.
   */
  onMail<T = unknown>(handler: MailHandler<T>): void;
  onMail<T = unknown>(options: MailOptions<T>, handler: MailHandler<T>): void;
  onMail(...rest: unknown[]): void {
    this.#add(new Mailbox(this.#session, ...split<MailOptions>("agent.onMail", rest)));
  }

  /** Declares the function that casts the agent's votes. */
  onVote<T = unknown>(handler: VoteHandler<T>): void {
    checkFunction("agent.onVote()", handler);
    this.#add(new Elector(this.#session, "vote", handler));
  }

  /**
   * Declares the function that resolves conflicts. It is asked if the agent is a prefix's arbiter,
   * or has written one of the values under a prefix with `negotiate`. It returns the value that the
   * key should have. If it returns nothing or throws, the conflict passes to the next rung.
   */
  onConflict<T = unknown>(handler: ConflictHandler<T>): void {
    checkFunction("agent.onConflict()", handler);
    this.#add(new Elector(this.#session, "conflict", handler));
  }

  /** Declares the function that computes a feature for a subject, as `mesh.getFeature()` needs. */
  feature(name: string, handler: FeatureHandler): void;
  feature(name: string, options: FeatureOptions, handler: FeatureHandler): void;
  feature(name: string, ...rest: unknown[]): void {
    const [options, handler] = split<FeatureOptions>("agent.feature", rest);
    this.#add(new FeatureServer(this.#session, name, options, handler));
  }

  /**
   * Runs the agent until SIGTERM, Ctrl-C or `stop()`.
   *
   * SIGTERM drains it, as `stop()` does. Ctrl-C or a second signal stops running work at once. It
   * throws if the agent cannot connect, or if the node refuses a handler, as after a revocation.
   *
   * If a stopped handler ignores its signal, the process exits a second after this call has ended,
   * because another worker may already have that work.
   */
  async run(): Promise<void> {
    let terminated = -Infinity;
    const onSignal = (signal: string): void => {
      if (signal === "SIGTERM") {
        if (performance.now() - terminated < SIGTERM_COPIES_WITHIN) return;
        terminated = performance.now();
      }
      void this.stop(signal === "SIGINT" || this.#stopping ? { grace: 0 } : {});
    };
    process.on("SIGTERM", onSignal).on("SIGINT", onSignal);
    try {
      await this.start();
      const names = this.#handlers.map((each) => each.name).filter(Boolean).join(", ");
      const line = `agent ${this.name} is ready (${names || "no handlers"}); Ctrl-C stops it`;
      if (!this.#isOver) this.#session.transport.log(line);
      await this.#changed.until(() => this.#isOver);
      await this.#stopping;
      if (this.#failure) throw this.#failure.error;
    } finally {
      process.off("SIGTERM", onSignal).off("SIGINT", onSignal);
      after(EXIT_AFTER, () => this.#exitIfStuck(), false);
    }
  }

  /**
   * Starts the agent, and returns when the node has accepted all handlers. It leaves the signals
   * to the application. A handler that is declared later starts at once, and replaces one of its
   * name. An agent that has stopped cannot start again.
   */
  async start(): Promise<void> {
    this.#checkNotOver();
    const replay = activeReplay();
    if (replay) return replay.start(this.name, this.#where);
    await (this.#starting ??= this.#begin());
    await this.#changed.until(() => !this.#unready.size || this.#isOver);
    if (this.#failure) throw this.#failure.error;
  }

  async #begin(): Promise<void> {
    await this.#session.meet().catch((error: unknown) => {
      this.#starting = undefined;
      if (!this.#stopping) throw error;
    });
    if (this.#stopping) return;
    // This stream has the agent listed by `starling agents`, and keeps its process alive.
    const query = queryOf({ agent: this.name, session: this.#session.id });
    this.#handlers.push(new Serving("", this.#session, `/v1/session${query}`));
    this.#hasStarted = true;
    for (const handler of this.#handlers) this.#serve(handler);
  }

  /**
   * Drains the agent and closes its connection. It takes no new work, and hands its tasks over
   * between two steps. The work that is left after the `grace` period goes to other workers.
   */
  stop(options: { grace?: Duration } = {}): Promise<void> {
    checkOptions("agent.stop", options, ["grace"]);
    const grace = milliseconds("grace", options.grace ?? this.#session.grace);
    const handlers = this.#hasStarted ? this.#handlers : [];
    // A later call may shorten the grace period of an earlier one.
    const stopped = Promise.all(handlers.map((each) => each.drain(grace)))
      .then(() => Promise.all(handlers.map((each) => each.close())))
      .then(() => this.mesh.close());
    this.#stopping ??= stopped;
    forgetRoles(this.#retire);
    this.#changed.notify();
    return stopped;
  }

  /** @internal For `PrivateMesh.serve()`. */
  redirect(node: string): void {
    if (!this.#hasStarted) this.#session.transport.redirect(node);
  }

  /** Drains the handlers, but keeps the connection, because old modules may still use it. */
  readonly #retire: Retire = () => {
    if (this.#retiring) return this.#retiring;
    const { transport, grace } = this.#session;
    transport.log(`agent ${this.name} was started again in this process, which replaces the ` +
      "earlier one; to run both, give them different names or versions");
    forgetRoles(this.#retire);
    this.#retiring = Promise.all(this.#handlers.map(async (each) => {
      const closed = each.drain(grace).then(() => each.close());
      await (each.isIdle ? closed : each.drain(0));
    })).then(() => undefined);
    this.#changed.notify();
    return this.#retiring;
  };

  get #isOver(): boolean {
    return (this.#stopping ?? this.#retiring) !== undefined;
  }

  #checkNotOver(): void {
    if (!this.#isOver) return;
    const state = this.#stopping ? "has stopped" : "was replaced by a later one";
    throw new Invalid(`the agent ${this.name} ${state}`, { hint: "make a new Agent" });
  }

  #exitIfStuck(): void {
    const stuck = this.#handlers.find((each) => !each.isIdle);
    if (!stuck || !this.#stopping) return;
    this.#session.transport.log(`${stuck.name}: a handler has not stopped, so the process exits`);
    process.exit(1);
  }

  #add(handler: Handler): void {
    this.#checkNotOver();
    const index = this.#handlers.findIndex((each) => each.name === handler.name);
    if (index >= 0 && !this.#hasStarted) {
      throw new Invalid(`the agent ${this.name} already has a handler for ${handler.name}`);
    }
    const [earlier] = index < 0 ? [] : this.#handlers.splice(index, 1);
    if (earlier) this.#session.transport.log(`${handler.name}: a new handler replaces the old one`);
    this.#handlers.push(handler);
    if (this.#hasStarted) this.#serve(handler, earlier);
  }

  #serve(handler: Handler, earlier?: Handler): void {
    const onReady = (): void => {
      this.#unready.delete(handler);
      this.#changed.notify();
    };
    const { home } = this.#session.transport;
    const role = encode([home, this.name, this.#code.version, handler.name]);
    this.#unready.add(handler);
    // A drain would apply to all skills of the session, so the earlier handler is stopped at once.
    Promise.all([earlier?.close(), handler.name && takeOver(role, this.#retire)]).then(async () => {
      await handler.serve(onReady);
      onReady(); // it was closed, perhaps before the node had accepted it
    }).catch((error: unknown) => {
      if (this.#isOver) return;
      this.#session.transport.log(`${handler.name || "the agent"} is not served: ${String(error)}`);
      this.#failure = { error };
      void this.stop({ grace: 0 });
    });
  }
}

const declareSkill = Reflect.get(Agent.prototype, "skill") as () => unknown;

/** The arguments of a declaration, whose options may be missing. */
function split<Options>(call: string, rest: unknown[]): [Options, () => unknown] {
  const [options, handler] = rest.length > 1 ? rest : [{}, ...rest];
  checkFunction(`${call}()`, handler);
  return [options as Options, handler as () => unknown];
}
