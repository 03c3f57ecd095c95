// Reads, updates, transactions and watches of keys.

import { isDeepStrictEqual } from "node:util";
import { Conflict, Invalid, KeyMissing, ValueUnavailable } from "../errors.js";
import type * as api from "../generated/routes.js";
import { performance } from "../host.js";
import {
  type Abortable, checkFunction, checkGiven, checkOptions, checkPatch, type Duration, type Fields,
  fieldsOf, type Returns, validated, withoutMinusZero,
} from "../options.js";
import { scopes } from "../scope.js";
import type { Sending } from "../transport/transport.js";
import {
  asStored, copyOf, decode, encode, Encoded, isPlain, pathOf, queryOf, rewritten, wellFormed,
} from "../values.js";
import { type Session, WRITE_OPTIONS, type WriteOptions } from "./session.js";
import { type Change, changeOf, WatchedKeys } from "./watched_keys.js";

const NEVER = ". and . == null"; // a condition that no value meets
const RACES = ["conflict", "condition_false"];
const SET_OPTIONS = [...WRITE_OPTIONS, "ttl", "ifVersion", "local"];
const POLICY_OPTIONS = [...WRITE_OPTIONS, "ifVersion", "force"];
const POLICY_PATH = pathOf("state", "starling/policy");

/** A key with its value, version and author. */
export type Entry<T = unknown> = Omit<api.Entry, "value"> & { value: T };

export interface ReadOptions<T> extends Returns<T>, Abortable {
  /** For a strict key, includes every write that was committed before this call. */
  latest?: boolean;
}

export interface ListOptions<T> extends Returns<T>, Abortable {
  /** Only keys after this one, in the order of the listing. */
  after?: string;
  /** Lists the keys in descending order. */
  reverse?: boolean;
}

export interface SetOptions extends WriteOptions {
  /** The value expires this long after the write. */
  ttl?: Duration;
  /** Writes only if the key has this version, or with "" if it has no value. */
  ifVersion?: string;
  /** Tests a shared key on this node alone, so the write may conflict with one of another. */
  local?: boolean;
}

/** A change that drops a rule needs `ifVersion` or `force`. Otherwise it throws `RuleDropped`. */
export type PolicyOptions = WriteOptions & Pick<SetOptions, "ifVersion"> & { force?: boolean };

export type UpdateOptions<T> = WriteOptions & Returns<T> & Pick<SetOptions, "ttl" | "local">;

/** The keys of `mesh.transact()` at one moment. Its changes are committed together. */
export type Transaction = Pick<Draft, "get" | "set" | "delete" | "publish">;

/** It returns undefined if another client has written first. */
type Commit = (method: string, path: string, fields: Fields) => Promise<api.Written | undefined>;

async function typedEntry<T, E extends Pick<api.Entry, "key" | "value">>(
  entry: E, options: Returns<T>,
): Promise<Omit<E, "value"> & { value: T }> {
  const value = await validated(options.returns, entry.value, `the value of "${entry.key}"`);
  return { ...entry, value };
}

/** Null or undefined would pass for the key's value. */
function withoutValue<E extends { key: string }>(entry: E): E {
  const get = (): never => {
    throw new ValueUnavailable(
      `no reachable node has the value of "${entry.key}", or it is a set that is too large to read`,
      { hint: "test `unavailable` first" });
  };
  return Object.defineProperty({ ...entry }, "value", { get, enumerable: false });
}

/** The part of `Mesh` that reads and writes keys. */
export class Keys {
  /** @internal */
  constructor(protected readonly session: Session) {}

  /** Reads a key from the node's replica. It is undefined if the key has no value. */
  async get<T = unknown>(key: string, options: ReadOptions<T> = {}): Promise<T | undefined> {
    return (await this.entry(key, options))?.value;
  }

  /** Reads a key with its version and author. */
  async entry<T = unknown>(
    key: string, options: ReadOptions<T> = {},
  ): Promise<Entry<T> | undefined> {
    const query = queryOf(fieldsOf("mesh.get", options, ["latest"], ["returns", "signal"]));
    const entry = await this.#read(pathOf("state", key) + query, { signal: options.signal });
    return entry && typedEntry(entry, options);
  }

