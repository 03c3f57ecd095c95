// The code on which the result of a step depends. Only `replay` compares it.
//
// JavaScript does not show what a closure has captured, so this reads the sources of the build. It
// finds a function there, and follows each name to the statements that give it a value: those that
// declare or change a variable, and those that call the function of a parameter. When in doubt, it
// takes a statement too many.

import { type Range, Tokens, TooLarge } from "./tokens.js";

const DECLARES = /^(const|let|var|using|function|class|enum)$/;
const ASSIGNS = /^(\+\+|--|(\*\*|&&|\|\||\?\?|[-+*/%&|^])?=)$/;
const KEYWORD = /^(async|await|const|let|var|function|export|default|return|static)$/;
const OF_COMPILER = /^(void|undefined|__\w+|import_\w+|\w+_\d+)$/;
const TYPES_MAX = 8; // words that a source may have between two of its compiled function
const CHARACTERS_MAX = 1_000_000; // of all sources
const EFFORT = 1_000_000; // for one function in one source
const PARSED_MAX = 1000;

const parsed = new Map<string, Tokens>(); // the skills of an agent share most of their sources

type Part = [source: Tokens, range: Range];

/** A declaration of a name. The parts are unknown for the parameter of an anonymous function. */
interface Binding {
  source: Tokens;
  scope: Range;
  parts: () => Part[] | undefined;
}

export class Dependencies {
  readonly #sources: Tokens[];
  readonly #bindings = new Map<string, Binding[]>();

