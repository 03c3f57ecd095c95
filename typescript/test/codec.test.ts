// The encoder and the decoder take shortcuts. Stored tasks depend on the digests of the encoder's
// texts, so seeded values compare it with one that treats every value and key alike.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { NumberInexact, TextNotUtf8, ValueTooDeep } from "../src/index.js";
import { copyOf, decode, encode, Encoded, rewritten } from "../src/values.js";

const FORMS = ["$base64", "$base64-text", "$double", "$map"];
const KEYS = [...FORMS, "", "a", "b", "ab", "9", "10", "__proto__", "toJSON", '"', "\uffff", "🍵"];
const PIECES = [
  "tea", " ", '"', "\\", "\n", "\0", "\x7f", "é", "\u2028", "🍵", "\ud83c", "\udf75", '"$map"',
  "$20", ":9007199254740993,", "2.0]",
];
const SCALARS = [
  null, undefined, true, false, 0, -0, 7, 1 / 3, -1e-7, 1e21, -1.5e300, NaN, Infinity, -Infinity,
  2 ** 53 - 1, 1 - 2 ** 53, 5n, 2n ** 53n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n),
];

/** Returns a function that makes another value at each call. */
function valuesOf(seed: number): () => unknown {
  const below = (count: number): number => (seed = (seed * 48_271) % (2 ** 31 - 1)) % count;
  const oneOf = <T>(items: T[]): T => items[below(items.length)] as T;
  const some = <T>(most: number, make: () => T): T[] =>
    Array.from({ length: below(most + 1) }, make);
  const objectOf = (keys: string[], depth: number): object =>
    Object.fromEntries(keys.map((key) => [key, valueOf(depth)]));
  const someKeys = (): string[] => some(4, () => (below(30) ? oneOf(KEYS) : "half\ud83c"));
  const valueOf = (depth: number): unknown => {
    switch (below(depth ? 7 : 3)) {
      case 0:
        return oneOf(SCALARS);
      case 1:
        return some(3, () => oneOf(PIECES)).join("");
      case 2:
        return below(9) ? below(1000) / 7 : Uint8Array.from(some(4, () => below(256)));
      case 3:
        return some(4, () => valueOf(depth - 1));
      case 4: {
        const shapes = [someKeys(), someKeys()];
        return some(6, () => objectOf(oneOf(shapes), depth - 1));
      }
      default:
        return objectOf(someKeys(), depth - 1);
    }
  };
  return () => valueOf(3);
}

function replaced(text: string): string {
  return Buffer.from(text).toString();
}

function membersOf(value: object): [string, unknown][] {
  return Object.entries(value).filter(([, member]) => member !== undefined);
}

function textOf(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(replaced(value));
  if (typeof value === "number" && !Number.isFinite(value)) return `{"$double":"${value}"}`;
  if (Object.is(value, -0)) return "-0.0";
  if (typeof value !== "object" || value === null) return String(value ?? null);
  if (value instanceof Uint8Array) return `{"$base64":"${Buffer.from(value).toString("base64")}"}`;
  if (Array.isArray(value)) return `[${value.map(textOf).join()}]`;
  const members = membersOf(value).sort(([a], [b]) => Buffer.from(a).compare(Buffer.from(b)));
  const isForm = members.length === 1 && members.every(([key]) => FORMS.includes(key));
  if (isForm) return `{"$map":${textOf(members)}}`;
  return `{${members.map(([key, member]) => `${textOf(key)}:${textOf(member)}`).join()}}`;
}

/** The value as the guide says that it arrives. */
function arrived(value: unknown): unknown {
  if (typeof value === "string") return replaced(value);
  if (typeof value === "bigint") return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  if (typeof value !== "object" || !value || value instanceof Uint8Array) return value ?? null;
  if (Array.isArray(value)) return value.map(arrived);
  return Object.fromEntries(membersOf(value).map(([key, x]) => [replaced(key), arrived(x)]));
}

test("seeded values have the text of the general encoder, and are decoded exactly", () => {
  const next = valuesOf(20_011);
  for (let count = 0; count < 1000; count++) {
    const value = next();
    const [text, expected] = [textOf(value), arrived(value)];
    assert.equal(encode(value), text);
    assert.equal(encode({ value: new Encoded(text) }), `{"value":${text}}`);
    assert.deepEqual(decode(text), expected, text);
    // The large integer sends the whole text through the tokenizer.
    assert.deepEqual(decode(`[${text},9007199254740993]`), [expected, 2n ** 53n + 1n], text);
  }
});

test("each UTF-16 code unit is written as JSON.stringify writes its well-formed text", () => {
  for (let code = 0; code < 0x10000; code++) {
    const text = String.fromCharCode(code);
    assert.equal(encode(text), textOf(text));
  }
});

test("a value with more sets of keys than the encoder remembers has the same text", () => {
  const records = Array.from({ length: 300 }, (_, n) => ({ z: n, [`key ${n % 100}`]: n, a: n }));
  assert.equal(encode(records), textOf(records));
});

test("an object is still checked after a plain one with the same keys", () => {
  class Account {
    id = 1;
    readonly #balance = 5;
    balance() { return this.#balance; }
  }
  const loop: { id: unknown } = { id: 1 };
  loop.id = loop;
  const second = (value: unknown): string => encode([{ id: 1 }, value]).slice(10, -1);
  assert.throws(() => second(new Account()), /#balance/);
  assert.throws(() => second(Object.assign(new Map(), { id: 1 })), /the type Map/);
  assert.throws(() => second(Object.assign(new Date(NaN), { id: 1 })), /invalid date/);
  assert.throws(() => second({ id: () => 1 }), /a function cannot be stored/);
  assert.throws(() => second({ id: 2 ** 53 }), NumberInexact);
  assert.throws(() => second({ id: 2n ** 63n }), NumberInexact);
  assert.throws(() => second({ id: { "\ud83c": 1, "\ud83d": 2 } }), TextNotUtf8);
  assert.throws(() => second(loop), ValueTooDeep);
  let reads = 0;
  assert.equal(second({ get id() { return ++reads; } }), '{"id":1}');
  assert.equal(second({ get id() { throw new Error("there is none"); } }), "{}");
  assert.equal(second(Object.defineProperty({ id: 1 }, "a", { get: () => 2 })), '{"a":2,"id":1}');
  assert.equal(second(runInNewContext("({ id: [{ b: 1, a: 2 }] })")), '{"id":[{"a":2,"b":1}]}');
});

test("a large double stays a number, and a whole one is written again as it was", () => {
  assert.deepEqual(decode("[1e+18,9007199254740992.0,0.3333333333333333]"), [1e18, 2 ** 53, 1 / 3]);
  const page = '{"items":[{"key":"k","value":{"a":2.0,"b":[3.0]}}]}';
  assert.equal(encode(rewritten("k", { a: 2, b: [4] }, page)), '{"a":2.0,"b":[4]}');
});

test("strings and keys that are not UTF-8 are written back as they were", () => {
  const raw = '{"$base64-text":"a/8="}';
  const text = `{"map":{"$map":[[${raw},1],["ok",2]]},"text":${raw}}`;
  assert.equal(encode(decode(text)), text);
  assert.equal(encode(copyOf(decode(text))), text);
});
