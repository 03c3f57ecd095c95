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
