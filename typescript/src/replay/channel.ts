// The lines of JSON between `starling-mesh replay` and the program that it checks.

import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import type { ConnectOptions } from "../client/session.js";
import { decode, encode } from "../values.js";
import type { Code, Verdict } from "./verdicts.js";

/** The environment variable with the Settings. */
export const SETTINGS = "STARLING_REPLAY";

export interface Settings {
  socket: string;
  agent?: string;
  /** The milliseconds for which a handler may make no progress. */
  timeout: number;
}

/** The program's first line. The command then sends assignments, and each gets an Answer. */
export interface Greeting {
  agent: string;
  /** The agents that have skills. */
  agents: string[];
  skills: [string, Code][];
  where: Pick<ConnectOptions, "node" | "url">;
  /** The variables that select a node, which the program may have read from a file. */
  environment: Record<string, string | undefined>;
}

export type Answer = Verdict & { id: string };

export function send(socket: Socket, message: unknown): void {
  socket.write(`${encode(message)}\n`);
}

export async function* messagesOn<T>(socket: Socket): AsyncGenerator<T, undefined> {
  const lines = createInterface({ input: socket }).on("error", () => lines.close());
  for await (const line of lines) yield decode(line) as T;
}