  async #read(target: string, sending: Sending): Promise<api.Entry | undefined> {
    const page = await this.session.call<api.EntryPage>("GET", target, undefined, sending)
      .catch((error: unknown) => {
        if (!(error instanceof KeyMissing)) throw error;
      });
    return page?.items[0];
  }

  /** Yields the keys with a prefix, in their order. */
  async *list<T = unknown>(
    prefix = "", options: ListOptions<T> = {},
  ): AsyncGenerator<Entry<T>> {
    const own = ["returns", "signal"];
    const query = { ...fieldsOf("mesh.list", options, ["after", "reverse"], own), prefix };
    const { returns, signal } = options;
    for await (const page of this.session.pages<api.Entry>("/v1/state", query, signal)) {
      for (const entry of page) {
        if (entry.unavailable && entry.value == null) yield withoutValue(entry) as Entry<T>;
        else yield returns ? await typedEntry(entry, options) : (entry as Entry<T>);
        signal?.throwIfAborted();
      }
    }
  }

  /**
   * Yields the values under a prefix, and then each change. A change has the key's whole value,
   * also for a set. All changes of a transaction but the last are `partial`. After a restart of the
   * node, it yields what differs from what the reader has, as one transaction.
   */
  async *watch<T = unknown>(
    prefix: string, options: Returns<T> & Abortable = {},
  ): AsyncGenerator<Change<T>> {
    checkOptions("mesh.watch", options, ["returns", "signal"]);
    const watched = new WatchedKeys();
    const target = (): string => "/v1/watch" + queryOf({ prefix });
    for await (const item of this.session.transport.events<api.StateStream>(target, options)) {
      for (const taken of watched.take(item.event === "state" ? item.data : undefined)) {
        options.signal?.throwIfAborted();
        const change = taken.deleted ? await this.#leftBy(taken, watched, options) : taken;
        if (change.deleted) yield change;
        else if (change.unavailable) yield withoutValue(change) as Change<T>;
        else yield await typedEntry(change, options);
      }
    }
  }

  /** A key with two types is not deleted with one of them, and then has the value of the other. */
  async #leftBy(deletion: Change, watched: WatchedKeys, { signal }: Abortable): Promise<Change> {
    for (const type of watched.typesOf(deletion.key)) {
      const entry = await this.#read(pathOf("state", deletion.key) + queryOf({ type }), { signal });
      if (entry) return { ...changeOf(entry), partial: deletion.partial };
    }
    return deletion;
  }

  /** Sets a key, and returns when the write is durable on the node. */
  async set(key: string, value: unknown, options: SetOptions = {}): Promise<api.Written> {
    checkGiven("mesh.set", { value });
    const fields = { ...fieldsOf("mesh.set", options, SET_OPTIONS), value };
    return this.session.write("PUT", pathOf("state", key), fields, options);
  }

  /** Replaces the whole policy. */
  async applyPolicy(policy: object, options: PolicyOptions = {}): Promise<api.Written> {
    checkGiven("mesh.applyPolicy", { policy });
    const fields = { ...fieldsOf("mesh.applyPolicy", options, POLICY_OPTIONS), value: policy };
    return this.session.write("PUT", POLICY_PATH, fields, options);
  }

  /** Adds rules to the policy as a JSON merge patch, and keeps the others. */
  async mergePolicy(rules: object, options: PolicyOptions = {}): Promise<api.Written> {
    checkPatch("mesh.mergePolicy", rules);
    const fields = { ...fieldsOf("mesh.mergePolicy", options, POLICY_OPTIONS), value: rules };
    return this.session.write("PATCH", POLICY_PATH, fields, options);
  }

  /** Deletes a key. It throws `KeyMissing` if the key has no value. */
  async delete(key: string, options: Omit<SetOptions, "ttl"> = {}): Promise<api.Written> {
    const fields = fieldsOf("mesh.delete", options, [...WRITE_OPTIONS, "ifVersion", "local"]);
    return this.session.write("DELETE", pathOf("state", key), fields, options);
  }

  /**
   * Adds to a counter, whose sum includes the concurrent additions of all nodes. With `ttl` the
   * whole counter expires, and without it the counter keeps its expiry.
   */
  async add(
    key: string, amount: number | bigint = 1, options: WriteOptions & Pick<SetOptions, "ttl"> = {},
  ): Promise<api.Written> {
    const { ttl_ms, ...fields } = fieldsOf("mesh.add", options, [...WRITE_OPTIONS, "ttl"]);
    const steps = [{ key, action: "add", amount: withoutMinusZero(amount), ttl_ms }];
    return this.session.write("POST", "/v1/state", { ...fields, steps }, options);
  }

  /**
   * Applies a function to the value of a key, and returns the new value.
   *
   * The function runs again if another client writes first, so it must have no other effect. In a
   * step the call needs an `id`. A repetition of an id does not call the function, and returns the
   * value of the first call.
   *
   * @throws ValueUnavailable if it is a repetition, and the history has lost that value.
   */
  async update<T>(
    key: string, change: (value: T | undefined) => T | PromiseLike<T>,
    options: UpdateOptions<T> = {},
  ): Promise<T> {
    const { ttl_ms, ...fields } =
      fieldsOf("mesh.update", options, [...WRITE_OPTIONS, "ttl", "local"], ["returns", "signal"]);
    const { id, returns, signal } = options;
    checkFunction("mesh.update()", change);
    const result = await this.#optimistically("update", [key], fields, options, async (commit) => {
      for (;;) {
        let page = "";
        const onText = (text: string): string => (page = text);
        const entry = await this.#read(pathOf("state", key), { signal, onText });
        // The node tests the id before the condition, so this succeeds only for a repetition.
        const probe = { key, value: entry?.value ?? null, derived: true, if: NEVER, ttl_ms };
        const earlier = id && (await commit("POST", "/v1/state", { steps: [probe] }));
        if (earlier) return this.#valueOf(key, earlier);
        const typed = entry && (await typedEntry(entry, options));
        const changed = await change(withUnknown(typed?.value, entry?.value) as T | undefined);
        if (changed === undefined) throw new TypeError("mesh.update() got no new value; return it");
        const text = encode(changed);
        const value = decode(text);
        await validated(returns, value, `the new value of "${key}"`);
        // A derived write keeps the key's expiry.
        const derived = id !== undefined || Boolean(entry?.expires_at);
        const if_version = entry?.version ?? "";
        const kept = rewritten(key, value, page);
        // A validator may have changed the value in place, and the caller gets what is stored.
        const sent = kept === value && !returns ? new Encoded(text) : kept;
        const write = { value: sent, ttl_ms, derived, if_version };
        const written = await commit("PUT", pathOf("state", key), write);
        // A concurrent call with this id may have written first.
        if (written) return id ? this.#valueOf(key, written, { value }) : value;
      }
    });
    return validated(returns, result, `the value of "${key}"`, "yes");
  }

  /**
   * Changes up to 32 strict keys and publishes events, all or nothing.
   *
   * The function runs again after a conflict, so it must have no other effect. If it throws for the
   * latest values, so does the call, and nothing changes. In a step the call needs an `id`, whose
   * repetition does not call the function.
   */
  async transact(
    keys: readonly string[], change: (transaction: Transaction) => unknown,
    options: WriteOptions = {},
  ): Promise<api.Written> {
    const fields = { ...fieldsOf("mesh.transact", options, WRITE_OPTIONS), derived: true };
    checkFunction("mesh.transact()", change);
    let page = "";
    const onText = (text: string): string => (page = text);
    const snapshot = async (latest: boolean): Promise<api.Entry[]> => {
      const [body, sending] = [{ keys, latest }, { safe: true, signal: options.signal, onText }];
      return (await this.session.call<api.EntryPage>("POST", "/v1/snapshot", body, sending)).items;
    };
    const versionsOf = (entries: api.Entry[]): string => encode(entries.map((x) => x.version));
    return this.#optimistically("transact", keys, fields, options, async (commit) => {
      const send = (steps: object[]) => commit("POST", "/v1/transactions", { steps });
      const probes = keys.map((key) => ({ key, action: "check", if: NEVER }));
      let written = options.id && (await send(probes));
      for (let [entries, isLatest] = [await snapshot(false), false]; !written;) {
        const [draft, before] = [new Draft(keys, entries), versionsOf(entries)];
        try {
          await change(draft);
        } catch (error) {
          // This replica may be stale, and then the function's refusal is not final.
          if (isLatest || before === versionsOf((entries = await snapshot(true)))) throw error;
          isLatest = true;
          continue;
        }
        if ((written = await send(draft.close(page)))) break;
        entries = await snapshot(false);
        if ((isLatest = before === versionsOf(entries))) entries = await snapshot(true);
      }
      return written;
    });
  }

  /** Runs a loop that reads and commits, under one id. */
  async #optimistically<T>(
    call: string, keys: readonly string[], fields: Fields, options: WriteOptions,
    loop: (commit: Commit) => Promise<T>,
  ): Promise<T> {
    const [began, id] = [performance.now(), options.id ?? this.session.freshId()];
    const used = this.session.isInStep ? scopes.getStore()?.step?.names : undefined;
    const uses = keys.map((key) => encode([id, key]));
    // The node would take a second call with the id for a repetition, and skip it.
    if (used && (!options.id || uses.some((each) => used.has(each)))) {
      const message = `mesh.${call}() needs an id of its own in a step, because JavaScript ` +
        "cannot read the values that its function captures";
      throw new Invalid(message, { hint: "pass { id: `${key}/1` }", field: "id" });
    }
    for (const each of uses) used?.set(each, 1);
    return loop((method, path, more) => {
      const waited_ms = 1 + Math.round(performance.now() - began); // above 0, updates take turns
      const all = { ...fields, ...more, id, waited_ms };
      return this.session.write(method, path, all, options).catch((error: unknown) => {
        if (error instanceof Conflict && RACES.includes(error.code)) return undefined;
        throw error;
      });
    }).catch((error: unknown) => {
      for (const each of uses) used?.delete(each); // the step may try the call again
      throw error;
    });
  }

  /** The value of a write. `known` is that of this call, which may have been a repetition. */
  async #valueOf(key: string, written: api.Written, known?: { value: unknown }): Promise<unknown> {
    if (written.values) return written.values[0];
    if (known && written.sequence === undefined) return known.value;
    const entry = await this.entry(key);
    if (entry?.version === written.version) return entry.value;
    const changes = this.session.items<api.Change>(pathOf("history", key), { max: 32 });
    for await (const change of changes) {
      if (change.version === written.version && !change.value_gone) return change.value;
    }
    throw new ValueUnavailable(
      `an earlier call with this id has updated "${key}", and its value is no longer stored`,
      { hint: "catch ValueUnavailable if you do not need the value", changed: "yes" });
  }
}

