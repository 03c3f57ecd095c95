// What the package takes from the process that it is a guest in.
//
// Tests replace the global timers and clocks with fakes, and jsdom removes some globals. So the
// package takes the real ones from Node.js when it is loaded. The linter forbids the globals.

import * as timers from "node:timers";

export { performance } from "node:perf_hooks";
export { TextDecoder } from "node:util";

export const { clearTimeout, setImmediate, setTimeout } = timers;
export const nextTick = process.nextTick.bind(process);
export const wallClock = Date.now.bind(Date);

/**
 * The one value of this name for all copies of the package, such as its CommonJS and ES module
 * builds. A copy may be of another release, so a shared value can gain members but not lose any.
 */
export function shared<T>(name: string, make: () => T): T {
  const values = globalThis as Record<symbol, T | undefined>;
  return (values[Symbol.for(`starling-mesh.${name}`)] ??= make());
}

const CLASS = Symbol.for("starling-mesh.class");

/** The name of the package's class that has this very prototype, in any copy. */
export function classNameOf(prototype: object): string | undefined {
  return Object.hasOwn(prototype, CLASS) ? (Reflect.get(prototype, CLASS) as string) : undefined;
}

/** Makes `instanceof` accept the instances of other copies, and keeps the name from a minifier. */
export function shareClass(name: string, Kind: { prototype: object }): void {
  Object.defineProperty(Kind.prototype, CLASS, { value: name });
  Object.defineProperty(Kind, "name", { value: name });
  Object.defineProperty(Kind, Symbol.hasInstance, { value: hasInstance, configurable: true });
}

/** A subclass of the application inherits this, but has no name here. */
function hasInstance(this: { prototype: object }, value: unknown): boolean {
  const name = classNameOf(this.prototype);
  for (let base = Object(value) as object | null; base;) {
    base = Reflect.getPrototypeOf(base);
    if (base === this.prototype || (base && name && classNameOf(base) === name)) return true;
  }
  return false;
}
