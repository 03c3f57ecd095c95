// Sets, and the reads and writes of several keys at once.

import { Conflict, Invalid, PolicyMalformed } from "../errors.js";
import type * as api from "../generated/routes.js";
import {
  type Abortable, checkGiven, checkOptions, checkPatch, type Duration, type Fields, fieldsOf,
  withValue,
} from "../options.js";
import { asStored, wellFormed } from "../values.js";
import { type Entry, Keys, type ReadOptions, type SetOptions } from "./keys.js";
import { WRITE_OPTIONS, type WriteOptions } from "./session.js";

const POLICY = "starling/policy";
const APPLY_ATTEMPTS = 8;
const VECTOR_DEFAULTS = { field: "embedding", metric: "cosine", index: "exact" };
const STEP_FIELDS = [
  "key", "action", "value", "amount", "ttl", "ifVersion", "type", "data", "subject", "attributes",
];

type Policy = { records?: Record<string, { vector?: Fields } | undefined> };

interface KeyStep extends Pick<SetOptions, "ttl" | "ifVersion"> {
  key: string;
  /** A condition on the stored value, such as `.state == "open"`. */
  when?: string;
}

/** One change of `mesh.write()`. For a set, `value` is the element. */
export type WriteStep = KeyStep & (
  | { action: "set" | "patch" | "insert" | "remove"; value: unknown }
  | { action: "add"; amount: number | bigint }
  | { action: "del" }
);

/** One change, condition or event of `mesh.commit()`. */
export type CommitStep =
  | KeyStep & ({ action: "set" | "patch"; value: unknown } | { action: "del" | "check" })
  | { action: "publish"; type: string; data?: unknown; subject?: string; attributes?: object };

export interface BatchOptions extends WriteOptions, Pick<SetOptions, "local"> {
  /** The signature of a policy, as `starling apply --root-key` creates it. */
  rootSignature?: string;
}

export interface VectorIndexOptions extends Abortable {
  /** The member of each value that has the vector. The default is "embedding". */
  field?: string;
  /** The default is "cosine". */
  metric?: "cosine" | "dot" | "l2";
  /** "hnsw" adds the approximate index. "exact", the default, does not remove one. */
  index?: "exact" | "hnsw";
}

function stepsOf(call: string, steps: readonly (WriteStep | CommitStep)[]): Fields[] {
  return steps.map((step) => {
    const fields = fieldsOf(call, step, STEP_FIELDS, ["when"]);
    if (step.action === "set") checkGiven(call, { value: step.value });
    if (step.action === "patch") checkPatch(call, step.value);
    if ("value" in step) fields.value ??= null;
    return { ...fields, if: "when" in step ? step.when : undefined };
  });
}

/** The rules to merge for a vector rule, if any. Only the longest matching prefix applies. */
function recordsWith({ records = {} }: Policy, prefix: string, rule: Fields): Fields | undefined {
  const covering = Object.keys(records).filter((each) => prefix.startsWith(each)).sort().at(-1);
  const rules = covering === undefined ? undefined : records[covering];
  if (!rules?.vector) return { [prefix]: { ...rules, vector: rule } };
  const present: Fields = { ...VECTOR_DEFAULTS, ...rules.vector };
  present.metric = String(present.metric).toLowerCase();
  const name = ["field", "dimensions", "metric"].find((each) => present[each] !== rule[each]);
  if (name) {
    const message = `records.${covering}.vector.${name} is ${String(present[name])}, ` +
      `not ${String(rule[name])}`;
    throw new PolicyMalformed(message, { hint: "use another prefix, or change the policy" });
  }
  if (rule.index === "exact" || rule.index === present.index) return undefined;
  return { [covering as string]: { vector: { index: rule.index } } };
}

/** The part of `Mesh` for sets and batches. */
export class Batches extends Keys {
  /**
   * Adds an element to a set. It wins against a concurrent removal. With `ttl` the whole set
   * expires, and without it the set keeps its expiry.
   */
  async insert(
    key: string, element: unknown, options: WriteOptions & Pick<SetOptions, "ttl"> = {},
  ): Promise<api.Written> {
    const { ttl_ms, ...fields } = fieldsOf("mesh.insert", options, [...WRITE_OPTIONS, "ttl"]);
    const steps = [{ key, action: "insert", value: element ?? null, ttl_ms }];
    return this.session.write("POST", "/v1/state", { ...fields, steps }, options);
  }

