// An agent at its node. It gives each request its cause, and the context of the enclosing step.

import { Invalid } from "../errors.js";
import type { Routes, Written } from "../generated/routes.js";
import { shared } from "../host.js";
import { type Abortable, type Duration, type Fields, milliseconds } from "../options.js";
import { causeHeader, type Scope, scopes, traceOf } from "../scope.js";
import type { Call } from "../steps/call.js";
import { DEFAULT_TIMEOUT, type Sending, Transport } from "../transport/transport.js";
import { queryOf, randomId } from "../values.js";

export interface ConnectOptions {
  /**
   * A node on this machine: `unix:PATH`, a name, or a number of `starling dev`. The default is
   * STARLING_NODE, then STARLING_URL, and then the node that runs.
   */
  node?: string;
  /** The connection string of a mesh on other machines, or a file that holds and renews it. */
  url?: string;
  /** How long a call waits for its response, or for a node that restarts. The default is 5 s. */
  timeout?: Duration;
  /** Receives the warnings. The default writes them to standard error. */
  log?: (line: string) => void;
}

export const CONNECT_OPTIONS = ["node", "url", "timeout", "log"];

export interface WriteOptions
  extends Abortable, Pick<Routes["PUT /v1/state/{key}"]["body"], "reason" | "copies"> {
  /** An idempotency key: repeating the call has no effect. In a step, the node derives one. */
  id?: string;
  /** How long to wait for the replicas. */
  timeout?: Duration;
}

export const WRITE_OPTIONS = ["id", "reason", "copies", "timeout"];

/** The steps whose functions run in this process. */
export const runningSteps = shared("runningSteps", () => new Set<Call>());

export class Session {
  readonly id = randomId();
  readonly transport: Transport;
  /** The calls that have a connection each until their task ends. */
  waiting = 0;
  /** The skills whose offers have been watched for a missing worker. */
  readonly offered = new Set<string>();
  #hasWarned = false;

  /** `grace` is the time that the agent's handlers get to end. */
  constructor(readonly agent: string, options: ConnectOptions, readonly grace = 0) {
    if (options.node !== undefined && options.url !== undefined) {
      throw new Invalid("node and url both select a node", { hint: "pass only one of them" });
    }
    const log = (line: string): void => {
      try {
        if (options.log) return options.log(line);
      } catch {
        // The caller's work matters more than its log, and standard error still gets the line.
      }
      console.error(`starling: ${line}`);
    };
    const timeout = milliseconds("timeout", options.timeout ?? DEFAULT_TIMEOUT);
    this.transport = new Transport(options, timeout, log);
  }

  /** Throws unless a node responds. */
  async meet(): Promise<void> {
    await this.call("GET", "/v1/status");
  }

  get isInStep(): boolean {
    return Boolean(scopes.getStore()?.step?.headers());
  }

  /** An id with which a request can be resent. In a step, the node replaces it with its own. */
  freshId(): string {
    this.#checkScope();
    return this.isInStep ? `auto:${randomId()}` : randomId();
  }

  /** A queue or a timer that steps share loses their scope, and nothing says whose call it is. */
  #checkScope(): void {
    const scope = scopes.getStore();
    const isLeftOver = scope?.step?.call.isInFunction === false || scope?.attempt?.delivery.isOver;
    if (this.#hasWarned || !runningSteps.size || (scope && !isLeftOver)) return;
    this.#hasWarned = true;
    this.transport.log("a call without an id was made by background code while a step ran; " +
      "if a step has queued it, pass an id or use AsyncResource.bind(), or it can be repeated");
  }

  headers(): string {
    const scope = scopes.getStore();
    return causeHeader(scope) + (scope?.step?.headers() ?? "") + this.#actHeader(scope);
  }

