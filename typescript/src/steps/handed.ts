// The promise that a handler gets for a step, a wait or a block.
//
// It knows whether any code has taken its outcome, and whether that was only a race. It sees no
// other promise, so it knows nothing of a race around an async function.

import { framesBelow } from "../scope.js";

/** One call of Promise.race or Promise.any. */
export interface Race {
  /** The count of the handler's calls when it began. */
  readonly since: number;
  /** How many of its promises are those of calls. */
  members: number;
  /** One of those has ended it. */
  isDecided: boolean;
}

export interface Owner {
  readonly calls: number;
  addRejection(error: unknown, isHandled: () => boolean): void;
}

type Callback<T, R> = ((value: T) => R | PromiseLike<R>) | null;

const races = new WeakMap<object, Race>(); // by the function that resolves each

export class Handed<T> extends Promise<T> {
  readonly #owner: Owner;
  readonly #derived: Handed<unknown>[] = [];
  readonly #entries: { race: Race; hasWon?: boolean }[] = [];
  #awaits = 0; // and all other uses that are neither of the above

  // `await` reads the constructor, and calls no `then` if that is Promise. Promise.race then also
  // takes this very promise, and not a copy.
  static {
    void Object.defineProperty(this.prototype, "constructor", {
      get(this: object) {
        if (#awaits in this) this.#awaits++;
        return Promise;
      },
    });
  }

  /** A rejection goes to the owner and not to the process, as the handler may await it later. */
  constructor(source: Promise<T>, owner: Owner) {
    super((resolve, reject) => void source.then(resolve, reject));
    this.#owner = owner;
    void this.#follow(null, (error) => owner.addRejection(error, () => this.#isUsed));
  }

  override then<A = T, B = never>(onValue?: Callback<T, A>, onError?: Callback<unknown, B>) {
    const caller = builtinOf(onValue);
    if (!onValue || (caller !== "race" && caller !== "any")) {
      const derived = new Handed(this.#follow(onValue, onError), this.#owner);
      this.#derived.push(derived);
      return derived as Promise<A | B>;
    }
    const race = races.get(onValue) ?? { since: this.#owner.calls, members: 0, isDecided: false };
    const entry = { race, hasWon: undefined as boolean | undefined };
    races.set(onValue, race);
    race.members++;
    this.#entries.push(entry);
    this.#awaits--; // the race has read the constructor
    return this.#follow((value) => {
      [race.isDecided, entry.hasWon] = [true, false];
      // A race that has ended ignores its argument, and any other looks for a `then` at once.
      return onValue({
        get then() {
          entry.hasWon = true;
          return (resolve: (value: T) => void) => resolve(value);
        },
      } as T);
    }, (error) => {
      entry.hasWon = !race.isDecided;
      race.isDecided ||= caller === "race";
      return onError?.(error) as B;
    });
  }

  /** Whether its value reaches only races that have ended without it, or that are `doubtful`. */
  isLost(doubtful?: (race: Race) => boolean): boolean {
    return this.#awaits <= 0 && this.#isUsed &&
      this.#derived.every((each) => each.isLost(doubtful)) &&
      this.#entries.every(({ race, hasWon }) => !hasWon && (race.isDecided || doubtful?.(race)));
  }

  get #isUsed(): boolean {
    return this.#awaits > 0 || this.#derived.length > 0 || this.#entries.length > 0;
  }

  #follow<A, B>(onValue?: Callback<T, A>, onError?: Callback<unknown, B>): Promise<A | B> {
    this.#awaits--; // `then` reads the constructor too
    return super.then(onValue, onError);
  }
}

const then = Reflect.get(Handed.prototype, "then") as () => unknown;

/** The name of the function that calls `then`, if the callback is one that the engine has made. */
function builtinOf(callback: unknown): string | null | undefined {
  if (typeof callback !== "function" || callback.name) return undefined;
  const isNative = /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(callback));
  return isNative ? framesBelow(then, 1)[0]?.getFunctionName() : undefined;
}
