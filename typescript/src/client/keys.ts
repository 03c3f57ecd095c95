// Reads, updates, transactions and watches of keys.

import { Conflict, Invalid, KeyMissing } from "../generated/errors.js";
import type * as api from "../generated/routes.js";
import {
  type Abortable, type Duration, limitOf, type Returns, validated,
} from "../options.js";
import { pathOf, queryOf } from "../transport/peer.js";
import { asStored, encode, randomId } from "../values.js";
import type { Session, WriteOptions } from "./session.js";

const NEVER = ". and . == null"; // a condition that no value meets

/** A key with its value, version and author. */
export type Entry<T = unknown> = Omit<api.Entry, "value"> & { value: T };

/** The present value of a key, or its deletion. */
export type Change<T = unknown> =
  | { key: string; deleted: false; value: T; version: string }
  | { key: string; deleted: true; value: undefined; version: undefined };

export interface ReadOptions<T> extends Returns<T>, Abortable {
  /** For a strict key, includes every write that was committed before this call. */
  latest?: boolean;
}

export interface SetOptions extends WriteOptions {
  /** The value expires this long after the write. */
  ttl?: Duration;
  /** Writes only if the key has this version, or with "" if it has no value. */
  ifVersion?: string;
}

export type UpdateOptions<T> = WriteOptions & Returns<T> & Pick<SetOptions, "ttl">;

/** The keys of `mesh.transact()` at one moment. Its changes are committed together. */
export interface Transaction {
  /** The value of one of the keys, with the changes so far. */
  get<T = unknown>(key: string): T | undefined;
  set(key: string, value: unknown, options?: { ttl?: Duration }): void;
  delete(key: string): void;
  /** Publishes an event if the transaction commits. */
  publish(type: string, data?: unknown, options?: { subject?: string }): void;
}

export async function typedEntry<T>(entry: api.Entry, options: Returns<T>): Promise<Entry<T>> {
  const value = await validated(options.returns, entry.value, `the value of "${entry.key}"`);
  return { ...entry, value };
}

export async function readEntry<T>(
  session: Session, key: string, options: ReadOptions<T>,
): Promise<Entry<T> | undefined> {
  const target = pathOf("state", key) + queryOf({ latest: options.latest });
  const { signal } = options;
  const page = await session.call<api.EntryPage>("GET", target, undefined, { signal })
    .catch((error: unknown) => {
      if (!(error instanceof KeyMissing)) throw error;
    });
  return page?.items[0] && typedEntry(page.items[0], options);
}

export async function update<T>(
  session: Session, key: string, change: (value?: T) => T | PromiseLike<T>,
  options: UpdateOptions<T>,
): Promise<T> {
  const { id, returns, signal } = options;
  const [began, ttl_ms] = [performance.now(), limitOf("ttl", options.ttl)];
  const result = (value: unknown) => validated(returns, value, `the value of "${key}"`, "yes");
  requireId(session, "update", id);
  for (;;) {
    const waited_ms = 1 + Math.round(performance.now() - began); // above 0, updates take turns
    const entry = await readEntry(session, key, { signal });
    // The node tests the id before the condition, so this succeeds only for a repetition.
    const probe = { key, value: entry?.value ?? null, derived: true, if: NEVER, ttl_ms };
    const earlier = id && (await unlessConflict(session.write("POST", "/v1/state", {
      steps: [probe], waited_ms,
    }, options)));
    if (earlier) return result(await valueOf(session, key, earlier));
    const value = asStored(await change(entry && (await typedEntry(entry, options)).value));
    await validated(returns, value, `the new value of "${key}"`);
    // A derived write keeps the key's expiry.
    const derived = id !== undefined || Boolean(entry?.expires_at);
    const fields = { value, ttl_ms, derived, waited_ms, if_version: entry?.version ?? "" };
    const own = { ...options, id: id ?? randomId() };
    const written = await unlessConflict(session.write("PUT", pathOf("state", key), fields, own));
    // A concurrent call with this id may have written first.
    if (written) return result(id ? await valueOf(session, key, written, { value }) : value);
  }
}

/** The value of a write. If the history has lost it, the `known` or the current one. */
async function valueOf(
  session: Session, key: string, written: api.Written, known?: { value: unknown },
): Promise<unknown> {
  if (written.values) return written.values[0];
  if (known && written.sequence === undefined) return known.value;
  const entry = await readEntry(session, key, {});
  if (entry?.version === written.version) return entry.value;
  for await (const change of session.items<api.Change>(pathOf("history", key), {})) {
    if (change.version === written.version && !change.value_gone) return change.value;
  }
  return (known ?? entry)?.value;
}

