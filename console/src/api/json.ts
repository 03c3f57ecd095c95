// JSON that keeps the digits of numbers. JSON.parse turns 9007199254740993 into ...992, and the
// double 2.0 into the integer 2, so a value that is shown or written back would change.

/** JSON text that is printed and sent exactly as it was received. */
export class Digits {
  constructor(readonly text: string) {}
  toString(): string {
    return this.text;
  }
  valueOf(): number {
    return Number(this.text);
  }
}

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s,:{}[\]"]+/g;

// The members of responses that hold users' values, in which 2.0 differs from 2.
const USER_VALUES = new Set([
  "answer",
  "data",
  "default",
  "details",
  "payload",
  "result",
  "siblings",
  "value",
]);

function scalar(token: string, exact: boolean): unknown {
  const value: unknown = JSON.parse(token);
  if (typeof value !== "number" || String(value) === token) return value;
  return exact || /^-?\d+$/.test(token) ? new Digits(token) : value;
}

/** Like JSON.parse, but a number that would change becomes Digits. Throws on invalid JSON. */
export function parseJson(text: string, userValue = false): unknown {
  JSON.parse(text); // The reader below relies on valid syntax.
  const tokens = text.match(TOKEN) ?? [];
  let next = 0;
  function read(exact: boolean): unknown {
    const token = tokens[next++] ?? "";
    if (token === "[") {
      const items: unknown[] = [];
      while (tokens[next] !== "]") items.push(read(exact));
      next++;
      return items;
    }
    if (token !== "{") return scalar(token, exact);
    const members: [string, unknown][] = [];
    while (tokens[next] !== "}") {
      const name = String(read(false));
      members.push([name, read(exact || USER_VALUES.has(name))]);
    }
    next++;
    return Object.fromEntries(members);
  }
  return read(userValue);
}

/** Wraps JSON that a person typed, so that it is sent unchanged. Throws on invalid JSON. */
export function verbatim(text: string): Digits {
  JSON.parse(text);
  return new Digits(text);
}

export function isMap(value: unknown): value is Record<string, unknown> {
  return (
    typeof value === "object" &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof Digits)
  );
}

/** Returns an own member of a map, or undefined. */
export function member(value: unknown, name: string): unknown {
  return isMap(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** Prints a value on one line or, given the current indent, on several. */
export function printJson(value: unknown, indent?: string): string {
  if (value instanceof Digits) return value.text;
  const inner = indent === undefined ? undefined : `${indent}  `;
  const enclose = (open: string, parts: string[], close: string) =>
    inner === undefined || parts.length === 0
      ? open + parts.join(", ") + close
      : `${open}\n${inner}${parts.join(`,\n${inner}`)}\n${indent}${close}`;
  if (Array.isArray(value))
    return enclose(
      "[",
      value.map((item) => printJson(item, inner)),
      "]",
    );
  if (!isMap(value)) return JSON.stringify(value ?? null);
  const members = Object.entries(value)
    .filter(([, item]) => item !== undefined)
    .map(([name, item]) => `${JSON.stringify(name)}: ${printJson(item, inner)}`);
  return enclose("{", members, "}");
}
