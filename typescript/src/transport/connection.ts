// HTTP/1.1 on one socket: requests one after another, or one stream of server-sent events.
//
// node:http would cost more than all the rest of a step, and a node needs little of the protocol.

import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { errorOf } from "../errors.js";
import { after } from "../timing.js";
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

/** The node has not read the request. */
class Unsent extends Broken {
  constructor() {
    super(false);
  }
}

/** The response has not come in time. */
export class Late extends Broken {}

/** The document of a reply. A reply that is an error is thrown. */
export function documentIn({ status, isJson, body }: Reply): unknown {
  const document = isJson && body ? decode(body) : body;
  if (status < 300) return document;
  throw errorOf(document, status);
}

export class Connection {
  isOpen = true;
  idleSince = 0;
  #input: Buffer = Buffer.alloc(0); // an incomplete head, or line with the size of a chunk
  #head?: Reply;
  #framing: "length" | "chunks" | "trailer" | "close" = "length";
  #left = 0; // bytes of the body, or of its current chunk
  #closes = false;
  #body: Buffer[] = [];
  #early?: Reply; // a node with too many connections responds before the request
  #answer?: { resolve(reply: Reply): void; reject(error: Broken): void };
  #cancelTimer?: () => void;
  #stream?: PassThrough;

  constructor(private readonly socket: Socket, onClosed?: (connection: Connection) => void) {
    socket.on("data", (data: Buffer) => this.#read(data));
    socket.on("end", () => {
      if (this.#head && this.#framing === "close") this.#finish(this.#head);
      this.close();
    });
    // A full node closes idle connections. A Unix socket reports these errors only if the other end
    // has closed without reading everything, so the request had no effect.
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      const isLocal = !("encrypted" in socket);
      if (isLocal && (code === "EPIPE" || code === "ECONNRESET")) this.close(Unsent);
    });
    socket.on("close", () => {
      this.close();
      onClosed?.(this);
    });
  }

  /** A connection keeps the process alive only while a `wanted` request is open. */
  ask(request: string, patience = Infinity, wanted = true): Promise<Reply> {
    if (this.#early) return Promise.resolve(this.#early);
    if (!this.isOpen) return Promise.reject(new Unsent());
    return new Promise((resolve, reject) => {
      this.#answer = { resolve, reject };
      if (patience < Infinity) this.#cancelTimer = after(patience, () => this.close(Late), false);
      if (wanted) this.socket.ref();
      this.socket.write(request);
    });
  }

  /** The open request now has this much time left. */
  waitFor(patience: number): void {
    if (!this.#answer) return;
    this.#cancelTimer?.();
    this.#cancelTimer = after(patience, () => this.close(Late), false);
  }

  /**
   * Yields "opened", which comes from this package, and then the events. It returns the reply that
   * ends the stream, and throws Broken if the connection ends first.
   */
  async *events(request: string): AsyncGenerator<StreamEvent, Reply> {
    const stream = new PassThrough({ encoding: "utf8" }).on("drain", () => this.socket.resume());
    this.#stream = stream;
    const reply = this.ask(request);
    void reply.catch(() => undefined).then(() => stream.end());
    let rest = "";
    for await (const text of stream as AsyncIterable<string>) {
      rest += text;
      if (!text.includes("\n")) continue; // a long event is searched only once
      const events = rest.split("\n\n");
      rest = events.pop() ?? "";
      for (const each of events.map(eventIn)) if (each.event || each.data) yield each;
    }
    return reply;
  }

  /** Lets a remote node release the stream's lease at once, instead of at its expiry. */
  sayGoodbye(): void {
    if (this.isOpen) this.socket.write("\n");
  }

  close(Why: new () => Broken = Broken): void {
    this.isOpen = false;
    this.#cancelTimer?.();
    this.socket.destroy();
    this.#answer?.reject(new Why());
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
      else if (this.#framing === "trailer") {
        if (!text) this.#finish(this.#head);
      } else if (text && !(this.#left = parseInt(text, 16))) this.#framing = "trailer";
    }
    this.#input = data;
  }

  #readHead(text: string): void {
    const status = Number(text.slice(9, 12));
    const head = (this.#head = { status, isJson: /\ncontent-type:.*json/.test(text), body: "" });
    const hasNoBody = status === 204 || status === 304;
    const length = hasNoBody ? "0" : /\ncontent-length: *(\d+)/.exec(text)?.[1];
    const isChunked = !length && /\ntransfer-encoding: *chunked/.test(text);
    this.#framing = length ? "length" : isChunked ? "chunks" : "close";
    this.#left = isChunked ? 0 : Number(length ?? Infinity);
    this.#closes = /\nconnection: *close/.test(text);
    if (status === 200) this.#stream?.write("event: opened\n\n");
    if (length === "0") this.#finish(head);
  }

  #take(head: Reply, part: Buffer): void {
    if (!this.#stream || head.status !== 200) this.#body.push(part);
    else if (!this.#stream.write(part)) this.socket.pause(); // the node waits for a slow reader
    if (!this.#left && this.#framing === "length") this.#finish(head);
  }

  #finish(reply: Reply): void {
    const parts = this.#body.splice(0);
    reply.body = String(parts.length === 1 ? parts[0] : Buffer.concat(parts));
    if (this.#answer) this.#answer.resolve(reply);
    else this.#early = reply;
    this.#answer = this.#head = undefined;
    this.#cancelTimer?.();
    this.socket.unref();
    if (this.#closes) this.close();
  }
}

function eventIn(text: string): StreamEvent {
  const lines = text.split("\n");
  const field = (name: string): string =>
    lines.filter((x) => x.startsWith(name)).map((x) => x.slice(name.length)).join("");
  const [event, data, id] = [field("event: "), field("data: "), field("id: ")];
  return { event, data: data ? decode(data) : undefined, ...(id ? { id } : {}) };
}