  /** Another session is another client, even in an act. With "-", the node does not guess. */
  #actHeader(scope?: Scope): string {
    if (!scope?.acts) return "";
    const own = scope.acts.filter((each) => each.session === this.id).map((each) => each.id);
    return `Starling-Act: ${[...own, "-"].join(",")}\r\n`;
  }

  /** The computation of a feature whose code makes the call. */
  get computation(): string | undefined {
    return scopes.getStore()?.computation;
  }

  /** Whether a request has an idempotency key, with which it can be sent again. */
  isKey(id: unknown): boolean {
    if (id === undefined) this.#checkScope();
    return id !== undefined;
  }

  /** Throws if the code around the call may not make it. */
  checkCall(method: string, target: string): void {
    const scope = scopes.getStore();
    scope?.attempt?.worker.transport.checkCallOfHandler?.(method, target);
    const call = scope?.step?.call;
    // Another try or another task may have the step's work, or its lock, by now.
    if (call?.aborted && call.isInFunction && method !== "GET") throw call.aborted.reason;
  }

  /** The slot of a handler that waits here can do the work that it waits for. */
  async lendingSlot<T>(wait: (parentTask?: string) => Promise<T>): Promise<T> {
    const attempt = scopes.getStore()?.attempt;
    const isParent = attempt?.worker.transport === this.transport && !attempt.delivery.isOver;
    if (isParent) attempt.offers++;
    attempt?.worker.slots.changed.notify();
    try {
      return await wait(isParent ? attempt.assignment.id : undefined);
    } finally {
      if (isParent) attempt.offers--;
    }
  }

  call<T>(method: string, target: string, body?: object, sending: Sending = {}): Promise<T> {
    sending.signal?.throwIfAborted();
    this.checkCall(method, target);
    const own = { headers: this.headers(), prepare: scopes.getStore()?.step?.prepare };
    return this.transport.call(method, target, body, { ...sending, ...own });
  }

  /** Sends fields, and waits as long as they and `takes` allow the node to take. */
  request<T>(method: string, path: string, fields: Fields, sending: Sending & { takes?: number }) {
    const times = [sending.takes, fields.timeout_ms, fields.wait_ms, fields.bid_within_ms];
    const more = times.reduce<number>((sum, ms) => sum + Number(ms ?? 0), 0);
    const waits = fields.wait === true ? Infinity : more + this.transport.timeout;
    const own = waits > this.transport.timeout ? { ...sending, waits } : sending;
    if (method !== "GET" && method !== "DELETE") return this.call<T>(method, path, fields, own);
    return this.call<T>(method, path + queryOf(fields), undefined, own);
  }

  /** Who makes a request, and what it belongs to. */
  signature(): { agent?: string; trace?: string } {
    return { agent: this.agent || undefined, trace: traceOf(scopes.getStore()) };
  }

  /** A request with the fields of WRITE_OPTIONS. */
  write<T = Written>(method: string, path: string, fields: Fields, { signal }: Abortable) {
    const [all, ms] = [{ ...this.signature(), ...fields }, Number(fields.timeout_ms)];
    const safe = this.isKey(fields.id);
    const own = ms > this.transport.timeout ? ms : undefined;
    // Only the node knows how long it waits for consumer groups by default.
    const sending = { safe, signal, waits: fields.seen_by ? Infinity : own };
    if (method === "DELETE") return this.call<T>(method, path + queryOf(all), undefined, sending);
    return this.call<T>(method, path, all, sending);
  }

  /** The items of every page of a listing. */
  async *items<T>(
    path: string, query: Fields, signal?: AbortSignal, member: "items" | "prefixes" = "items",
  ): AsyncGenerator<T> {
    for await (const page of this.pages<T>(path, query, signal, member)) {
      for (const item of page) {
        yield item;
        signal?.throwIfAborted();
      }
    }
  }

  /** The same items, a page at a time. Each generator that an item passes costs promises. */
  async *pages<T>(
    path: string, query: Fields, signal?: AbortSignal, member: "items" | "prefixes" = "items",
  ): AsyncGenerator<T[]> {
    type Page = Record<typeof member, T[]> & { more: boolean; last: unknown; partial?: boolean };
    let page: Page | undefined;
    do {
      const fields: Fields = { ...query, after: page?.last ?? query.after };
      page = await this.request<Page>("GET", path, fields, { signal });
      if (page.partial) this.transport.log(`the node says that its listing ${path} is incomplete`);
      yield page[member];
    } while (page.more);
  }
}
