// A typed client of the node on this machine. `npm run build` generates api.ts.
import { execFileSync } from "node:child_process";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { Readable } from "node:stream";
import createClient, { type Client } from "openapi-fetch";
import type { components, paths } from "./api.js";

export type Schemas = components["schemas"];

/** An error response. Branch on `problem.name`, and check `problem.changed` before a retry. */
export class StarlingError extends Error {
  constructor(readonly problem: Schemas["Error"]) {
    super(`${problem.name}: ${problem.message} (${problem.hint})`);
  }
}

/** Uses the socket in STARLING_NODE (unix:PATH), or else the first node of `starling dev`. */
export function connect(): Client<paths> {
  const socketPath = process.env.STARLING_NODE?.replace(/^unix:/, "") || devSocket();
  return createClient<paths>({ baseUrl: "http://node", fetch: (r) => send(socketPath, r) });
}

/** The body of a successful response. Throws StarlingError for any other. */
export async function ok<T>(call: Promise<{ data?: T; error?: Schemas["Error"] }>): Promise<T> {
  const { data, error } = await call;
  if (error) throw new StarlingError(error);
  return data as T;
}

/** Decodes server-sent events. `T` is the schema of the stream, such as Schemas["WorkerStream"]. */
export async function* events<T>(body: ReadableStream<Uint8Array> | null): AsyncGenerator<T> {
  const decoder = new TextDecoder();
  let pending = "";
  for await (const chunk of body ?? []) {
    const blocks = (pending + decoder.decode(chunk, { stream: true })).split("\n\n");
    pending = blocks.pop() ?? "";
    for (const block of blocks) {
      const lines = block.split("\n");
      const field = (name: string) =>
        lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
      const data = field("data"); // a heartbeat has none
      if (data) yield { event: field("event"), id: field("id"), data: JSON.parse(data) } as T;
    }
  }
}

function devSocket(): string {
  const nodes = execFileSync("starling", ["dev", "nodes", "--json"], { encoding: "utf8" });
  return JSON.parse(nodes).items[0].socket;
}

// Node's own fetch cannot use a Unix socket, and gives up on a response after five minutes.
async function send(socketPath: string, request: Request): Promise<Response> {
  const { pathname, search } = new URL(request.url);
  const { method, signal } = request;
  const headers = Object.fromEntries(request.headers);
  const body = Buffer.from(await request.arrayBuffer());
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    httpRequest({ socketPath, path: pathname + search, method, headers, signal }, resolve)
      .on("error", reject)
      .end(body);
  });
  const init = { status: response.statusCode, headers: response.headers as Record<string, string> };
  if (init.status !== 304) return new Response(Readable.toWeb(response) as ReadableStream, init);
  response.resume();
  return new Response(null, init);
}