  constructor(texts: string[]) {
    const size = texts.reduce((sum, text) => sum + text.length, 0);
    if (parsed.size > PARSED_MAX) parsed.clear();
    this.#sources = (size > CHARACTERS_MAX ? [] : texts).map((text) => {
      const source = parsed.get(text) ?? new Tokens(text);
      parsed.set(text, source);
      return source;
    });
  }

  /** Returns nothing if the sources do not show the function, or the `option` beside it. */
  of(text: string, option = ""): string[] | undefined {
    for (const source of this.#sources) source.effort = EFFORT;
    try {
      return this.#search(new Tokens(text), option);
    } catch (error) {
      if (error instanceof TooLarge) return undefined;
      throw error;
    }
  }

  #search(own: Tokens, option: string): string[] | undefined {
    let places = this.#sources.flatMap((source) => exactly(source, own));
    if (!places.length) places = this.#sources.flatMap((source) => roughly(source, own));
    if (places[0]?.[0] === this.#sources[0]) places = places.filter((x) => !this.#isForeign(x));
    const options = places.flatMap(([source, [first]]) => {
      const statement = source.statement(first);
      return source.placesOf(option).filter((index) => has(statement, index))
        .map((index): Part => [source, source.expression(index)]);
    });
    if (!(option ? options : places).length) return undefined;
    const texts = this.#follow([...places, ...options]);
    return texts && [own.all.join(" "), ...texts];
  }

  /** Whether a function with the same text is in the handler of another skill. */
  #isForeign([source, [first]]: Part): boolean {
    const [handler = source] = this.#sources;
    if (exactly(source, handler).some(([, range]) => has(range, first))) return false;
    for (let index = first; index >= 0; index = source.outer[index] ?? -1) {
      if (source.at(index - 1) === "skill" && source.at(index - 2) === ".") return true;
    }
    return false;
  }

  #follow(parts: Part[]): string[] | undefined {
    const [texts, seen] = [new Set<string>(), new Set<Binding>()];
    for (const [source, [first, last]] of parts) {
      const tokens = source.all.slice(first, last + 1);
      if (tokens.includes("this") && !tokens.includes("class")) return undefined;
      texts.add(tokens.join(" "));
      for (let index = first; index <= last; index++) {
        for (const binding of source.isWord(index) ? this.#resolve(source, index) : []) {
          const isLocal =
            binding.source === source && binding.scope.every((x) => has([first, last], x));
          if (isLocal || seen.has(binding)) continue;
          seen.add(binding);
          const more = binding.parts();
          if (!more) return undefined;
          for (const part of more) parts.push(part);
        }
      }
    }
    return [...texts].sort();
  }

  /** The top levels of all modules count as one scope, which also has the members of a module. */
  #resolve(source: Tokens, index: number): Binding[] {
    const all = this.#bindingsOf(source.at(index));
    const top = all.filter(({ scope }) => scope[0] < 0);
    if (source.at(index - 1).endsWith(".") && source.at(index - 1) !== "...") {
      return top.filter((x) => x.source !== source && isModule(x.source));
    }
    if (source.at(index + 1) === ":" && /^[{,]$/.test(source.at(index - 1))) return []; // a key
    const around = all.filter((each) => each.source === source && has(each.scope, index));
    const start = Math.max(...around.map(({ scope }) => scope[0]));
    if (start >= 0) return around.filter(({ scope }) => scope[0] === start);
    // The handler's own text does not show the functions around it.
    return top.length || source !== this.#sources[0] ? top : all.filter((x) => x.source !== source);
  }

  #bindingsOf(name: string): Binding[] {
    let found = this.#bindings.get(name);
    found ??= this.#sources.flatMap((source) => source.placesOf(name).flatMap((index) =>
      this.#parameterAt(source, index) ?? this.#importAt(source, index) ??
      variableAt(source, index) ?? []));
    this.#bindings.set(name, found);
    return found;
  }

  /** An import that may give its value another name. */
  #importAt(source: Tokens, index: number): Binding | undefined {
    const isDefault = source.at(index - 1) === "import";
    if (!isDefault && !(source.at(index - 1) === "as" && isInImport(source, index))) return;
    const parts = (): Part[] => (!isDefault ? [[source, [index - 2, index - 2]]] :
      this.#sources.flatMap((each) => each.placesOf("default").filter((x) => each.outer[x] === -1)
        .map((x): Part => [each, each.statement(x)])));
    return { source, scope: [-1, source.all.length], parts };
  }

  #parameterAt(source: Tokens, index: number): Binding | undefined {
    const scope = functionOfParameter(source, index);
    if (!scope) return undefined;
    const parts = (): Part[] | undefined => {
      const [[start, end], [first, last]] = [scope, source.statement(scope[0])];
      const own = changesOf(source, source.at(index), scope);
      const isHandler = source === this.#sources[0] && source.outer[start] === -1;
      if (isHandler || declaresSkill(source, [first, last])) return own;
      if (source.at(start) === "(") own.push([source, [start, source.after(start) - 1]]);
      if (/^[([]$/.test(source.at(source.outer[start] ?? -1)) || source.at(start - 1) === "catch") {
        return [...own, [source, [first, start - 1]], [source, [end + 1, last]]];
      }
      const head = source.level([first, start - 1]);
      const names = head.slice(head.findLastIndex((x) => source.at(x) === ",") + 1)
        .filter((x) => source.isWord(x) && !KEYWORD.test(source.at(x))).map((x) => source.at(x));
      if (!names.length || names.includes("constructor")) return undefined;
      const isMethod = !head.some((x) => DECLARES.test(source.at(x)));
      const mayBeMember = (other: Tokens) => isMethod || (other !== source && isModule(source));
      return [...own, ...names.flatMap((name) => this.#statementsWith(name, mayBeMember))];
    };
    return { source, scope, parts };
  }

  /** The callers of a function, without its name, which would lead to all of its body. */
  #statementsWith(name: string, mayBeMember: (source: Tokens) => boolean): Part[] {
    return this.#sources.flatMap((source) => source.placesOf(name).flatMap((index): Part[] => {
      if (source.at(index - 1) === "." && !mayBeMember(source)) return [];
      const range = source.statement(index);
      const isDefinition = DECLARES.test(source.at(index - 1)) || isInImport(source, index);
      if (isDefinition || declaresSkill(source, range)) return [];
      return [[source, [range[0], index - 1]], [source, [index + 1, range[1]]]];
    }));
  }
}

function has([first, last]: Range, index: number): boolean {
  return first <= index && index <= last;
}

function exactly(source: Tokens, { all }: Tokens): Part[] {
  return source.placesOf(all[0] ?? "")
    .filter((first) => all.every((token, offset) => source.at(first + offset) === token))
    .map((first) => [source, [first, first + all.length - 1]]);
}

