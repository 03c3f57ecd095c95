// Real nodes for tests. STARLING_PROGRAM names the program; the default is the release build.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const PROGRAM = resolve(process.env.STARLING_PROGRAM ?? "../build/release/starling");

export class Nodes {
  readonly folder = mkdtempSync(join(tmpdir(), "starling-"));
  readonly environment = {
    ...Object.fromEntries(Object.entries(process.env).filter(([x]) => !x.startsWith("STARLING_"))),
    XDG_RUNTIME_DIR: this.folder,
    XDG_STATE_HOME: this.folder,
  };
  /** The TLS addresses. */
  readonly apis: string[] = [];
  readonly #processes: ChildProcess[] = [];

  address(n = 0): string {
    return `unix:${this.folder}/${n}.sock`;
  }

  /** Runs a command at a node, and returns its output. */
  cli(n: number, ...words: string[]): Promise<string> {
    return this.#run(...words, "--node", this.address(n));
  }

  async create(count: number): Promise<void> {
    const [addresses, members] = [await freeAddresses(2 * count), [] as string[]];
    this.apis.push(...addresses.splice(count));
    for (const [n, address] of addresses.entries()) {
      const said = await this.#run("id", "new", "--dir", `n${n}`, "--address", address);
      members.push(said.split(/\s/).at(-1) ?? "");
    }
    const mesh = await this.#run("mesh", "init", "--members", members.join(), "--root-key", "root");
    writeFileSync(join(this.folder, "mesh"), mesh);
    await Promise.all(addresses.map((_, n) => this.restart(n)));
    await eventually(async () => (await this.cli(0, "endpoints")).split("alive").length > count);
  }

  /** Starts a node, after killing it if it runs. */
  async restart(n = 0): Promise<void> {
    await this.kill(n);
    const words = ["node", "--mesh=mesh", `--dir=n${n}`, `--http=${this.address(n)}`];
    words.push(`--api=${this.apis[n]}`, `--name=node${n}`, "--log=error");
    const options = { cwd: this.folder, env: this.environment };
    this.#processes[n] = spawn(PROGRAM, words, { ...options, stdio: "ignore" });
    await eventually(() => existsSync(this.address(n).slice(5)));
    await eventually(() => this.cli(n, "status", "--wait", "--timeout", "30s").catch(() => false));
  }

  async kill(n = 0): Promise<void> {
    const node = this.#processes[n];
    if (node?.kill("SIGKILL")) await once(node, "exit");
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((_, n) => this.kill(n)));
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #run(...words: string[]): Promise<string> {
    const options = { cwd: this.folder, env: this.environment };
    return (await promisify(execFile)(PROGRAM, words, options)).stdout.trim();
  }
}

export async function startNodes(count = 1): Promise<Nodes> {
  const nodes = new Nodes();
  try {
    await nodes.create(count);
  } catch (error) {
    await nodes.stop();
    throw error;
  }
  return nodes;
}

/** Returns the first truthy result of the function. */
export async function eventually<T>(look: () => T | Promise<T>): Promise<NonNullable<T>> {
  for (const until = Date.now() + 60_000; Date.now() < until; await sleep(20)) {
    const found = await look();
    if (found) return found;
  }
  throw new Error(`this did not come true: ${look}`);
}

/** On a loopback address of their own, no other test takes the port of a node that is down. */
async function freeAddresses(count: number): Promise<string[]> {
  const own = [127, randomInt(1, 255), randomInt(255), randomInt(1, 255)].join(".");
  const host = process.platform === "linux" ? own : "127.0.0.1";
  const servers = Array.from({ length: count }, () => createServer().listen(0, host));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports.map((port) => `${host}:${port}`);
}
