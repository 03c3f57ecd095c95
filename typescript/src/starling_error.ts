/** What an error says beside its message. */
export type ErrorDetails =
  Partial<Pick<StarlingError, "hint" | "code" | "changed" | "field" | "current" | "cause">>;

/**
 * A node or this package has refused a request, or the request has failed.
 *
 * Each error of the catalogue has a subclass, such as `KeyMissing`. Those extend general classes,
 * such as `NotFound`, which say what the caller can do.
 */
export class StarlingError extends Error {
  /** The name in the catalogue, such as "key_missing". `starling explain CODE` describes it. */
  readonly code: string;
  /** What to try next. */
  readonly hint: string;
  /** Whether the request took effect. */
  changed: "no" | "yes" | "unknown";
  /** The field of the request that was refused, as the HTTP API names it, or "". */
  readonly field: string;
  /** The current state of the key, task or limit, if the node returned it. */
  readonly current: unknown;

  constructor(message: string, details: ErrorDetails = {}) {
    super(message, "cause" in details ? { cause: details.cause } : undefined);
    const name = new.target.name;
    Object.defineProperty(this, "name", { value: name, configurable: true, writable: true });
    this.code = details.code ?? name.replace(/(?<!^)(?=[A-Z])/g, "_").toLowerCase();
    this.hint = details.hint ?? "";
    this.changed = details.changed ?? "no";
    this.field = details.field ?? "";
    this.current = details.current;
  }
}