export async function transact(
  session: Session, keys: readonly string[], change: (transaction: Transaction) => unknown,
  options: WriteOptions,
): Promise<api.Written> {
  requireId(session, "transact", options.id);
  const [began, own] = [performance.now(), { ...options, id: options.id ?? randomId() }];
  const commit = (steps: object[]) => {
    const fields = { steps, derived: true, waited_ms: 1 + Math.round(performance.now() - began) };
    return unlessConflict(session.write("POST", "/v1/transactions", fields, own));
  };
  const snapshot = async (latest: boolean): Promise<api.Entry[]> => {
    const sending = { safe: true, signal: options.signal };
    return (await session.call<api.EntryPage>(
      "POST", "/v1/snapshot", { keys, latest }, sending,
    )).items;
  };
  const versionsOf = (entries: api.Entry[]): string => encode(entries.map((x) => x.version));
  let written =
    options.id && (await commit(keys.map((key) => ({ key, action: "check", if: NEVER }))));
  for (let [entries, isLatest] = [await snapshot(false), false]; !written;) {
    const draft = new Draft(keys, entries);
    const before = versionsOf(entries);
    try {
      await change(draft);
    } catch (error) {
      // This replica may be stale, and then the function's refusal is not final.
      if (isLatest || before === versionsOf((entries = await snapshot(true)))) throw error;
      isLatest = true;
      continue;
    }
    if ((written = await commit(draft.steps()))) break;
    entries = await snapshot(false);
    if ((isLatest = before === versionsOf(entries))) entries = await snapshot(true);
  }
  return written;
}

class Draft implements Transaction {
  readonly #steps = new Map<string, { if_version: string; action: string; value?: unknown }>();
  readonly #events: object[] = [];

  constructor(keys: readonly string[], entries: api.Entry[]) {
    for (const key of keys) {
      const { version = "", value } = entries.find((entry) => entry.key === key) ?? {};
      this.#steps.set(key, { if_version: version, action: "check", value });
    }
  }

  get<T>(key: string): T | undefined {
    const { value } = this.#stepOf(key);
    return value === undefined ? undefined : (asStored(value) as T);
  }

  set(key: string, value: unknown, { ttl }: { ttl?: Duration } = {}): void {
    const change = { action: "set", value: asStored(value), ttl_ms: limitOf("ttl", ttl) };
    Object.assign(this.#stepOf(key), change);
  }

  delete(key: string): void {
    const step = this.#stepOf(key);
    const action = step.if_version ? "del" : "check";
    Object.assign(step, { action, value: undefined, ttl_ms: undefined });
  }

  publish(type: string, data?: unknown, { subject }: { subject?: string } = {}): void {
    this.#events.push({ action: "publish", type, data: asStored(data), subject });
  }

  steps(): object[] {
    const steps = Array.from(this.#steps, ([key, step]) =>
      ({ ...step, key, value: step.action === "set" ? step.value : undefined }));
    return [...steps, ...this.#events];
  }

  #stepOf(key: string) {
    const step = this.#steps.get(key);
    if (step) return step;
    throw new Invalid(`"${key}" is not a key of this transaction`, { hint: "add it to the keys" });
  }
}

/** Undefined: another client has written first. */
function unlessConflict(write: Promise<api.Written>): Promise<api.Written | undefined> {
  return write.catch((error: unknown) => {
    const isRace =
      error instanceof Conflict && ["conflict", "condition_false"].includes(error.code);
    if (!isRace) throw error;
    return undefined;
  });
}

function requireId(session: Session, call: string, id?: string): void {
  if (id !== undefined || !session.isInStep) return;
  const message = `mesh.${call}() needs an id in a step, because JavaScript cannot read the ` +
    "values that its function captures";
  throw new Invalid(message, { hint: 'pass { id: task.stepKey("NAME") }', field: "id" });
}

/** After a restart of the node, it yields only what differs from what the reader has. */
export async function* watch<T>(
  session: Session, prefix: string, options: Returns<T> & Abortable,
): AsyncGenerator<Change<T>> {
  const shown = new Map<string, { key: string; contents: string }>(); // by type and key
  const deletion =
    (key: string) => ({ key, deleted: true, value: undefined, version: undefined }) as const;
  let listed = new Set<string>();
  const target = (): string => "/v1/watch" + queryOf({ prefix });
  for await (const item of session.transport.events<api.StateStream>(target, options)) {
    const { phase, entry, removed } =
      item.event === "state" ? item.data : ({} as Partial<api.StateEvent>);
    if (phase === undefined || phase === "lagged") listed = new Set();
    for (const [slot, { key }] of phase === "caught_up" ? shown : []) {
      if (!listed.has(slot) && shown.delete(slot)) yield deletion(key);
    }
    if (!entry) continue;
    const { key, type, version } = entry;
    const slot = `${type} ${key}`;
    // A version alone identifies the contents only of an entry with a single value.
    const isSingle = type === "lww" || type === "strict";
    const contents = isSingle ? version : encode([version, entry.value, entry.siblings]);
    listed.add(slot);
    if (removed) {
      shown.delete(slot);
      yield deletion(key);
    } else if (shown.get(slot)?.contents !== contents) {
      shown.set(slot, { key, contents });
      yield { key, deleted: false, value: (await typedEntry(entry, options)).value, version };
    }
  }
}
