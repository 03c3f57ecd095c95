// `starling-mesh replay` loads this into the program that it checks, before the program's own code.
//
// The program starts as it does in production, so its build is the one that its workers will have,
// whichever loader or bundler it uses. Its agent then replays tasks instead of serving.

import { connect } from "node:net";
import { type Declaration, REPLAY, type Replay } from "../declarations.js";
import { Build } from "../deploys/build.js";
import { reasonOf } from "../errors.js";
import { scopes } from "../scope.js";
import type { Award } from "../testing/stand_in.js";
import {
  type Answer, type Greeting, messagesOn, send, SETTINGS, type Settings,
} from "./channel.js";
import { DryNode, verdictOn } from "./dry_node.js";
import { installGuard } from "./guard.js";
import type { Code } from "./verdicts.js";

const settings = JSON.parse(process.env[SETTINGS] ?? "{}") as Settings;
const declared: Declaration[] = [];

const replay: Replay = {
  declare: (skill) => void declared.push(skill),
  async start(agent, where) {
    const agents = [...new Set(declared.map((skill) => skill.agent))];
    if (settings.agent === undefined ? !agents.includes(agent) : settings.agent !== agent) return;
    await serve(agent, { agents, where });
    process.exit(0); // the command has ended
  },
};

Reflect.set(globalThis, REPLAY, replay);

async function serve(agent: string, more: Pick<Greeting, "agents" | "where">): Promise<void> {
  const own = declared.filter((skill) => skill.agent === agent);
  const skills = new Map(own.map((skill) => [skill.name, { skill, code: codeOf(skill) }]));
  const channel = connect(settings.socket).on("error", () => process.exit(1));
  installGuard(channel, (effect) => {
    const node = scopes.getStore()?.attempt?.worker.transport;
    if (node instanceof DryNode) node.refuse(effect);
    return node instanceof DryNode;
  });
  const variables = Object.entries(process.env).filter(([x]) => /^(STARLING|XDG|SSL)_/.test(x));
  send(channel, {
    ...more, agent, skills: [...skills].map(([name, { code }]) => [name, code]),
    environment: Object.fromEntries(variables),
  } satisfies Greeting);
  const check = async (award: Award) => {
    const { skill, code } = skills.get(award.skill) as { skill: Declaration; code: Code };
    return verdictOn(skill, code, award, settings.timeout);
  };
  for await (const award of messagesOn<Award>(channel)) {
    void check(award).catch((error: unknown) => {
      const detail = `its record cannot be read: ${reasonOf(error, 80)}`;
      return { verdict: "unknown" as const, detail, choices: [] };
    }).then((verdict) => send(channel, { ...verdict, id: award.id } satisfies Answer));
  }
}

function codeOf({ texts, code, options }: Declaration): Code {
  const build = new Build(texts, code.version).digest;
  return { build, revision: options.revision ?? code.revision };
}