/** Puts back the members that a schema has dropped, because newer code may have written them. */
function withUnknown(typed: unknown, stored: unknown): unknown {
  if (Array.isArray(typed) && Array.isArray(stored) && typed.length === stored.length) {
    return typed.map((item, index) => withUnknown(item, stored[index]));
  }
  if (typed === stored || !isPlain(typed) || !isPlain(stored)) return typed;
  const members = Object.entries(typed).map(([name, x]) => [name, withUnknown(x, stored[name])]);
  return { ...stored, ...Object.fromEntries(members) };
}

class Draft {
  readonly #steps = new Map<string, { if_version: string; action: string; value?: unknown }>();
  readonly #events: object[] = [];
  #copies: [key: string, copy: unknown][] = []; // from get(), since the key's last change
  #isOver = false;

  constructor(keys: readonly string[], entries: api.Entry[]) {
    for (const key of keys) {
      const { version = "", value } = entries.find((x) => x.key === wellFormed(key)) ?? {};
      this.#steps.set(key, { if_version: version, action: "check", value });
    }
  }

  /** A copy of the value of one of the keys, with the changes so far. */
  get<T = unknown>(key: string): T | undefined {
    const copy = copyOf(this.#stepOf(key).value);
    this.#copies.push([key, copy]);
    return copy as T | undefined;
  }

  set(key: string, value: unknown, options: { ttl?: Duration } = {}): void {
    const { ttl_ms } = fieldsOf("transaction.set", options, ["ttl"], []);
    checkGiven("transaction.set", { value });
    this.#change(key, { action: "set", value: asStored(value), ttl_ms });
  }

  delete(key: string): void {
    const action = this.#stepOf(key).if_version ? "del" : "check";
    this.#change(key, { action, value: undefined, ttl_ms: undefined });
  }

  /** Publishes an event if the transaction commits. */
  publish(type: string, data?: unknown, options: { subject?: string } = {}): void {
    const fields = fieldsOf("transaction.publish", options, ["subject"], []);
    this.#checkOpen();
    this.#events.push({ ...fields, action: "publish", type, data: asStored(data) });
  }

  /** Returns the steps to commit. `page` is the text from which the entries were read. */
  close(page: string): object[] {
    this.#isOver = true;
    for (const [key, copy] of this.#copies) {
      if (isDeepStrictEqual(copy, this.#stepOf(key).value)) continue;
      throw new Invalid(`the transaction has changed a copy of "${key}", and has not set it`);
    }
    const steps = Array.from(this.#steps, ([key, step]) => {
      const value = step.action === "set" ? rewritten(key, step.value, page) : undefined;
      return { ...step, key, value };
    });
    return [...steps, ...this.#events];
  }

  #change(key: string, change: object): void {
    this.#checkOpen();
    this.#copies = this.#copies.filter(([each]) => each !== key);
    Object.assign(this.#stepOf(key), change);
  }

  #checkOpen(): void {
    if (this.#isOver) throw new Invalid("the transaction's function has returned; await its work");
  }

  #stepOf(key: string) {
    const step = this.#steps.get(key);
    if (step) return step;
    throw new Invalid(`"${key}" is not a key of this transaction`, { hint: "add it to the keys" });
  }
}
