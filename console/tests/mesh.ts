// A real `starling dev -n 5` in a temporary directory, and requests to its nodes' sockets.
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type * as Api from "../src/openapi";

/** Milliseconds for something that must happen, however slow the machine is. */
export const PATIENCE = 90_000;
export const VIEWER = "dana";

const PROGRAM = process.env.STARLING_PROGRAM ?? "starling";

type Fields = Record<string, unknown>;
type Stop = () => void;
type Handlers<T> = Record<string, (data: T) => Promise<unknown>>;

/** Returns the first result that is truthy. An exception counts as "not yet". */
export async function until<T>(what: string, attempt: () => Promise<T>): Promise<NonNullable<T>> {
  const deadline = performance.now() + PATIENCE;
  let cause: unknown = "";
  while (performance.now() < deadline) {
    try {
      const result = await attempt();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
    await sleep(100);
  }
  throw new Error(`timed out waiting for ${what} ${cause}`);
}

export class Mesh {
  readonly directory = mkdtempSync(`${tmpdir()}/starling-`);
  /** The unused link that `starling dev` printed. */
  link = "";
  private readonly env = { PATH: process.env.PATH, XDG_RUNTIME_DIR: this.directory };
  private readonly children: ChildProcess[] = [];
  private sockets: string[] = [];

  async start(): Promise<void> {
    const words = ["dev", "-n", "5", "--as", VIEWER, "--dir", `${this.directory}/data`];
    const up = await this.launch<{ console: string; items: { socket: string }[] }>(words);
    this.link = up.console;
    this.sockets = up.items.map((node) => node.socket);
  }

  async stop(): Promise<void> {
    for (const child of this.children.reverse()) {
      if (child.exitCode === null && child.kill()) await once(child, "exit");
    }
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Starts a command that keeps running, and returns the JSON document that it prints first. */
  private async launch<T>(words: string[]): Promise<T> {
    const child = spawn(PROGRAM, [...words, "--json", "-q"], {
      env: this.env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.children.push(child);
    let printed = "";
    for await (const line of createInterface(child.stdout)) {
      printed += line;
      if (/^(\{.*)?\}$/.test(line)) return JSON.parse(printed);
    }
    throw new Error(`starling ${words.join(" ")} ended after printing: ${printed}`);
  }

  /** Starts `starling console`, and returns its link. */
  async console(...options: string[]): Promise<string> {
    return (await this.launch<{ url: string }>(["console", ...options])).url;
  }

  async run(...words: string[]): Promise<string> {
    const options = { env: this.env, cwd: this.directory };
    return (await promisify(execFile)(PROGRAM, words, options)).stdout;
  }

  private send(route: string, fields: Fields, node: number): Promise<IncomingMessage> {
    const [method, path] = route.split(" ");
    const query = new URLSearchParams(fields as Record<string, string>);
    // Node.js sends the body of a DELETE without its length, which breaks the next request.
    const inQuery = method === "GET" || method === "DELETE";
    const target = inQuery ? `${path}?${query}` : path;
    return new Promise((resolve, reject) => {
      request({ socketPath: this.sockets[node - 1], method, path: target }, resolve)
        .on("error", reject)
        .end(inQuery ? undefined : JSON.stringify(fields));
    });
  }

  /**
   * Sends a request such as "PUT /v1/state/a". A busy machine can make a node time out, so it
   * repeats a request that gets 503 or 504.
   */
  async ask<T>(route: string, fields: Fields = {}, node = 1): Promise<T> {
    const { status, body } = await until(route, async () => {
      const response = await this.send(route, fields, node);
      const answer = { status: response.statusCode, body: await text(response) };
      if (answer.status === 503 || answer.status === 504) throw new Error(answer.body);
      return answer;
    });
    if (status !== 200) throw new Error(`${route}: ${status} ${body}`);
    return JSON.parse(body);
  }

  /** Passes the data of each event to the handler of its name, until the result is called. */
  async follow<T>(route: string, fields: Fields, node: number, on: Handlers<T>): Promise<Stop> {
    const response = await this.send(route, fields, node);
    if (response.statusCode !== 200) throw new Error(`${route}: ${await text(response)}`);
    let name = "";
    const lines = createInterface(response).on("error", () => lines.close());
    lines.on("line", (line) => {
      if (line.startsWith("event: ")) name = line.slice(7);
      if (!line.startsWith("data: ")) return;
      // The tests wait for the handler's effect, so this report only explains their failure.
      on[name]?.(JSON.parse(line.slice(6))).catch((error) => console.warn(`${route}: ${error}`));
    });
    return () => response.destroy();
  }

  serve<T>(worker: Fields, node: number, on: Handlers<T>): Promise<Stop> {
    return this.follow("GET /v1/serve", worker, node, on);
  }

  /** Asks a question at the last node, and returns its id once the first node has it. */
  async question(fields: Fields): Promise<string> {
    const common = { agent: "support", options: ["yes", "no"] };
    const { id } = await this.ask<Api.HumanQuestion>(
      "POST /v1/questions",
      { ...common, ...fields },
      5,
    );
    await until("the question", () => this.ask(`GET /v1/questions/${id}`));
    return id;
  }
}
