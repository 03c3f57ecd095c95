// The types of values that pass through a node. values.ts does what they describe.

/** These arrive as they were sent. An undefined member is left out, which reads the same. */
type Json = string | number | boolean | null | readonly Json[] | JsonObject;
type JsonObject = { [key: string]: Json | undefined };

type Method = (...parameters: never[]) => unknown;
type Refused = { readonly [Symbol.toStringTag]: string } | RegExp | PromiseLike<unknown> | Method;

/** In place of a value that is refused, such as a `Map`, so that no use of it compiles. */
export interface NotStorable<T> {
  readonly "this type cannot be stored": T;
}

/**
 * The type of a value that was stored and read again. A `Date` is a string, `undefined` is null, a
 * small `bigint` is a number, and an instance has its fields and getters but no methods.
 */
export type Stored<T> = unknown extends T ? T :
  T extends Json ? T :
  T extends undefined ? null :
  T extends void ? T :
  T extends bigint ? number | bigint :
  T extends ArrayBuffer | (Uint8Array & { toJSON(): unknown }) ? Uint8Array :
  T extends Uint8Array ? T :
  T extends readonly unknown[] ? StoredList<T> :
  T extends ArrayBufferView & Iterable<infer Item> ? Stored<Item>[] :
  T extends { toJSON(): infer Form } ? Stored<Form> :
  T extends Refused | symbol ? NotStorable<T> :
  { [Key in keyof T as DataKey<Key, T[Key]>]: StoredMember<T[Key]> };

type StoredMember<T> = T extends undefined ? T : Stored<T>;

type DataKey<Key, Value> =
  Key extends symbol ? never : unknown extends Value ? Key : Value extends Method ? never : Key;

/** A tuple keeps its positions, and a subclass of an array has only its elements. */
type StoredList<T extends readonly unknown[]> =
  T extends readonly [] | readonly [unknown, ...unknown[]] ? { [Key in keyof T]: Stored<T[Key]> } :
  Stored<T[number]>[];

/** The values of a type that still have it when they arrive, and so fit its validator. */
export type Intact<T> = unknown extends T ? T :
  T extends Json | Uint8Array | void ? T :
  T extends bigint | symbol | { toJSON(): unknown } | Refused ? never :
  { [Key in keyof T]: Intact<T[Key]> };

/** It has a member that no function has, unless an input of this type arrives as it was sent. */
export type Arrives<Input> = [StoredMember<Input>] extends [Input] ? unknown :
  { "the input needs a validator, because it arrives as": Stored<Input> };
