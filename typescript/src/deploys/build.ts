// The build of a skill: what tells the code of one deploy from that of the next.
//
// It covers the text of the handler, the module that declares the skill, and the modules that this
// imports by relative paths. It depends only on files, so all workers of a deploy agree.

import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { framesBelow } from "../scope.js";
import { digestOf, encode } from "../values.js";
import { Dependencies } from "./dependencies.js";

/** How a call differs from the record: it takes one over, runs again, or was added. */
export type Remedy = "reuse" | "repeat" | "add";

const IMPORTED = /\b(?:from|import|require)\s*\(?\s*["'](\.\.?\/[^"'\n]*)["']/g;
const TESTED = /\binstanceof\s+(?:[\w$]+\.)*([\w$]+)/g;
const ENDINGS = ["", ".ts", ".js", "/index.ts", "/index.js"];

export class Build {
  readonly digest: string;
  /** The classes after `instanceof`. */
  readonly testedClasses: Set<string>;
  readonly #digests = new Map<string, string | undefined>(); // by the texts of functions
  #dependencies?: Dependencies;

  /** `texts` are the code, and the first is that of the handler. */
  constructor(private readonly texts: string[], version = "") {
    this.digest = digestOf(encode([texts.map((text) => digestOf(text)).sort(), version]), 12);
    this.testedClasses = new Set(texts.flatMap((text) => matchesIn(text, TESTED)));
  }

  /** It covers the code that the function uses. There is none if the sources do not show that. */
  digestOfFunction(run: unknown, option = ""): string | undefined {
    const key = `${option} ${String(run)}`;
    if (!this.#digests.has(key)) {
      const parts = (this.#dependencies ??= new Dependencies(this.texts)).of(String(run), option);
      this.#digests.set(key, parts && digestOf(JSON.stringify(parts)));
    }
    return this.#digests.get(key);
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
  return Array.from(text.matchAll(pattern), (match) => match[1] ?? "");
}
