// Requests over connections that are kept, and streams, across restarts and losses of the node.
//
// Invariants:
//   I1  A request whose response was lost is repeated only if that cannot do anything twice.
//   I2  Once a response was lost, no error of the call says that nothing changed.

import {
  CommitStalled, ConnectionLost, DiskStalled, errorOf, isPassing, NodeUnreachable, NotReady,
  Overloaded, StarlingError, TimedOut, TooManyConnections,
} from "../errors.js";
import type { Endpoints, Member } from "../generated/routes.js";
import { performance } from "../host.js";
import { scopes } from "../scope.js";
import { after, backoffOf, LAST_PAUSE, onAbort, pause, Turns } from "../timing.js";
import { encode } from "../values.js";
import {
  Broken, Connection, documentIn, Late, type Reply, type StreamEvent,
} from "./connection.js";
import { ConnectionString, SCHEME } from "./connection_string.js";
import { findLocalPeer } from "./local_peer.js";
import type { Peer, Request } from "./peer.js";
import { findRemotePeer, RemotePeer } from "./remote_peer.js";

const CONNECTIONS_MAX = 64; // for short requests; a node has 256 for all programs
const IDLE_MAX = 20_000; // a node closes a connection that is idle for 60 s
const CLOSED = "this connection to the mesh was closed";
const HELD = 11_000; // a node may hold a write that differs from those of a step's earlier try
const MARGIN = 500; // more than a node takes beyond the timeout of a request
const ASKED_AHEAD = 400; // of a deadline; the node's own timeout has passed by then
export const DEFAULT_TIMEOUT = 5000;

export interface Sending {
  /** Repeating the request does nothing twice. */
  safe?: boolean;
  /** The milliseconds that the node may take. Such a request is not in CONNECTIONS_MAX. */
  waits?: number;
  signal?: AbortSignal;
  headers?: string;
  /** Is awaited before each try, in a step that may have receipts. */
  prepare?: () => Promise<void>;
  /** Receives the JSON text of the response. */
  onText?: (text: string) => void;
}

export interface Streaming extends Sending {
  method?: string;
  body?: unknown;
  onOpen?: (peer: Peer, connection: Connection) => void;
  onLost?: () => void;
}

export type Opened = { event: "opened"; data: undefined };

interface Try extends Sending {
  message: Request;
  /** The node that got the latest try. */
  peer?: Peer;
  loss?: ConnectionLost;
}

export class Transport {
  isClosed = false;
  #wanted: string;
  #url?: ConnectionString;
  #peer?: Peer;
  #finding?: Promise<Peer>;
  #idle: Connection[] = [];
  readonly #connections = new Map<Connection, Peer>();
  readonly #turns = new Turns(CONNECTIONS_MAX);
  #isAway = false; // as the log has said

