// The brackets and statements of a text in JavaScript or TypeScript, without a full parser.

const TOKEN = new RegExp([
  /\/\/.*|\/\*[^]*?\*\//,
  /"(?:\\[^]|[^"\\\n])*"|'(?:\\[^]|[^'\\\n])*'/,
  /(?<=(?:[(,=:[!&|?{;]|=>|\breturn)\s{0,8})\/(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n[])+\/\w*/,
  /[\p{ID_Continue}$#]+/u,
  /\.\.\.|\?\.|=>|[=!]==?|[<>]=|\+\+|--|(?:\*\*|&&|\|\||\?\?|[-+*/%&|^])=|\S/,
].map((each) => each.source).join("|"), "gu");
const TEMPLATE = /(?:\\[^]|\$(?!\{)|[^`\\$])*(?:`|\$\{)?/y;
const WORD = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;
const ENDS_VALUE = /([\p{ID_Continue}$)\]}"'`]|\+\+|--)$/u;
const CONTINUES = /^(else|catch|finally|instanceof|in|of|as|satisfies|extends|from)$/;

/** The indexes of a first and a last token. */
export type Range = [first: number, last: number];

/** It ends a search through a bundle, which would block the worker. */
export class TooLarge extends Error {}

export class Tokens {
  /** How many more tokens a search may look at. */
  effort = Infinity;
  readonly all: string[] = [];
  /** For each token, the opening bracket around it, or -1. */
  readonly outer: number[] = [];
  /** For each bracket, the other one. */
  readonly partner = new Map<number, number>();
  readonly #places = new Map<string, number[]>();
  readonly #starts = new Set([0]); // of statements

  constructor(text: string) {
    const open: number[] = [];
    const add = (token: string, isOnNewLine = false): void => {
      const [index, before = ""] = [this.all.length, this.all.at(-1)];
      if (/^[)\]}]$/.test(token) && open.length) {
        this.partner.set(index, open.at(-1) ?? 0).set(open.pop() ?? 0, index);
      }
      const mayStart = isOnNewLine ? ENDS_VALUE.test(before) : before === "}";
      if (before === ";" || (mayStart && WORD.test(token) && !CONTINUES.test(token))) {
        this.#starts.add(index);
      }
      this.all.push(token);
      this.outer.push(open.at(-1) ?? -1);
      if (!this.#places.get(token)?.push(index)) this.#places.set(token, [index]);
      if (/^([([{]|\$\{)$/.test(token)) open.push(index);
    };
    for (let end = (TOKEN.lastIndex = 0), match; (match = TOKEN.exec(text));) {
      const [token] = match;
      if (/^\/[/*]/.test(token)) continue;
      const isInTemplate = token === "`" || (token === "}" && this.at(open.at(-1) ?? -1) === "${");
      add(token, text.slice(end, match.index).includes("\n"));
      if (isInTemplate) {
        TEMPLATE.lastIndex = TOKEN.lastIndex;
        const [literal = ""] = TEMPLATE.exec(text) ?? [];
        TOKEN.lastIndex += literal.length;
        add(`\`${literal}`);
        if (literal.endsWith("${")) add("${");
      }
      end = TOKEN.lastIndex;
    }
  }

  at(index: number): string {
    this.#spend();
    return this.all[index] ?? "";
  }

  isWord(index: number): boolean {
    return WORD.test(this.at(index));
  }

  placesOf(token: string): number[] {
    return this.#places.get(token) ?? [];
  }

  /** The token after this one, or after the brackets that it opens. */
  after(index: number): number {
    this.#spend();
    return Math.max(this.partner.get(index) ?? 0, index) + 1;
  }

  /** The braces around a token, or the whole text. */
  block(index: number): Range {
    let open = this.outer[index] ?? -1;
    while (open >= 0 && this.at(open) !== "{") open = this.outer[open] ?? -1;
    return [open, this.partner.get(open) ?? this.all.length];
  }

  /** The innermost statement with this token. The head of a loop counts as one. */
  statement(index: number): Range {
    const [open, close] = this.block(index);
    let first = index;
    for (; this.outer[first] !== open; first = this.outer[first] ?? open) {
      const head = this.outer[first] ?? 0;
      const isLoop = this.at(head - (this.at(head - 1) === "await" ? 2 : 1)) === "for";
      if (isLoop) return [head, this.after(head) - 1];
    }
    let last = this.after(first);
    while (first > open + 1 && !this.#starts.has(first)) {
      this.#spend();
      first = Math.min(this.partner.get(first - 1) ?? first, first - 1);
    }
    while (last < close && !this.#starts.has(last)) last = this.after(last);
    return [first, last - 1];
  }

  /** The expression that begins here. It ends at a comma, a bracket or the statement's end. */
  expression(first: number): Range {
    let next = this.after(first);
    while (!/^[,;)\]}]?$/.test(this.at(next)) && !this.#starts.has(next)) next = this.after(next);
    return [first, next - 1];
  }

  /** The tokens of a range that are in no brackets of it. */
  level([first, last]: Range): number[] {
    const found = [];
    for (let index = first; index <= last; index = this.after(index)) found.push(index);
    return found;
  }

  #spend(): void {
    if (--this.effort < 0) throw new TooLarge();
  }
}
