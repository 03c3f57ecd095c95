// A session with one node on another machine: the choice of that node, and the heartbeats.
//
//     the first node that responds ──> heartbeats ──one fails, or end()──> ended
//
// Invariants:
//   I1  The token is sent only after the certificate was checked.
//   I2  All connections of a session lead to one numeric address, and so to one node.

import { createHash } from "node:crypto";
import { lookup } from "node:dns/promises";
import { isIP, type Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { NodeUnreachable, NotReady, ServerUntrusted, StarlingError } from "../errors.js";
import type { Endpoints } from "../generated/routes.js";
import { after, sinceBoot } from "../timing.js";
import { randomId } from "../values.js";
import { Connection, documentIn, Late, type Reply } from "./connection.js";
import { type Address, addressOf, type ConnectionString } from "./connection_string.js";
import { connected, Peer, type Request } from "./peer.js";

const HEARTBEATS = 5; // in one term
const QUICK = 1000; // milliseconds that a node gets in the first round
const DRIFT = 0.0005; // the most by which two clocks differ in speed
const SLOWNESS_MAX = 8;
const CALM = 30; // heartbeats after which the patience is normal again

export class RemotePeer extends Peer {
  override clockOffset = -Infinity;
  node = "";
  /** Multiplies the patience, so that a request that stalls each node does not move for ever. */
  slowness = 1;
  onEnded?: () => void;
  readonly #parts: Address;
  readonly #headers: string;
  #heart?: Connection;
  #cancelTimer?: () => void;
  #sampled = sinceBoot();

  constructor(private readonly url: ConnectionString, address: string, readonly ip: string) {
    super(address);
    this.#parts = addressOf(address) as Address; // a connection string has only valid ones
    this.#headers = `Host: ${address.replace(/\/.*/, "")}\r\n` +
      `Starling-Session: ${randomId()};term=${url.term}\r\n`;
  }

  async begin(patience: number, mustBeReady: boolean): Promise<this> {
    try {
      const greeting = await this.#heartbeat("/v1/endpoints", patience);
      if (mustBeReady && !greeting.ready) throw new NotReady("it has not joined its mesh");
      this.node = greeting.node;
    } catch (error) {
      this.end();
      throw error;
    }
    this.#schedule(1);
    return this;
  }

  end(): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.#cancelTimer?.();
    this.#heart?.close();
    this.onEnded?.();
  }

  override async dial(): Promise<Socket> {
    try {
      return await this.#secure(this.url.term / 4 * this.slowness);
    } catch (cause) {
      // The node may have renewed its key, which it can name over the verified connection.
      if (cause instanceof ServerUntrusted) {
        await this.#heartbeat("/v1/endpoints", QUICK).catch(() => undefined);
      }
      this.end();
      const message = `the node at ${this.address} is not reachable: ${textOf(cause)}`;
      throw new NodeUnreachable(message, { hint: "retry later", cause });
    }
  }

  override frame(message: Request): string {
    const target = underPrefix(this.#parts.prefix, message.target);
    return super.frame({ ...message, target }, this.#headers + this.#authorization());
  }

  override isStale({ status, body }: Omit<Reply, "isJson">, request: string): boolean {
    if (status === 401) return !request.includes(this.#authorization(0));
    // The node's own errors all have `changed`, so this is a proxy that has lost the node.
    return status >= 502 && status <= 504 && !body.includes('"changed"');
  }

  #authorization(age?: number): string {
    return `Authorization: Bearer ${this.url.token(age)}\r\n`;
  }

  /** I1 */
  async #secure(patience: number): Promise<TLSSocket> {
    const { host, port } = this.#parts;
    const servername = isIP(host) ? undefined : host;
    const secureContext = this.url.context;
    const options = { host: this.ip, port, servername, secureContext, rejectUnauthorized: false };
    const socket = await connected(connect(options), "secureConnect", patience);
    const { pins, needsPin } = this.url;
    const key = socket.getPeerX509Certificate()?.publicKey.export({ type: "spki", format: "der" });
    const isPinned = key && pins.includes(createHash("sha256").update(key).digest("base64url"));
    if (isPinned || (socket.authorized && !needsPin)) return socket.setNoDelay();
    socket.destroy();
    if (needsPin) throw new ServerUntrusted("its certificate matches no pin");
    throw new ServerUntrusted(`its certificate is not valid: ${String(socket.authorizationError)}`);
  }

  #schedule(beat: number): void {
    const run = async (): Promise<void> => {
      if (beat === CALM) this.slowness = 1;
      const path = beat % HEARTBEATS ? "/v1/endpoints?max=0" : "/v1/endpoints";
      try {
        await this.#heartbeat(path, this.url.term / 4 * this.slowness);
      } catch (error) {
        // After any other refusal the node is alive, and the client's own calls report it.
        const isAlive = error instanceof StarlingError && !(error instanceof ServerUntrusted);
        if (!isAlive || error.code === "disk_stalled") this.end();
      }
      if (!this.hasEnded) this.#schedule(beat + 1);
    };
    this.#cancelTimer = after(this.url.term / HEARTBEATS, () => void run(), false);
  }

  async #heartbeat(target: string, patience: number): Promise<Endpoints> {
    if (!this.#heart?.isOpen) {
      // A proxy closes connections now and then, but by now the session may have expired.
      if (this.#heart && sinceBoot() - this.#sampled > this.url.term / 2) throw new Error("late");
      this.#heart = new Connection(await this.#secure(patience));
      if (this.hasEnded) this.#heart.close();
    }
    const [sent, request] = [sinceBoot(), this.frame({ method: "GET", target })];
    const reply = await this.#heart.ask(request, patience, !this.node).catch((error: unknown) => {
      if (error instanceof Late) this.slowness = Math.min(2 * this.slowness, SLOWNESS_MAX);
      throw error;
    });
    if (reply.status !== 401 && this.isStale(reply, request)) throw new Error("its proxy failed");
    const document = documentIn(reply) as Endpoints;
    if (typeof document.boot_ms !== "number") throw new Error("it is not a Starling node");
    // The node reads its clock after this machine, so each sample is a lower bound.
    const earlier = this.clockOffset - (sent - this.#sampled) * DRIFT;
    this.clockOffset = Math.max(earlier, sent - document.boot_ms - 1);
    this.#sampled = sent;
    this.url.learn(document.items);
    return document;
  }
}

