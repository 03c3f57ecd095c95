// HTTP/1.1 on one socket: requests one after another, or one stream of server-sent events.
//
// node:http would cost more than all the rest of a step, and a node needs little of the protocol.

import type { Socket } from "node:net";
import { StringDecoder } from "node:string_decoder";
import { errorOf } from "../errors.js";
import { Condition } from "../timing.js";
import { decode } from "../values.js";

export interface Reply {
  status: number;
  isJson: boolean;
  body: string;
}

export interface StreamEvent {
  event: string;
  data: unknown;
  id?: string;
}

/** The connection has ended before the response. */
export class Broken extends Error {
  constructor(readonly wasSent = true) {
    super("the connection was closed");
  }
}

const EMPTY = Buffer.alloc(0);
const EVENTS_MAX = 256; // that wait for their reader; then the node waits

/** The document of a reply. A reply that is an error is thrown. */
export function documentIn({ status, isJson, body }: Reply): unknown {
  const document = isJson && body ? decode(body) : body;
  if (status < 300) return document;
  throw errorOf(document, status);
}

export class Connection {
  isOpen = true;
  /** When the response is late. Whoever owns the connection looks at it. */
  deadline = Infinity;
  idleSince = 0;
  readonly #socket: Socket;
  #input: Buffer = EMPTY; // an incomplete head, or line with the size of a chunk
  #head?: Reply;
  #framing: "length" | "chunks" | "close" = "length";
  #left = 0; // bytes of the body, or of its current chunk
  #closes = false;
  #body: Buffer[] = [];
  #early?: Reply; // a node with too many connections responds before the request
  #answer?: { resolve(reply: Reply): void; reject(error: Broken): void };
  #stream?: EventReader;

  constructor(socket: Socket, onClosed: (connection: Connection) => void) {
    this.#socket = socket;
    socket.on("data", (data: Buffer) => this.#read(data));
    socket.on("error", () => undefined); // "close" follows
    socket.on("end", () => {
      if (this.#head && this.#framing === "close") this.#finish(this.#head);
      this.close();
    });
    socket.on("close", () => {
      this.close();
      onClosed(this);
    });
  }

  /** A connection keeps the process alive only while a `wanted` request is open. */
  ask(request: string, wanted = true): Promise<Reply> {
    if (this.#early) return Promise.resolve(this.#early);
    if (!this.isOpen) return Promise.reject(new Broken(false));
    return new Promise((resolve, reject) => {
      this.#answer = { resolve, reject };
      if (wanted) this.#socket.ref();
      this.#socket.write(request);
    });
  }

  /**
   * Yields "opened", which comes from this package, and then the events. It returns the reply that
   * ends the stream, and throws Broken if the connection ends first.
   */
  async *events(request: string): AsyncGenerator<StreamEvent, Reply> {
    const stream = (this.#stream = new EventReader());
    const reply = this.ask(request);
    const state = { isOver: false };
    void reply.catch(() => undefined).then(() => {
      state.isOver = true;
      stream.changed.notify();
    });
    for (;;) {
      await stream.changed.until(() => stream.events.length > 0 || state.isOver);
      if (!stream.events.length) return await reply;
      for (const each of stream.events.splice(0)) yield eventIn(each);
      this.#socket.resume();
    }
  }

  /** Lets a remote node release the stream's lease at once, instead of at its expiry. */
  sayGoodbye(): void {
    if (this.isOpen) this.#socket.write("\n");
  }

  close(): void {
    this.isOpen = false;
    this.#socket.destroy();
    this.#answer?.reject(new Broken());
    this.#answer = undefined;
  }

  #read(received: Buffer): void {
    let data = this.#input.length ? Buffer.concat([this.#input, received]) : received;
    while (data.length) {
      if (this.#head && this.#left) {
        const part = data.subarray(0, this.#left);
        data = data.subarray(part.length);
        this.#left -= part.length;
        this.#take(this.#head, part);
        continue;
      }
      const end = data.indexOf(this.#head ? "\r\n" : "\r\n\r\n");
      if (end < 0) break;
      const text = data.toString("latin1", 0, end);
      data = data.subarray(end + (this.#head ? 2 : 4));
      if (!this.#head) this.#readHead(text.trimStart().toLowerCase());
      else if (text && !(this.#left = parseInt(text, 16))) this.#finish(this.#head);
    }
    this.#input = data;
  }

  #readHead(text: string): void {
    const status = Number(text.slice(9, 12));
    const head = (this.#head = { status, isJson: /\ncontent-type:.*json/.test(text), body: "" });
    const length = status === 204 ? "0" : /\ncontent-length: *(\d+)/.exec(text)?.[1];
    const isChunked = !length && /\ntransfer-encoding: *chunked/.test(text);
    this.#framing = length ? "length" : isChunked ? "chunks" : "close";
    this.#left = isChunked ? 0 : Number(length ?? Infinity);
    this.#closes = /\nconnection: *close/.test(text);
    if (status === 200) this.#stream?.push("event: opened\n\n");
    if (length === "0") this.#finish(head);
  }

  #take(head: Reply, part: Buffer): void {
    if (this.#stream && head.status === 200) {
      this.#stream.push(part);
      if (this.#stream.events.length >= EVENTS_MAX) this.#socket.pause();
    } else {
      this.#body.push(part);
    }
    if (!this.#left && this.#framing === "length") this.#finish(head);
  }

  #finish(reply: Reply): void {
    const parts = this.#body.splice(0);
    reply.body = String(parts.length === 1 ? parts[0] : Buffer.concat(parts));
    if (this.#answer) this.#answer.resolve(reply);
    else this.#early = reply;
    this.#answer = this.#head = undefined;
    this.#socket.unref();
    if (this.#closes) this.close();
  }
}

/** Splits a stream into the texts of its events. */
class EventReader {
  readonly events: string[] = [];
  readonly changed = new Condition();
  readonly #decoder = new StringDecoder();
  #event = "";
  #line = "";

  push(data: Buffer | string): void {
    const lines = this.#decoder.write(data).split("\n");
    const rest = lines.pop() ?? "";
    for (const end of lines) {
      const line = this.#line + end;
      if (line && !line.startsWith(":")) this.#event += `${line}\n`;
      if (!line && this.#event) this.events.push(this.#event);
      if (!line) this.#event = "";
      this.#line = "";
    }
    this.#line += rest;
    this.changed.notify();
  }
}

function eventIn(text: string): StreamEvent {
  const found: StreamEvent = { event: "", data: undefined };
  let data = "";
  for (const line of text.split("\n")) {
    if (line.startsWith("data: ")) data += line.slice(6);
    else if (line.startsWith("event: ")) found.event = line.slice(7);
    else if (line.startsWith("id: ")) found.id = line.slice(4);
  }
  if (data) found.data = decode(data);
  return found;
}