/** A loader has removed the types and changed the punctuation, so only the words are left. */
function roughly(source: Tokens, own: Tokens): Part[] {
  const [head = "", ...rest] = wordsIn(own);
  return source.placesOf(head).flatMap((first): Part[] => {
    let last = first;
    for (const word of rest) {
      for (let skipped = 0; source.at(++last) !== word; skipped += Number(source.isWord(last))) {
        if (skipped === TYPES_MAX || last >= source.all.length) return [];
      }
    }
    // The first and the last word may be inside the function's brackets.
    const outer = (index: number): number => source.outer[index] ?? -1;
    while (outer(first) >= 0 && source.after(outer(first)) <= last) first = outer(first);
    while (outer(last) > outer(first)) last = outer(last);
    return [[source, [first, source.expression(last)[1]]]];
  });
}

function wordsIn(tokens: Tokens): string[] {
  return tokens.all.filter((token, index) =>
    token === "=>" || (tokens.isWord(index) && !OF_COMPILER.test(token)));
}

function isInImport(source: Tokens, index: number): boolean {
  const open = source.outer[index] ?? -1;
  return source.at(open) === "{" && (/^(import|export)$/.test(source.at(open - 1)) ||
    source.at(source.after(open)) === "from");
}

function isModule(source: Tokens): boolean {
  return source.placesOf("export").length + source.placesOf("exports").length > 0;
}

/** The payload and the task come from the mesh, and the options of a skill give no value. */
function declaresSkill(source: Tokens, statement: Range): boolean {
  return source.level(statement).some((x) => source.at(x) === "skill" && source.at(x - 1) === ".");
}

/** The outermost bracket of the pattern around a name, or else the name. */
function patternOf(source: Tokens, index: number): number {
  for (;;) {
    const open = source.outer[index] ?? -1;
    const isMember =
      /^([{[,:]|\.\.\.)$/.test(source.at(index - 1)) && /^[{[]$/.test(source.at(open));
    if (!isMember || !/^([({[,:]|\.\.\.|const|let|var)$/.test(source.at(open - 1))) return index;
    index = open;
  }
}

function variableAt(source: Tokens, index: number): Binding | undefined {
  const start = patternOf(source, index);
  const before = source.at(start - (source.at(start - 1) === "*" ? 2 : 1));
  const mayBeListed = before === "," && /^[=,;]$/.test(source.at(source.after(start)));
  if (!DECLARES.test(before) && !mayBeListed) return undefined;
  const [statement, scope] = [source.statement(start), source.block(start)];
  const isListed = source.outer[start] === source.outer[statement[0]] &&
    source.level(statement).some((x) => DECLARES.test(source.at(x)));
  if (mayBeListed && !isListed && source.outer[start] !== statement[0]) return undefined;
  const parts = (): Part[] => [[source, statement], ...changesOf(source, source.at(index), scope)];
  return { source, scope, parts };
}

/** The statements that assign to a name, or begin with it, as in `items.push(item)`. */
function changesOf(source: Tokens, name: string, scope: Range): Part[] {
  return source.placesOf(name).filter((index) => has(scope, index)).flatMap((index): Part[] => {
    const range = source.statement(index);
    const isOwn = source.at(index - 1) !== "." && !DECLARES.test(source.at(index - 1));
    const isMember = /^[.[]$/.test(source.at(index + 1));
    const mayChange = (range[0] === index && isMember) || ASSIGNS.test(source.at(index + 1));
    return isOwn && mayChange && !declaresSkill(source, range) ? [[source, range]] : [];
  });
}

/** The function from its parameters to its end, if the name is one of them. */
function functionOfParameter(source: Tokens, index: number): Range | undefined {
  if (source.at(index + 1) === "=>") return [index, source.expression(index + 2)[1]];
  const start = patternOf(source, index);
  const open = source.outer[start] ?? -1;
  if (source.at(open) !== "(" || !/^([(,]|\.\.\.)$/.test(source.at(start - 1))) return undefined;
  let next = source.after(open);
  if (source.at(next) === ":") { // a return type, unless this is a conditional expression
    const level = source.level(source.statement(open));
    if (level.some((x) => x < open && source.at(x) === "?")) return undefined;
    const isBody = (x: number) => source.at(x) === "{" && !/^[:<|&,]$/.test(source.at(x - 1));
    while (!/^(=>|[;)\]}]?)$/.test(source.at(next)) && !isBody(next)) next = source.after(next);
  }
  if (source.at(next) === "=>") return [open, source.expression(next + 1)[1]];
  const isControl = /^(if|for|await|while|switch|with)$/.test(source.at(open - 1));
  return source.at(next) === "{" && !isControl ? [open, source.after(next) - 1] : undefined;
}
