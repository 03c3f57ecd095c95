// A mesh of real nodes for tests: `starling dev` in a temporary folder.
//
// Invariants:
//   I1  The nodes, and the commands that control them, see no STARLING_* variable of the caller,
//       and have their own runtime folder. They neither find another mesh, nor are found by it.
//   I2  No process and no file outlives the test process, even if that is killed.

import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import type { Agent, AgentOptions } from "../agent.js";
import { errorOf, Failed, Invalid, NodeNotFound } from "../errors.js";
import { connect, type Mesh } from "../mesh.js";
import { checkOptions, type Duration, milliseconds } from "../options.js";
import { backoffOf, pause } from "../timing.js";

const PATIENCE = 60_000; // for something that must happen, however busy the machine is
const NODES_MAX = 64;
const TEMPORARY_PATH_MAX = 50; // bytes; the path of a socket has at most 100

// I2: the shell stops the mesh when its input ends, which it does when the test process dies.
const GUARD = `
"$@" </dev/null & mesh=$!
exec >&- 2>&-
read -r line
kill "$mesh"
wait "$mesh"
command -p rm -rf -- "$0"
`;

/** A node of a private mesh. `pid` is 0 while it is down. */
export interface PrivateNode {
  name: string;
  pid: number;
  running: boolean;
  socket: string;
  /** The path of its log. */
  log: string;
}

/** Options of a client, whose `node` is a number from 1. */
export type PrivateOptions = Omit<AgentOptions, "node" | "url"> & { node?: number };

/**
 * A new, empty mesh that only its creator can find. Its nodes are numbered from 1.
 *
 * @example
 * const mesh = await PrivateMesh.start({ nodes: 1 });
 * await mesh.serve(agent);
 * const client = await mesh.connect();
 * await mesh.close();
 */
export class PrivateMesh {
  /** It holds all data and logs, until `close()`. */
  readonly folder: string;
  /** With these variables, a child process finds only this mesh. */
  readonly environment: NodeJS.ProcessEnv;
  readonly #program = process.env.STARLING_PROGRAM || "starling";
  readonly #guard: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #ended: Promise<unknown>;
  readonly #clients: (() => Promise<void>)[] = []; // each ends one
  #sockets: string[] = [];
  #faults: string[][] = []; // the commands since the last heal()

  private constructor(nodes: number) {
    const base = Buffer.byteLength(tmpdir()) <= TEMPORARY_PATH_MAX ? tmpdir() : "/tmp";
    this.folder = mkdtempSync(join(base, "starling-"));
    const [run, state] = [join(this.folder, "run"), join(this.folder, "state")];
    for (const folder of [run, state]) mkdirSync(folder, { mode: 0o700 });
    const inherited =
      Object.entries(process.env).filter(([x]) => !/^STARLING_(?!PROGRAM$)/.test(x));
    const own = { XDG_RUNTIME_DIR: run, XDG_STATE_HOME: state };
    this.environment = { ...Object.fromEntries(inherited), ...own };
    const command = [this.#program, "dev", "--nodes", String(nodes), "--json"];
    // Ctrl-C interrupts the test, whose cleanup needs the mesh.
    const options = { env: this.environment, detached: true };
    this.#guard = spawn("/bin/sh", ["-c", GUARD, this.folder, ...command], options);
    this.#ended = once(this.#guard, "exit");
  }

  /**
   * Starts three nodes, or so many, and returns when they are ready. STARLING_PROGRAM names the
   * `starling` program, unless it is on the PATH.
   */
  static async start(options: { nodes?: number } = {}): Promise<PrivateMesh> {
    checkOptions("PrivateMesh.start", options, ["nodes"]);
    const { nodes = 3 } = options;
    if (!Number.isInteger(nodes) || nodes < 1 || nodes > NODES_MAX) {
      throw new Invalid(`invalid nodes: ${nodes}, expected 1 to ${NODES_MAX}`, { field: "nodes" });
    }
    const mesh = new PrivateMesh(nodes);
    try {
      mesh.#sockets = (await mesh.#readSummary()).map((node) => node.socket);
    } catch (error) {
      await mesh.close();
      throw error;
    }
    mesh.#keepProcess(false);
    return mesh;
  }

  /** `starling dev` prints it when the nodes are ready, or exits after 15 seconds. */
  #readSummary(): Promise<PrivateNode[]> {
    let [text, log] = ["", ""];
    return new Promise((resolve, reject) => {
      const { stdout, stderr } = this.#guard;
      stderr.setEncoding("utf8").on("data", (more: string) => (log = (log + more).slice(-2000)));
      stdout.setEncoding("utf8").on("data", (more: string) => {
        const { items } = Object(parsed((text += more))) as { items?: PrivateNode[] };
        if (items) resolve(items);
      });
      void Promise.all([once(stdout, "end"), once(stderr, "end")]).then(() => {
        const hint = "install the starling program, or name it in STARLING_PROGRAM";
        const message = `the private mesh did not start: ${(text + log).trim()}; ${hint}`;
        reject(new Failed(message, { hint, code: "dev_failed" }));
      }, reject);
    });
  }

  /** The address of a node, for the option `node` or `--node`. */
  address(node = 1): string {
    const socket = this.#sockets[node - 1];
    if (socket) return `unix:${socket}`;
    const hint = `use a number from 1 to ${this.#sockets.length}`;
    throw new NodeNotFound(`the private mesh has no node ${node}`, { hint });
  }