/**
 * Returns a session with the first node that responds. The node of the `last` session comes last.
 * The first round passes over nodes that are slow or still joining.
 */
export async function findRemotePeer(
  url: ConnectionString, last?: RemotePeer,
): Promise<RemotePeer> {
  const causes = new Map<string, unknown>();
  url.token(0);
  const isLast = (address: string): number => Number(address === last?.address);
  for (const isQuick of [true, false]) {
    const patience = Math.min(url.term / 4, isQuick ? QUICK : Infinity);
    for (const address of [...url.addresses].sort((a, b) => isLast(a) - isLast(b))) {
      const note = (cause: unknown): undefined => {
        if (!(causes.get(address) instanceof StarlingError)) causes.set(address, cause);
      };
      const found = await lookup(addressOf(address)?.host ?? "", { all: true }).catch(note);
      for (const { address: ip } of found ?? []) {
        const peer = await new RemotePeer(url, address, ip).begin(patience, isQuick).catch(note);
        if (peer) return Object.assign(peer, { slowness: last?.slowness ?? 1 });
      }
    }
  }
  for (const cause of causes.values()) {
    if (cause instanceof StarlingError && cause.code.startsWith("token_")) throw cause;
  }
  const listed = [...causes].map(([address, cause]) => `${address}: ${textOf(cause)}`).join("; ");
  // After a failure, a new machine may have an old address.
  if (!last && [...causes.values()].some((cause) => cause instanceof ServerUntrusted)) {
    const hint = url.pins.length ? "compare the pins with starling endpoints, run on a node" :
      "add a pin to the connection string, or name the authority's certificate in SSL_CERT_FILE";
    const message = `no node could be verified, so the token was not sent: ${listed}`;
    throw new ServerUntrusted(message, { hint });
  }
  const hint = "check the network, and that the nodes run with --api";
  throw new NodeUnreachable(`no node of the connection string is reachable: ${listed}`, { hint });
}

/**
 * A proxy that removes a prefix decodes %2F and merges slashes, which would name another key. So
 * %20 to %2F are encoded a second time, and the parameter `recoded` tells the node to undo that.
 */
function underPrefix(prefix: string, target: string): string {
  if (!prefix) return target;
  const [given = "", query] = target.split("?");
  const path = given.replaceAll("/.", "/%2E");
  if (!path.includes("%2")) return prefix + target;
  return `${prefix}${path.replaceAll("%2", "%252")}?recoded=true${query ? `&${query}` : ""}`;
}

function textOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
