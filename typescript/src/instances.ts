// What is stored of an object: all the data that it shows, also through getters.

const PRIVATE_FIELD = /\bthis\.(#[\w$]+)(?![\w$(])/g;

interface Kind {
  /** The getters and the data that its instances inherit. */
  keys: string[];
  hasMethods: boolean;
  /** A private field that no getter reads. */
  hidden?: string;
}

const kinds = new WeakMap<object, Kind>();

/** The keys of an object's data. It throws if the object has data that it does not show. */
export function dataKeysOf(value: object): string[] {
  const [own, all] = [Object.keys(value), Object.getOwnPropertyNames(value)];
  const keys = all.length === own.length ? own : all.filter((key) => isData(value, key));
  const base = baseOf(value);
  if (!base) return keys;
  const kind = kinds.get(base) ?? kindOf(base);
  kinds.set(base, kind);
  const shown = [...new Set([...keys, ...kind.keys])];
  // A compiler for an old target moves private fields to where nothing can find them.
  if (!kind.hidden && (shown.length || !kind.hasMethods)) return shown;
  const fault = kind.hidden ? `no getter shows its field ${kind.hidden}` : "it shows no data";
  throw new TypeError(`an instance of ${value.constructor?.name} cannot be stored, ` +
    `because ${fault}; use a plain object, or give the class a toJSON()`);
}

/** A getter that throws shows no value, like `output` in a model's reply that has only text. */
export function memberOf(value: object, key: string): unknown {
  try {
    return Reflect.get(value, key);
  } catch {
    return undefined;
  }
}

function kindOf(prototype: object): Kind {
  const kind: Kind = { keys: [], hasMethods: false };
  let [classes, getters] = ["", ""];
  for (let base: object | undefined = prototype; base; base = baseOf(base)) {
    for (const key of Object.getOwnPropertyNames(base)) {
      const member: { get?: unknown; value?: unknown } =
        Object.getOwnPropertyDescriptor(base, key) ?? {};
      if (key === "constructor") classes += sourceOf(member.value);
      else if (typeof member.value === "function") kind.hasMethods = true;
      else if (isData(base, key)) kind.keys.push(key);
      getters += sourceOf(member.get);
    }
  }
  const read = privateFieldsIn(getters);
  return { ...kind, hidden: privateFieldsIn(classes).find((field) => !read.includes(field)) };
}

function isData(holder: object, key: string): boolean {
  const member = Object.getOwnPropertyDescriptor(holder, key);
  return member?.enumerable === true || member?.get !== undefined;
}

/** The prototype, unless that is the root of all objects in some realm. */
function baseOf(value: object): object | undefined {
  const base = Reflect.getPrototypeOf(value);
  return base && Reflect.getPrototypeOf(base) ? base : undefined;
}

function sourceOf(code: unknown): string {
  return typeof code === "function" ? `${Function.prototype.toString.call(code)}\n` : "";
}

/** Only the source of a class says whether it has any. */
function privateFieldsIn(source: string): string[] {
  return Array.from(source.matchAll(PRIVATE_FIELD), ([, field = ""]) => field);
}
