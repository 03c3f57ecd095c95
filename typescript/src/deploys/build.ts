// The build of a skill: what tells the code of one deploy from that of the next.
//
// It covers the text of the handler, the module that declares the skill, and the modules that this
// imports by relative paths. It depends only on files, so all workers of a deploy agree.

import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Invalid } from "../errors.js";
import { framesBelow } from "../scope.js";
import { digestOf, encode } from "../values.js";

/** What becomes of a recorded call that new code would repeat under another name. */
export type Remedy = "reuse" | "repeat";

const QUOTED = /(?:"([^"\n]{1,256})"|'([^'\n]{1,256})'|`([^`$\n]{1,256})`)/.source;
const LITERAL = new RegExp(`[(=:]\\s*(?=${QUOTED})`, "g");
const CALLS = /(?:\.(?:step|waitEvent|askHuman|decide|reserve|lock)(?:<[^()]*>)?\(|\bname:)/.source;
const CALLED = new RegExp(`${CALLS}\\s*${QUOTED}\\s*[,)}]`, "g");
const IMPORTED = /\b(?:from|import|require)\s*\(?\s*["'](\.\.?\/[^"'\n]*)["']/g;
const TESTED = /\binstanceof\s+(?:[\w$]+\.)*([\w$]+)/g;
const ENDINGS = ["", ".ts", ".js", "/index.ts", "/index.js"];

export class Build {
  readonly digest: string;
  /** The digest of the code alone. */
  readonly source: string;
  /** The strings in the code. */
  readonly literals: Set<string>;
  /** Those that stand where a call takes its name. */
  readonly called: Set<string>;
  /** The classes after `instanceof`. */
  readonly testedClasses: Set<string>;
  readonly changed: ReadonlyMap<string, Remedy>;

  /** `texts` are the code. */
  constructor(texts: string[], version = "", changed: Record<string, Remedy> = {}) {
    this.changed = new Map(Object.entries(changed));
    for (const [name, remedy] of this.changed) {
      if (["reuse", "repeat"].includes(remedy)) continue;
      throw new Invalid(`invalid entry of changed: ${name}`, { hint: 'use "reuse" or "repeat"' });
    }
    this.source = digestOf(texts.map((text) => digestOf(text)).sort().join(), 12);
    this.digest = digestOf(encode([this.source, version, [...this.changed]]), 12);
    this.literals = new Set(texts.flatMap((text) => matchesIn(text, LITERAL)));
    this.called = new Set(texts.flatMap((text) => matchesIn(text, CALLED)));
    this.testedClasses = new Set(texts.flatMap((text) => matchesIn(text, TESTED)));
  }

  /** The remedy for a call's name or label. An exact entry precedes a pattern. */
  remedyFor(...names: string[]): Remedy | undefined {
    if (!this.changed.size) return undefined;
    const matches = (key: string): boolean => {
      const parts = key.split("*").map((part) => part.replace(/\W/g, "\\$&"));
      return names.some((name) => name && new RegExp(`^${parts.join(".*")}$`, "s").test(name));
    };
    const key = names.find((x) => this.changed.has(x)) ?? [...this.changed.keys()].find(matches);
    return key === undefined ? undefined : this.changed.get(key);
  }
}

/** The texts of the module that has called the function `entry`, and of its relative imports. */
export function sourcesOfCaller(entry: (...parameters: never[]) => unknown): string[] {
  const texts = new Map<string, string>();
  const visit = (candidates: string[]): void => {
    for (const file of candidates) {
      if (texts.has(file)) return;
      const text = textOf(file);
      if (text === undefined) continue;
      texts.set(file, text);
      for (const name of matchesIn(text, IMPORTED)) {
        const path = resolve(dirname(file), name);
        visit([...ENDINGS.map((ending) => path + ending), path.replace(/js(x?)$/, "ts$1")]);
      }
      return;
    }
  };
  const caller = framesBelow(entry, 1)[0]?.getFileName() ?? "";
  visit([caller.startsWith("file:") ? fileURLToPath(caller) : caller]);
  return [...texts.values()];
}

function textOf(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}

function matchesIn(text: string, pattern: RegExp): string[] {
  return Array.from(text.matchAll(pattern), (match) => match[1] ?? match[2] ?? match[3] ?? "");
}
