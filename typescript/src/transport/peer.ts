// What the transport needs of the node that it uses, on this machine or on another.

import type { Socket } from "node:net";
import { encode } from "../values.js";
import type { Reply } from "./connection.js";

export interface Message {
  method: string;
  /** The path and the query. */
  target: string;
  /** Each line ends with CRLF. */
  headers?: string;
  /** JSON text. */
  body?: string;
}

export interface Peer {
  readonly address: string;
  /** The session with it is over, so its connections are of no use. */
  readonly hasEnded: boolean;
  dial(): Promise<Socket>;
  /** The whole request. */
  frame(message: Message): string;
  /** Whether a new connection may get another reply, as with a token that has been renewed. */
  isStale(reply: Reply, request: string): boolean;
  /** Converts a time of the node's clock to one of sinceBoot() that is not later. */
  localTime(bootMs: number): number;
}

export function framed(message: Message, own: string): string {
  const { method, target, headers = "", body } = message;
  const head = `${method} ${target} HTTP/1.1\r\n${own}${headers}`;
  if (body === undefined) return `${head}\r\n`;
  const length = Buffer.byteLength(body);
  return `${head}Content-Type: application/json\r\nContent-Length: ${length}\r\n\r\n${body}`;
}

/** Resolves when the socket emits the event. */
export function connected<S extends Socket>(socket: S, event: string, ms: number): Promise<S> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => socket.destroy(new Error("no response in time")), ms);
    socket.once(event, () => {
      clearTimeout(timer);
      resolve(socket);
    });
    socket.once("error", (error) => {
      clearTimeout(timer);
      reject(error);
    });
  });
}

/** A path whose parts are percent-encoded, so that a slash in a name stays in the name. */
export function pathOf(...parts: string[]): string {
  return `/v1/${parts.map(segmentOf).join("/")}`;
}

export function segmentOf(name: unknown): string {
  if (typeof name === "string") return encodeURIComponent(name);
  throw new TypeError(`a key, name or id must be a string, but got the type ${typeof name}`);
}

/** A query with the fields that are not undefined. */
export function queryOf(fields: object): string {
  const pairs = Object.entries(fields).flatMap(([name, value]: [string, unknown]) => {
    const values: unknown[] = value === undefined ? [] : Array.isArray(value) ? value : [value];
    const text = values.map((each) => (typeof each === "string" ? each : encode(each))).join(",");
    return values.length ? [`${encodeURIComponent(name)}=${encodeURIComponent(text)}`] : [];
  });
  return pairs.length ? `?${pairs.join("&")}` : "";
}
