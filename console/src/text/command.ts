// Shell commands that are safe to paste, whatever the names in them contain.

function quote(word: string): string {
  return /^[\w@%+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** `starling VERB NAMES... --OPTION VALUE`, without the options that are empty. */
export function command(
  verb: string,
  names: string[] = [],
  options: Record<string, string> = {},
): string {
  const flags = Object.entries(options)
    .filter(([, value]) => value !== "")
    .map(([name, value]) => `--${name}${value.startsWith("-") ? "=" : " "}${quote(value)}`);
  const ambiguous = names.some((name) => name.startsWith("-"));
  const rest = ambiguous ? [...flags, "--", ...names.map(quote)] : [...names.map(quote), ...flags];
  return ["starling", verb, ...rest].join(" ");
}

/** A command whose options have values, except perhaps the last. `names` are its other words. */
export type Parsed = {
  text: string;
  comment: string;
  names: string[];
  options: [string, string][];
};

const WORD = /(?:'[^']*'|\\.|[^\s'\\#])(?:'[^']*'|\\.|[^\s'\\])*/gs;
const LINE = new RegExp(`((?:${WORD.source}[ \\t]*)+)(?:#[ \\t]*([^\\n]*))?|#[^\\n]*`, "gs");

/** Reads commands as the node prints them: one on each line, with single quotes and a comment. */
export function commandsIn(lines: string): Parsed[] {
  return [...lines.matchAll(LINE)].map(([, text = "", comment = ""]) => {
    const words = (text.match(WORD) ?? []).map((x) => x.replace(/'([^']*)'|\\(.)/gs, "$1$2"));
    const parsed: Parsed = { text: text.trim(), comment, names: [], options: [] };
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
      const [, name, value] = /^--(\w+)(?:=(.*))?$/s.exec(word) ?? [];
      if (name) parsed.options.push([name, value ?? words.shift() ?? ""]);
      else parsed.names.push(word);
    }
    return parsed;
  });
}
