// Takes the place of a node for one run of a handler, which the ordinary worker then makes.

import { Session } from "../client/session.js";
import type { Declaration } from "../declarations.js";
import type { Assignment, BeginReport, TaskReplay } from "../generated/routes.js";
import type { Fields } from "../options.js";
import { scopes } from "../scope.js";
import type { Report } from "../steps/attempt.js";
import { Condition, pause } from "../timing.js";
import { type Sending, type Streaming, Transport } from "../transport/transport.js";
import { asStored } from "../values.js";
import { SkillWorker } from "../workers/skill.js";

const RENEW_AFTER = 1000;
const REPORTS = ["finish", "fail", "decline", "suspend"];

/** A response to a run that has no news for it. */
const NO_NEWS: BeginReport & { admitted: never[]; stop: null } = {
  counts: true, keys: [], refused: [], steps: [], struck: [], suspend: false, admitted: [],
  stop: null,
};

export type Award = Assignment & { replay: TaskReplay };

let fences = 0;

export abstract class StandIn extends Transport {
  readonly #changed = new Condition();
  #end?: { report?: Report };

  constructor(protected readonly award: Award, log: (line: string) => void) {
    super({ node: "stand-in" }, 5000, log);
  }

  get hasEnded(): boolean {
    return this.#end !== undefined;
  }

  /**
   * Returns the run's report, or nothing if `stop()` came first. The running steps of a handler
   * that has thrown get `grace` milliseconds.
   */
  async run(skill: Declaration, grace: number): Promise<Report | undefined> {
    const session = new Session(skill.agent, { node: "stand-in" }, grace);
    Object.assign(session, { transport: this });
    const { name, texts, code } = skill;
    const handler: Declaration["handler"] = (input, task) => {
      const attempt = scopes.getStore()?.attempt;
      if (attempt) attempt.pins++; // nothing would resume a suspended run
      return skill.handler(input, task);
    };
    const options = { ...skill.options, suspendAfter: undefined };
    const worker = new SkillWorker(session, name, options, handler, texts, code);
    const serving = scopes.run(undefined, () => worker.serve(() => undefined));
    await Promise.race([serving, this.#changed.until(() => this.hasEnded)]);
    await worker.close();
    this.close();
    return this.#end?.report;
  }

  stop(report?: Report): void {
    this.#end ??= { report };
    this.#changed.notify();
  }

  /** `action` is the last part of the path. The result replaces members of NO_NEWS. */
  protected abstract respond(action: string, fields: Fields, signal?: AbortSignal): unknown;

  override async call<T>(method: string, target: string, body?: unknown, sending: Sending = {}) {
    if (method === "GET") return { items: [], more: false } as T; // other agents, stranded tasks
    const [action, fields] = [target.slice(target.lastIndexOf("/") + 1), asStored(body) as Fields];
    const news = await this.respond(action, fields, sending.signal);
    if (REPORTS.includes(action)) this.stop({ action: action as Report["action"], fields });
    return asStored({ ...NO_NEWS, items: [], ...(news as object) }) as T;
  }

  /** The stream of the worker. */
  override async *events<E>(_target: () => string, { signal }: Streaming = {}) {
    yield { event: "opened" } as E;
    yield { event: "task", data: this.award } as E;
    for (;;) await pause(RENEW_AFTER, signal);
  }

  /** The lease of a lock, for which no other run competes. */
  override async *stream<E>(_target: string, { signal }: Streaming = {}) {
    for (const fence = ++fences; ; await pause(RENEW_AFTER, signal)) {
      yield { event: "held", data: { fence, term_ms: Infinity, until_boot_ms: Infinity } } as E;
    }
  }
}
