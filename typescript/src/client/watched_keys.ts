// Turns the events of a watch into changes, across restarts of the node and lags.
//
// Invariants:
//   I1  A change is yielded only if it differs from what the reader has.
//   I2  After the first listing, a change without `partial` leaves the reader with whole
//       transactions. A later listing may begin or end inside any of them, so it counts as one.
//   I3  A change has the whole value, although the node reports a set element by element.

import type { Entry, StateEvent } from "../generated/routes.js";
import { digestOf } from "../values.js";

const SHARED_TYPES = ["set", "counter", "mv", "lww"];

/** The present value of a key, or its deletion. */
export type Change<T = unknown> = {
  key: string;
  /** The next change belongs to the same transaction. */
  partial: boolean;
  /** Of a set: the elements that the reader did not have. */
  inserted?: unknown[];
  /** Of a set: the elements that it has lost. */
  removed?: unknown[];
} & ({
  deleted: false;
  value: T;
  version: string;
  /** Reading `value` throws, because no reachable node has it or the set is too large to read. */
  unavailable?: true;
} | {
  deleted: true;
  value: undefined;
  version: undefined;
  expired?: true;
});

/** What the reader has of one type under a key. */
interface Shown {
  key: string;
  contents?: string;
  /** Those of a set, by their identities, unless it is too large to read. */
  elements?: Map<string, unknown>;
}

export class WatchedKeys {
  readonly #shown = new Map<string, Shown>(); // by type and key
  #listed?: Set<string>; // while a listing is under way
  #hasBegun = false;
  #isRelisting = false;
  #held?: Change; // until it is known whether another must follow

  /** `event` is missing when a listing begins. */
  *take(event?: StateEvent): Generator<Change> {
    if (!event || event.phase === "lagged") {
      [this.#listed, this.#isRelisting] = [new Set(), this.#hasBegun];
      return;
    }
    this.#hasBegun = true;
    if (event.phase === "caught_up") {
      this.#isRelisting = false;
      for (const [slot, shown] of this.#shown) {
        if (this.#listed?.has(slot) === false) yield* this.#hold(this.#deletion(slot, shown));
      }
      this.#listed = undefined;
    } else if (event.entry) {
      yield* this.#hold(this.#changeIn(event, event.entry));
    }
    const last = this.#held;
    if (!last || this.#isRelisting || event.partial) return;
    this.#held = undefined;
    yield last;
  }

  /** The types that a key still has. The reader must not take it for gone while there are any. */
  typesOf(key: string): string[] {
    return SHARED_TYPES.filter((type) => this.#shown.has(`${type} ${key}`));
  }

  *#hold(change?: Change): Generator<Change> {
    if (!change) return;
    const earlier = this.#held;
    this.#held = change;
    if (earlier) yield { ...earlier, partial: true };
  }

  #changeIn(event: StateEvent, entry: Entry): Change | undefined {
    const { key, type, version, value } = entry;
    const slot = `${type} ${key}`;
    const shown = this.#shown.get(slot);
    this.#listed?.add(slot);
    const named = type === "set" && Array.isArray(value) ? value : undefined;
    if (event.removed && !named?.length) return this.#deletion(slot, shown ?? { key }, event);
    if (named) return this.#changeOfSet(slot, event, entry);
    // A version alone identifies the contents only of an entry with a single value.
    const isSingle = type === "lww" || type === "strict";
    const contents = identityOf([version, entry.unavailable, isSingle || [value, entry.siblings]]);
    if (shown?.contents === contents) return undefined;
    this.#shown.set(slot, { key, contents });
    return changeOf(entry);
  }

  /** I3 */
  #changeOfSet(slot: string, event: StateEvent, entry: Entry): Change | undefined {
    const [{ key }, named] = [entry, entry.value as unknown[]];
    const { elements: before } = this.#shown.get(slot) ?? { elements: new Map<string, unknown>() };
    const isWhole = event.phase === "current";
    if (!before && !isWhole) {
      const unknown = changeOf({ ...entry, value: null, unavailable: true });
      const [inserted, removed] = event.removed ? [[], named] : [named, []];
      return { ...unknown, inserted, removed };
    }
    const elements = before ?? new Map<string, unknown>();
    const given = new Map(named.map((each) => [identityOf(each), each]));
    const inserted = event.removed ? [] : [...given].filter(([id]) => !elements.has(id));
    const removed = isWhole ? [...elements].filter(([id]) => !given.has(id)) :
      [...given].filter(([id]) => event.removed && elements.has(id));
    if (!inserted.length && !removed.length) return undefined;
    if (!inserted.length && removed.length === elements.size) {
      return this.#deletion(slot, { key, elements }, event);
    }
    for (const [id] of removed) elements.delete(id);
    for (const [id, element] of inserted) elements.set(id, element);
    this.#shown.set(slot, { key, elements });
    const change = changeOf({ ...entry, value: [...elements.values()] });
    return { ...change, inserted: inserted.map(([, x]) => x), removed: removed.map(([, x]) => x) };
  }

  #deletion(slot: string, { key, elements }: Shown, event?: StateEvent): Change {
    this.#shown.delete(slot);
    return {
      key, deleted: true, value: undefined, version: undefined, partial: false,
      ...(event?.expired && { expired: true }),
      ...(elements && { inserted: [], removed: [...elements.values()] }),
    };
  }
}

export function changeOf({ key, value, version, unavailable }: Entry): Change {
  const change = { key, deleted: false, value, version, partial: false } as const;
  return unavailable ? { ...change, unavailable } : change;
}

/** Unlike encode(), it takes every value that a node can send, such as the double 1e18. */
function identityOf(value: unknown): string {
  const exactly = (_key: string, x: unknown): unknown =>
    typeof x === "string" ? `s${x}` : typeof x === "number" || typeof x === "bigint" ? `n${x}` : x;
  return digestOf(JSON.stringify(value, exactly), 32);
}
