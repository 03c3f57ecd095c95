// The node that a transport uses.

import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { NodeUnreachable } from "../errors.js";
import { after } from "../timing.js";
import type { Reply } from "./connection.js";

const DIAL_WITHIN = 5000;

export interface Request {
  method: string;
  /** The path and the query. */
  target: string;
  /** Each line ends with CRLF. */
  headers?: string;
  /** JSON text. */
  body?: string;
}

/** A node on this machine. RemotePeer adds what one on another machine needs. */
export class Peer {
  /** The session with it is over, so its connections are of no use. */
  hasEnded = false;
  /** sinceBoot() minus the node's clock, never too large. */
  clockOffset = 0;

  constructor(readonly address: string) {}

  dial(): Promise<Socket> {
    const socket = connect({ path: this.address });
    return connected(socket, "connect", DIAL_WITHIN).catch((cause: unknown) => {
      const hint = "start the node, or select another with the option node";
      throw new NodeUnreachable(`no node is listening on ${this.address}`, { hint, cause });
    });
  }

  /** The text of the whole request. */
  frame({ method, target, headers = "", body }: Request, own = "Host: localhost\r\n"): string {
    const head = `${method} ${target} HTTP/1.1\r\n${own}${headers}`;
    if (body === undefined) return `${head}\r\n`;
    const length = Buffer.byteLength(body);
    return `${head}Content-Type: application/json\r\nContent-Length: ${length}\r\n\r\n${body}`;
  }

  /** Whether a new connection may get another reply, as with a token that has been renewed. */
  isStale?(reply: Omit<Reply, "isJson">, request: string): boolean;
}

/** Returns when the socket emits the event. Its later errors only close it. */
export async function connected<S extends Socket>(socket: S, event: string, ms: number) {
  socket.on("error", () => undefined);
  await once(socket, event).finally(after(ms, () => socket.destroy(new Error("no response"))));
  return socket;
}
