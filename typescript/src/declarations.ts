// What an agent has declared, for the tools that run its handlers without serving them.

import type { Skill } from "./client/offers.js";
import type { ConnectOptions } from "./client/session.js";
import type { Task } from "./task.js";
import type { SkillOptions } from "./workers/skill.js";

// The symbols are registered, because a bundle has its own copy of this module.
const DECLARATION = Symbol.for("starling.declaration");
export const REPLAY = Symbol.for("starling.replay");

export interface Declaration {
  agent: string;
  name: string;
  options: SkillOptions;
  handler: (input: unknown, task: Task) => unknown;
  /** The skill's code. */
  texts: string[];
  code: { version?: string; revision?: string };
}

/** `starling-mesh replay` puts this into the process of the program that it checks. */
export interface Replay {
  declare(skill: Declaration): void;
  /** It is called instead of serving the agent. */
  start(agent: string, where: Pick<ConnectOptions, "node" | "url">): Promise<void>;
}

export function activeReplay(): Replay | undefined {
  return Reflect.get(globalThis, REPLAY) as Replay | undefined;
}

/** Returns what `agent.skill()` returns. */
export function declared(skill: Declaration): Skill {
  activeReplay()?.declare(skill);
  return Object.defineProperty({ name: skill.name }, DECLARATION, { value: skill });
}

export function declarationOf(skill: object): Declaration | undefined {
  return Reflect.get(skill, DECLARATION) as Declaration | undefined;
}
