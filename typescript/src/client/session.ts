// An agent at its node. It gives each request its cause, and the context of the enclosing step.

import { Invalid } from "../generated/errors.js";
import { type Abortable, type Duration, limitOf, milliseconds } from "../options.js";
import { causeHeader, scopes, traceOf } from "../scope.js";
import { queryOf } from "../transport/peer.js";
import { type Sending, Transport } from "../transport/transport.js";
import { randomId } from "../values.js";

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

export interface WriteOptions extends Abortable {
  /** An idempotency key: repeating the call has no effect. In a step, the node derives one. */
  id?: string;
  /** Why the write is made, for people. */
  reason?: string;
  /** Returns only when this many nodes have the write on disk. */
  copies?: number;
  /** How long to wait for the replicas. */
  timeout?: Duration;
}

export const WRITE_OPTIONS = ["id", "reason", "copies", "timeout", "signal"];

export class Session {
  readonly id = randomId();
  readonly transport: Transport;
  /** The calls that have a connection each until their task ends. */
  waiting = 0;

  constructor(readonly agent: string, options: ConnectOptions) {
    if (options.node !== undefined && options.url !== undefined) {
      throw new Invalid("node and url both select a node", { hint: "pass only one of them" });
    }
    const log = options.log ?? ((line) => console.error(`starling: ${line}`));
    this.transport = new Transport(options, milliseconds("timeout", options.timeout ?? 5000), log);
  }

  get isInStep(): boolean {
    return scopes.getStore()?.step?.headers !== undefined;
  }

  /** An id with which a request can be resent. In a step, the node replaces it with its own. */
  freshId(): string {
    return this.isInStep ? `auto:${randomId()}` : randomId();
  }

  headers(): string {
    const scope = scopes.getStore();
    return causeHeader(scope) + (scope?.step?.headers?.() ?? "");
  }

  call<T>(method: string, target: string, body?: object, sending: Sending = {}): Promise<T> {
    sending.signal?.throwIfAborted();
    const own = { headers: this.headers(), prepare: scopes.getStore()?.step?.prepare };
    return this.transport.call(method, target, body, { ...sending, ...own });
  }

  /** Who makes a request, and what it belongs to. */
  signature(): { agent?: string; trace?: string } {
    return { agent: this.agent || undefined, trace: traceOf(scopes.getStore()) };
  }

  /** A request with the fields that all writes share. */
  write<T>(method: string, path: string, fields: object, options: WriteOptions): Promise<T> {
    const { id, reason, copies, signal } = options;
    if (id === "") throw new Invalid("the id is empty", { hint: "omit it", field: "id" });
    const timeout_ms = limitOf("timeout", options.timeout);
    const all = { ...this.signature(), id, reason, copies, timeout_ms, ...fields };
    const sending = { safe: id !== undefined, signal, waits: this.longerWait(timeout_ms) };
    if (method === "DELETE") return this.call(method, path + queryOf(all), undefined, sending);
    return this.call(method, path, all, sending);
  }

  /** The `waits` of a request whose own timeout exceeds the client's. */
  longerWait(ms?: number): number | undefined {
    return ms !== undefined && ms > this.transport.timeout ? ms : undefined;
  }

  /** The items of every page of a listing. */
  async *items<T>(path: string, query: object, signal?: AbortSignal): AsyncGenerator<T> {
    type Page = { items: T[]; more: boolean; last: string | null };
    let page: Page | undefined;
    do {
      const target: string = path + queryOf({ ...query, after: page?.last ?? undefined });
      page = await this.call<Page>("GET", target, undefined, { signal });
      yield* page.items;
    } while (page.more);
  }
}