  constructor(
    where: { node?: string; url?: string },
    readonly timeout: number,
    readonly log: (line: string) => void,
  ) {
    const { STARLING_NODE: node = "", STARLING_URL: url } = process.env;
    this.#wanted = where.node ?? node;
    const source = where.url ?? (this.#wanted.startsWith(SCHEME) ? this.#wanted : undefined);
    if (source !== undefined) this.#url = new ConnectionString(source);
    else if (url && !this.#wanted) this.#url = new ConnectionString(url);
  }

  /** The node that is in use, for messages. */
  get address(): string | undefined {
    return this.#peer?.address;
  }

  /** Like `address`, but it stays the same when a remote client moves. */
  get home(): string | undefined {
    return this.#url?.addresses[0] ?? this.address;
  }

  get isRemote(): boolean {
    return this.#url !== undefined;
  }

  /** Selects another node on this machine, for a test. */
  redirect(node: string): void {
    if (this.#peer instanceof RemotePeer) this.#peer.end();
    for (const connection of this.#connections.keys()) connection.close();
    [this.#wanted, this.#url, this.#peer] = [node, undefined, undefined];
  }

  /** A stand-in for a node throws here if one of its handlers calls a real mesh. */
  checkCallOfHandler?(method: string, target: string): void;

  /** Returns the node's document, or throws its error. */
  async call<T>(method: string, target: string, body?: unknown, sending: Sending = {}): Promise<T> {
    const text = body === undefined ? undefined : encode(body);
    const message = { method, target, headers: sending.headers, body: text };
    const call: Try = { ...sending, message };
    try {
      return (await this.#repeat(call)) as T;
    } catch (error) {
      const isDoubtful = call.loss && method !== "GET" && error instanceof StarlingError;
      if (!isDoubtful || error.changed !== "no") throw error;
      if (error instanceof NodeUnreachable || error instanceof Overloaded) throw call.loss ?? error;
      error.changed = "unknown"; // I2
      error.message += " (an earlier try got no response and may have taken effect)";
      throw error;
    }
  }

  /** Sends a worker's report until a node responds with something else than these errors. */
  async report<T = { counts?: boolean }>(
    target: string, body: unknown, ...passing: (typeof StarlingError)[]
  ): Promise<T> {
    for (; ; await pause(LAST_PAUSE)) {
      try {
        return await this.call<T>("POST", target, body, { safe: true });
      } catch (error) {
        if (this.isClosed || !isPassing(error, ...passing)) throw error;
      }
    }
  }

  /** The events of one connection, from "opened" on. An event "error" is thrown. */
  async *stream<E>(target: string, streaming: Streaming = {}): AsyncGenerator<E | Opened> {
    const { method = "GET", signal } = streaming;
    const body = streaming.body === undefined ? undefined : encode(streaming.body);
    const peer = await this.#currentPeer();
    const connection = await this.#connect(peer);
    const headers = `Connection: close\r\n${streaming.headers ?? ""}`;
    const request = peer.frame({ method, target, headers, body });
    const forget = onAbort(signal, () => connection.close());
    try {
      streaming.onOpen?.(peer, connection);
      const events = connection.events(request);
      let next: IteratorResult<StreamEvent, Reply>;
      while (!(next = await events.next()).done) {
        signal?.throwIfAborted();
        if (next.value.event === "error") throw this.#refusal(next.value.data, peer, request);
        if (this.#isAway) this.log("the node is back");
        this.#isAway = false;
        yield next.value as E;
      }
      signal?.throwIfAborted();
      if (peer.isStale?.(next.value, request)) throw new Broken();
      documentIn(next.value);
    } catch (error) {
      signal?.throwIfAborted();
      throw error instanceof Broken ? this.#lost({ method, target }) : error;
    } finally {
      forget();
      connection.close();
    }
  }

  /** Like stream(), but it opens the stream again whenever it ends. */
  async *events<E>(target: () => string, streaming: Streaming = {}): AsyncGenerator<E | Opened> {
    for (let failures = 0; ; await pause(backoffOf(failures++), streaming.signal)) {
      let why = "it closed the stream";
      const began = performance.now();
      try {
        yield* this.stream<E>(target(), streaming);
      } catch (error) {
        streaming.signal?.throwIfAborted();
        if (this.isClosed) throw closed();
        if (!isPassing(error)) throw error;
        why = (error as StarlingError).message;
      }
      streaming.onLost?.();
      if (performance.now() - began > this.timeout) failures = 0;
      if (backoffOf(failures) < LAST_PAUSE) continue;
      if (!this.#isAway) this.log(`waiting for the node: ${why}`);
      this.#isAway = true;
    }
  }

  /** Ends every connection. The calls that are open throw. */
  close(): void {
    this.isClosed = true;
    if (this.#peer instanceof RemotePeer) this.#peer.end();
    for (const connection of this.#connections.keys()) connection.close();
  }

  #refusal(document: unknown, peer: Peer, request: string): Error {
    const error = errorOf(document);
    const isRenewed =
      error.code.startsWith("token_") && peer.isStale?.({ status: 401, body: "" }, request);
    return isRenewed ? new Broken() : error;
  }

  async #repeat(call: Try): Promise<unknown> {
    const { message, waits, signal } = call;
    const read = (reply: Reply): unknown => {
      call.onText?.(reply.body);
      return documentIn(reply);
    };
    const safe = call.safe === true || message.method === "GET";
    for (let [began, failures] = [performance.now(), 0]; ; failures++) {
      const sent = performance.now();
      let failure: unknown;
      try {
        await call.prepare?.();
        const exchange = async () => this.#exchange(call, await this.#currentPeer());
        return read(await (waits ? exchange() : this.#turns.run(exchange)));
      } catch (error) {
        signal?.throwIfAborted();
        failure = error instanceof Broken ? this.#lost(message) : error;
        if (error instanceof Broken ? error.wasSent : error instanceof CommitStalled) {
          call.loss = this.#lost(message);
          if (!safe) throw failure; // I1
        }
        if (!this.#mayRepeat(error, message)) throw failure;
        const reply = error instanceof Broken && error.wasSent && (await this.#askFirstNode(call));
        if (reply) return read(reply);
        if (error instanceof Broken && performance.now() - sent > MARGIN) {
          [began, failures] = [performance.now(), 0]; // the node had been there for long
        }
      }
      const ms = backoffOf(failures);
      if (this.isClosed || performance.now() - began + ms > this.timeout) throw failure;
      await pause(ms, signal);
    }
  }

  #mayRepeat(error: unknown, message: Request): boolean {
    // The next heartbeat ends the session with a node whose disk has stalled.
    const mayMove = (this.#url?.addresses.length ?? 0) > 1;
    if (error instanceof DiskStalled) return mayMove;
    if (error instanceof CommitStalled) return mayMove && !writesKey(message);
    return [Broken, NodeUnreachable, NotReady, TooManyConnections].some((x) => error instanceof x);
  }

  /**
   * Only a node that has received a write recognizes its id, so two could both apply it. A node
   * that leaves sends its writes first. One that has crashed gets the request when it is back.
   */
  async #askFirstNode(call: Try): Promise<Reply | undefined> {
    const first = call.peer;
    if (!(this.#url && first instanceof RemotePeer && writesKey(call.message))) return undefined;
    const until = performance.now() + this.timeout;
    const nothing = (): undefined => undefined;
    for (let failures = 0; !this.isClosed && performance.now() < until; failures++) {
      const listed = await this.call<Endpoints>("GET", "/v1/endpoints?max=1000").catch(nothing);
      if (listed?.items.some((x) => x.node === first.node && x.state === "left")) return undefined;
      const again = new RemotePeer(this.#url, first.address, first.ip);
      await again.begin(1000, true).catch(nothing);
      const reply = again.node === first.node && (await this.#exchange(call, again).catch(nothing));
      again.end();
      if (reply) return reply;
      await pause(backoffOf(failures), call.signal);
    }
    throw this.#lost(call.message);
  }

  async #exchange(call: Try, peer: Peer): Promise<Reply> {
    const isKept = peer === this.#peer;
    const connection = (isKept ? this.#freeConnection() : undefined) ?? (await this.#connect(peer));
    const patience = (call.waits ?? this.timeout) + (call.prepare ? HELD : 0);
    const request = peer.frame(call.message);
    const forget = call.signal && onAbort(call.signal, () => connection.close());
    call.peer = peer;
    let isOver = false;
    const extend = async () => {
      const more = await this.#timeBeyondDefault(peer).catch(() => 0);
      if (more > 0 && !isOver) connection.waitFor(more + ASKED_AHEAD);
    };
    const mayGrow = call.waits === undefined && this.timeout === DEFAULT_TIMEOUT;
    const cancel = mayGrow && after(patience + MARGIN - ASKED_AHEAD, () => void extend(), false);
    try {
      const reply = await connection.ask(request, patience + MARGIN);
      const isStale = peer.isStale?.(reply, request);
      if (isStale || !isKept) connection.close();
      if (isStale) throw new Broken(reply.status !== 401);
      connection.idleSince = performance.now();
      if (connection.isOpen) this.#idle.push(connection);
      return reply;
    } catch (error) {
      if (!(error instanceof Late)) throw error;
      const hint = "raise the option timeout, and check that the node's process is not paused";
      const message = `the node at ${peer.address} did not respond within ${patience} ms`;
      throw new TimedOut(message, { hint, changed: "unknown" });
    } finally {
      isOver = true;
      if (cancel) cancel();
      forget?.();
    }
  }

  /** The node lets a default timeout grow to ten of its longest round trips, up to a minute. */
  async #timeBeyondDefault(peer: Peer): Promise<number> {
    const connection = await this.#connect(peer);
    try {
      const request = peer.frame({ method: "GET", target: "/v1/members" });
      const reply = await connection.ask(request, ASKED_AHEAD, false);
      const { items } = documentIn(reply) as { items: Member[] };
      const farthest = Math.max(0, ...items.map((each) => each.round_trip_us ?? 0)) / 1000;
      return Math.min(10 * farthest, 60_000) - DEFAULT_TIMEOUT;
    } finally {
      connection.close();
    }
  }

  /** The one that was used last, so that the others fall idle and are closed. */
  #freeConnection(): Connection | undefined {
    const oldest = performance.now() - IDLE_MAX;
    while ((this.#idle[0]?.idleSince ?? oldest) < oldest) this.#idle.shift()?.close();
    let connection = this.#idle.pop();
    while (connection && !connection.isOpen) connection = this.#idle.pop();
    return connection;
  }

  async #connect(peer: Peer): Promise<Connection> {
    const connection = new Connection(await peer.dial(), (x) => this.#connections.delete(x));
    this.#connections.set(connection, peer);
    if (this.isClosed || peer.hasEnded) connection.close();
    return connection;
  }

  #currentPeer(): Peer | Promise<Peer> {
    if (this.isClosed) throw closed();
    if (this.#peer && !this.#peer.hasEnded) return this.#peer;
    // The heartbeats are no work of the handler whose call has needed a node.
    const find = () => this.#findPeer().finally(() => (this.#finding = undefined));
    return (this.#finding ??= scopes.run(undefined, find));
  }

  async #findPeer(): Promise<Peer> {
    if (!this.#url) return (this.#peer = await findLocalPeer(this.#wanted));
    const last = this.#peer as RemotePeer | undefined;
    const peer = (this.#peer = await findRemotePeer(this.#url, last));
    peer.onEnded = () => {
      for (const [connection, own] of this.#connections) if (own === peer) connection.close();
    };
    if (this.isClosed) peer.end();
    if (last && last.node !== peer.node) {
      this.log(`moved from the node at ${last.address} to ${peer.address}`);
    }
    return peer;
  }

  #lost({ method, target }: Request): ConnectionLost {
    const cause =
      this.isClosed ? CLOSED : `the node at ${this.address} closed the connection`;
    const message = `${cause} during ${method} ${target.replace(/\?.*/, "")}`;
    const hint = "it may have taken effect; check before you repeat it";
    return new ConnectionLost(message, { hint, changed: "unknown" });
  }
}

/** A mark is stored like a key. */
function writesKey({ method, target }: Request): boolean {
  return method !== "GET" && /^\/v1\/(state|marks)/.test(target);
}

function closed(): NodeUnreachable {
  return new NodeUnreachable(CLOSED, { hint: "connect again" });
}