  /** Returns a client, which is closed with the mesh. */
  async connect(name = "test", options: Omit<PrivateOptions, "grace"> = {}): Promise<Mesh> {
    const client = await connect(name, { ...options, node: this.address(options.node) });
    this.#clients.push(() => client.close());
    return client;
  }

  /**
   * Starts an agent at a node, whichever node it was made for, and stops it with the mesh.
   *
   * An agent starts once, so share the mesh between tests, or make the agent in a function.
   */
  async serve(agent: Agent, options: { node?: number } = {}): Promise<void> {
    checkOptions("PrivateMesh.serve", options, ["node"]);
    agent.redirect(this.address(options.node));
    this.#clients.push(() => agent.stop({ grace: 0 }));
    await agent.start();
  }

  /** Runs a `starling` command against this mesh. A command that fails throws nothing. */
  run(...words: string[]): Promise<{ status: number | null; stdout: string; stderr: string }> {
    return new Promise((resolve) => {
      const options = { env: this.environment, maxBuffer: Infinity };
      const child = execFile(this.#program, words, options, (_error, stdout, stderr) =>
        resolve({ status: child.exitCode, stdout, stderr }));
      child.stdin?.end();
    });
  }

  async nodes(): Promise<PrivateNode[]> {
    return (await this.#must<{ items: PrivateNode[] }>("dev", "nodes")).items;
  }

  /** Partitions a node from another, or from all, until `heal()`. It still serves its clients. */
  cut(node: number, other?: number): Promise<void> {
    return this.#inject("cut", other === undefined ? [node] : [node, other]);
  }

  /** Delays each direction between two nodes until `heal()`. */
  slow(node: number, other: number, delay: Duration): Promise<void> {
    return this.#inject("slow", [node, other], `${milliseconds("delay", delay)}ms`);
  }

  /** Kills a node with SIGKILL. It keeps its data, and is down until `restart()` or `heal()`. */
  async kill(node: number): Promise<void> {
    const pid = await this.#pidOf(node);
    if (!pid) return;
    process.kill(pid, "SIGKILL");
    await until(`node ${node} to exit`, async () => (await this.#pidOf(node)) !== pid);
  }

  /** Starts a node again, and returns when it accepts clients. Cuts and delays remain. */
  async restart(node: number): Promise<void> {
    const pid = await this.#pidOf(node);
    await this.#must("dev", "restart", `dev-${node}`, "--after", "0ms");
    await until(`node ${node} to exit`, async () => !pid || (await this.#pidOf(node)) !== pid);
    await until(`node ${node} to start`, async () => (await this.#statesAt(node)).length > 0);
    for (const fault of this.#faults) await this.run("dev", ...fault); // it may name a dead node
  }

  /** Ends all faults, and returns when every node sees all the others as alive. */
  async heal(): Promise<void> {
    this.#faults = [];
    const nodes = await this.nodes();
    for (const [index, { running }] of nodes.entries()) if (!running) await this.restart(index + 1);
    await this.#must("dev", "heal");
    for (const index of nodes.keys()) {
      await until("the nodes to find each other", async () =>
        (await this.#statesAt(index + 1)).filter((x) => x === "alive").length === nodes.length);
    }
  }

  /** Stops the agents, clients and nodes, and deletes the mesh's files. */
  async close(): Promise<void> {
    this.#keepProcess(true);
    try {
      await Promise.all(this.#clients.splice(0).map((end) => end()));
    } finally {
      this.#guard.stdin.end();
      await this.#ended;
    }
  }

  /** A mesh that a test forgets to close must not keep the test runner alive. */
  #keepProcess(keeps: boolean): void {
    const { stdin, stdout, stderr } = this.#guard;
    const pipes = [stdin, stdout, stderr] as Socket[];
    for (const each of [this.#guard, ...pipes]) each[keeps ? "ref" : "unref"]();
  }

  async #pidOf(node: number): Promise<number | undefined> {
    this.address(node);
    return (await this.nodes())[node - 1]?.pid;
  }

  /** It is empty if the node does not respond. */
  async #statesAt(node: number): Promise<string[]> {
    const { stdout } = await this.run("members", "--node", this.address(node), "--json");
    const { items = [] } = Object(parsed(stdout)) as { items?: { state: string }[] };
    return items.map((member) => member.state);
  }

  async #inject(verb: string, nodes: number[], ...more: string[]): Promise<void> {
    for (const node of nodes) this.address(node);
    const fault = [verb, ...nodes.map((node) => `dev-${node}`), ...more];
    await this.#must("dev", ...fault);
    this.#faults.push(fault);
  }

  async #must<T>(...words: string[]): Promise<T> {
    const done = await this.run(...words, "--json", "--timeout", `${PATIENCE}ms`);
    if (done.status === 0) return JSON.parse(done.stdout) as T;
    const said = parsed(done.stderr);
    throw said ? errorOf(said) : new Failed(`starling ${words.join(" ")} failed: ${done.stderr}`);
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (let [waited, count] = [0, 0]; !(await holds()); waited += backoffOf(count++)) {
    if (waited > PATIENCE) {
      const hint = "read the logs that nodes() lists";
      throw new Failed(`the private mesh has waited a minute for ${what}`, { hint });
    }
    await pause(backoffOf(count));
  }
}
