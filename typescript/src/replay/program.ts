// Runs the user's program in a process group of its own, so that no handler can end the check.

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { Failed } from "../errors.js";
import type { Assignment } from "../generated/routes.js";
import { Condition } from "../timing.js";
import {
  type Answer, type Greeting, messagesOn, send, SETTINGS, type Settings,
} from "./channel.js";
import type { Verdict } from "./verdicts.js";

const START_WITHIN = 60_000;
const ANSWER_WITHIN = 120_000; // beyond the timeouts of both passes, which invent results slowly

export class Program {
  readonly #folder = mkdtempSync("/tmp/starling-"); // the path of a socket must be short
  readonly #server = createServer((socket) => void this.#read(socket));
  readonly #process: ChildProcess;
  readonly #changed = new Condition();
  readonly #answers = new Map<string, Answer>();
  #greeting?: Greeting & { socket: Socket };
  #end = "";

  /** `preload` is the path of that module. */
  constructor(
    command: string[], preload: string, private readonly given: Omit<Settings, "socket">,
  ) {
    const [[file = "", ...words], socket] = [command, join(this.#folder, "replay")];
    this.#server.listen(socket);
    const env = {
      ...process.env,
      [SETTINGS]: JSON.stringify({ ...given, socket }),
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(preload)}`,
    };
    // Standard output belongs to the report.
    this.#process = spawn(file, words, { env, detached: true, stdio: ["ignore", 2, 2] })
      .on("error", (error) => this.#note(`cannot be started (${error.message})`))
      .on("exit", (code, signal) => this.#note(`has ended with ${signal ?? `status ${code}`}`));
  }

  /** Returns when the program has started its agent. */
  async greeting(): Promise<Greeting> {
    await this.#changed.until(() => Boolean(this.#greeting ?? this.#end), START_WITHIN);
    if (this.#greeting) return this.#greeting;
    const agent = this.given.agent === undefined ? "with skills" : `named "${this.given.agent}"`;
    const hint = "pass the command of a worker, whose code calls agent.run() or agent.start()";
    const end = this.#end || "has run for a minute";
    throw new Failed(`the program ${end}, and has started no agent ${agent}`, { hint });
  }

  async verdictOn(assignment: Assignment): Promise<Verdict> {
    const { id, key } = assignment;
    if (this.#greeting) send(this.#greeting.socket, assignment);
    const patience = 2 * this.given.timeout + ANSWER_WITHIN;
    await this.#changed.until(() => this.#answers.has(id) || this.#end !== "", patience);
    const answer = this.#answers.get(id);
    if (answer && this.#answers.delete(id)) return answer;
    const end = this.#end || "has stopped responding";
    const hint = "see its output; code outside steps must neither exit nor block";
    throw new Failed(`the program ${end} while it replayed tasks such as ${key || id}`, { hint });
  }

  kill(): void {
    try {
      if (this.#process.pid) process.kill(-this.#process.pid, "SIGKILL");
    } catch {
      // All its processes have ended.
    }
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** A server with several processes starts its agent in each, and the first one is checked. */
  async #read(socket: Socket): Promise<void> {
    for await (const message of messagesOn<Greeting | Answer>(socket)) {
      if ("verdict" in message) this.#answers.set(message.id, message);
      else this.#greeting ??= { ...message, socket };
      this.#changed.notify();
    }
    if (socket === this.#greeting?.socket) this.#note("has ended");
  }

  #note(end: string): void {
    this.#end ||= end;
    this.#changed.notify();
  }
}