  /** Removes an element from a set. */
  async remove(key: string, element: unknown, options: WriteOptions = {}): Promise<api.Written> {
    const fields = fieldsOf("mesh.remove", options, WRITE_OPTIONS);
    const steps = [{ key, action: "remove", value: element ?? null }];
    return this.session.write("POST", "/v1/state", { ...fields, steps }, options);
  }

  /**
   * Applies several changes atomically. For several strict keys, use `commit()` or `transact()`.
   *
   * @example
   * await mesh.write([{ key: "a", action: "del" }, { key: "n", action: "add", amount: 1 }]);
   */
  async write(steps: readonly WriteStep[], options: BatchOptions = {}): Promise<api.Written> {
    const fields = fieldsOf("mesh.write", options, [...WRITE_OPTIONS, "local", "rootSignature"]);
    fields.steps = stepsOf("mesh.write", steps);
    return this.session.write("POST", "/v1/state", fields, options);
  }

  /**
   * Changes strict keys and publishes events, all or nothing. Unlike `transact()`, it does not try
   * again after a conflict. In a step, a call with an `ifVersion` needs an `id`.
   *
   * @throws Conflict if a condition is false.
   */
  async commit(
    steps: readonly CommitStep[], options: Omit<BatchOptions, "rootSignature"> = {},
  ): Promise<api.Written> {
    const fields = fieldsOf("mesh.commit", options, [...WRITE_OPTIONS, "local"]);
    fields.steps = stepsOf("mesh.commit", steps);
    fields.derived = steps.some((step) => "ifVersion" in step);
    if (fields.derived && !options.id && this.session.isInStep) {
      const message = "mesh.commit() with ifVersion needs an id in a step, because the values " +
        "may differ in a retry";
      throw new Invalid(message, { hint: "pass { id: key }", field: "id" });
    }
    fields.id ??= this.session.freshId();
    return this.session.write("POST", "/v1/transactions", fields, options);
  }

  /** Reads keys at one moment. The result has their order, with undefined for a missing one. */
  async getMany<T = unknown>(
    keys: readonly string[], options: ReadOptions<T> & { timeout?: Duration } = {},
  ): Promise<(Entry<T> | undefined)[]> {
    const fields = fieldsOf("mesh.getMany", options, ["latest", "timeout"], ["returns", "signal"]);
    const sending = { safe: true, signal: options.signal };
    const body = { ...fields, keys };
    const page = await this.session.request<api.EntryPage>("POST", "/v1/snapshot", body, sending);
    return Promise.all(keys.map(async (key) => {
      const entry = page.items.find((each) => each.key === wellFormed(key));
      return entry && withValue("mesh.getMany", entry, options);
    }));
  }

  /** Reads the policy with its version. It is undefined if the mesh has none. */
  async policy<T = Fields>(options: ReadOptions<T> = {}): Promise<Entry<T> | undefined> {
    return this.entry(POLICY, options);
  }

  /**
   * Adds a vector rule to the policy, unless the prefix has one. Other rules remain.
   *
   * @throws PolicyMalformed if the prefix has a rule with another field, length or metric.
   */
  async ensureVectorIndex(
    prefix: string, dimensions: number, options: VectorIndexOptions = {},
  ): Promise<void> {
    checkOptions("mesh.ensureVectorIndex", options, ["field", "metric", "index", "signal"]);
    const { signal, ...given } = options;
    const rule = { ...VECTOR_DEFAULTS, ...(asStored(given) as Fields), dimensions };
    for (let attempt = 1; ; attempt++) {
      const policy = await this.policy<Policy>({ latest: attempt > 1, signal });
      const records = recordsWith(policy?.value ?? {}, prefix, rule);
      if (!records) return;
      try {
        await this.mergePolicy({ records }, { ifVersion: policy?.version ?? "", signal });
        return;
      } catch (error) {
        if (!(error instanceof Conflict) || attempt === APPLY_ATTEMPTS) throw error;
      }
    }
  }
}
