// The calls that hold something while a function runs.

import { resolve } from "node:path";
import { ActOver, IdDiffers, Invalid, reasonOf, StarlingError } from "../errors.js";
import { Operations } from "../generated/operations.js";
import type * as api from "../generated/routes.js";
import {
  type Abortable, checkFunction, checkOptions, type Duration, type Fields, limitOf, milliseconds,
  type Returns, validated,
} from "../options.js";
import { runIn, scopeOf, scopes } from "../scope.js";
import { decimalOf, type Hold } from "../steps/blocks.js";
import { asStored, pathOf, randomId } from "../values.js";
import { type Held, Holding } from "./holds.js";

type Work<Given, T> = (given: Given) => T | PromiseLike<T>;

export interface LeaseOptions extends Abortable {
  /** The lease duration (TTL) if this machine fails. The default is 10 seconds. */
  term?: Duration;
  /** How long to wait for another holder. By default, the call does not wait. */
  timeout?: Duration;
  /** The name to display. The default is the agent's. */
  holder?: string;
  /** How long to wait for a quorum. */
  quorumTimeout?: Duration;
}

export interface ActOptions<Value> extends Returns<Value>, Abortable {
  /** How long to wait for another act to end. The default is 30 seconds. */
  timeout?: Duration;
  /** An idempotency key: a later act on the key with this id writes nothing. */
  id?: string;
  /** The intended changes, whose owners are checked before the act begins. */
  fields?: Record<string, unknown>;
  /** How long to wait for a quorum. */
  quorumTimeout?: Duration;
}

/** An exclusive section on a strict key. */
export interface Act<Value = unknown> extends Held {
  readonly id: string;
  /** The value at the start of the act, or undefined if the key had none. */
  readonly record: Value | undefined;
  /**
   * The earlier acts that crashed or threw. Their effects may have happened. An act that was
   * aborted while it began can be among them, although its function never ran.
   */
  readonly unfinished: readonly api.Act[];
  /** Replaces fields when the function returns. Null removes one. */
  set(fields: Record<string, unknown>): void;
}

export interface ClaimOptions extends Abortable {
  /** What other agents see when they are refused. */
  reason?: string;
  /** The project that the paths belong to. */
  project?: string;
  /**
   * The id of the parent claim, which this one may overlap. The default is STARLING_CLAIM, so pass
   * `claim.id` inside the function of another claim.
   */
  under?: string;
  /** How long to wait for a quorum. */
  quorumTimeout?: Duration;
}

export interface ReservationOptions extends Abortable {
  /** An idempotency key, which also names the reservation. */
  id?: string;
  /** After this time, the hold is listed as unsettled. The default is 10 minutes. */
  term?: Duration;
  /** Refuses the reservation unless the limit has this unit. */
  unit?: string;
  /** How long to wait for a quorum. */
  timeout?: Duration;
}

/** The part of `Mesh` that holds something while a function runs. */
export class Sections extends Operations {
  /**
   * Holds a lease while the function runs, and returns its result.
   *
   * JavaScript cannot cancel a function, so it has to stop when its `signal` is aborted. A task
   * stays on its worker meanwhile; `task.lock()` also holds across suspensions.
   *
   * @throws NotApplied if another client holds it, and LeaseLost after the function if it was lost.
   * @example
   * await mesh.lease("nightly", ({ fence, signal }) => report(fence, signal), { timeout: "1m" });
   */
  async lease<T>(name: string, work: Work<Held, T>, options: LeaseOptions = {}): Promise<T> {
    checkOptions("mesh.lease", options, ["term", "timeout", "holder", "quorumTimeout", "signal"]);
    checkFunction("mesh.lease()", work);
    const fields = {
      holder: options.holder ?? this.session.signature().agent,
      term_ms: limitOf("term", options.term ?? "10s"),
      timeout_ms: limitOf("quorumTimeout", options.quorumTimeout),
      session: randomId(),
    };
    const [path, wait] = [pathOf("holds", name), milliseconds("timeout", options.timeout ?? 0)];
    const request = { name, method: "GET", path, fields, wait, signal: options.signal } as const;
    return new Holding(this.session, request).run((held) => work(held));
  }

  /**
   * Runs the function as an act, which is an exclusive section on a strict key.
   *
   * What it passes to `act.set()` is written when it returns. If it throws, nothing is written, and
   * the next act finds this one in `unfinished`.
   *
   * @param what A description for people.
   * @throws Deferred if the policy refuses the act, Conflict if a write from outside has changed a
   *   field that it sets, and LeaseLost. Nothing is written then.
   */
  async act<T, Value = unknown>(
    key: string, what: string, work: Work<Act<Value>, T>, options: ActOptions<Value> = {},
  ): Promise<T> {
    const known = ["timeout", "id", "fields", "quorumTimeout", "returns", "signal"];
    checkOptions("mesh.act", options, known);
    checkFunction("mesh.act()", work);
    const [{ session }, id] = [this, randomId()];
    const timeout_ms = limitOf("quorumTimeout", options.quorumTimeout);
    const holding = new Holding<api.AcquiredAct>(session, {
      name: `act/${key}`, method: "POST", path: pathOf("acts", key, "begin"),
      fields: { ...session.signature(), id, what, fields: options.fields, timeout_ms },
      wait: milliseconds("timeout", options.timeout ?? "30s"), signal: options.signal,
    });
    const outer = scopes.getStore() ?? scopeOf(`act ${id}`, "");
    const inner = { ...outer, acts: [{ id, session: session.id }, ...(outer.acts ?? [])] };
    const state: { changes?: Fields; isOver?: true } = {};
    const set = (fields: Fields): void => {
      if (state.isOver) throw new ActOver(`the act "${what}" on "${key}" has ended`);
      state.changes = { ...state.changes, ...(asStored(fields) as Fields) };
    };
    const end = (fields: Fields) => scopes.run(outer, () => session.request(
      "POST", pathOf("acts", key, "end"), { id, timeout_ms, ...fields }, { safe: true }));
    return runIn(inner, () => holding.run(async (held, begun) => {
      const { unfinished, traceparent, record: value } = begun;
      const record = value === null ? undefined :
        await validated(options.returns, value, `the value of "${key}"`);
      const act = { ...held, id, record, unfinished, set };
      return runIn({ ...inner, cause: traceparent || inner.cause }, () => work(act))
        .finally(() => (state.isOver = true));
    }, async (thrown) => {
      if (!thrown) await end({ changes: state.changes, write_id: options.id });
    }));
  }

  /**
   * Holds an advisory lock on all these names or paths while the function runs.
   *
   * @param patterns Names, or `FOLDER/**` for a tree. Paths are relative to the working directory.
   * @throws Claimed if another claim has one of them, and LeaseLost.
   */
  async claim<T>(
    patterns: string | readonly string[], work: Work<Held & { readonly id: string }, T>,
    options: ClaimOptions = {},
  ): Promise<T> {
    checkOptions("mesh.claim", options, ["reason", "project", "under", "quorumTimeout", "signal"]);
    checkFunction("mesh.claim()", work);
    const [id, { STARLING_CLAIM, CLAUDE_PROJECT_DIR }] = [randomId(), process.env];
    const fields = {
      agent: this.session.signature().agent, patterns: [patterns].flat(), reason: options.reason,
      in: options.project, under: options.under ?? STARLING_CLAIM, folder: process.cwd(),
      project_folder: CLAUDE_PROJECT_DIR && resolve(CLAUDE_PROJECT_DIR),
      timeout_ms: limitOf("quorumTimeout", options.quorumTimeout),
    };
    return new Holding(this.session, {
      name: `claim/${id}`, method: "POST", path: pathOf("claims", id, "hold"), fields,
      releasePath: pathOf("claims", id), signal: options.signal,
    }).run((held) => work({ ...held, id }));
  }

  /**
   * Reserves an amount of a limit while the function runs, and returns its result.
   *
   * The settlement is sent when the function ends, also if it throws. Without one, the whole amount
   * counts as spent. `repeated` is true if an earlier call with this `id` has made the reservation,
   * and has not settled it. The function then runs again.
   *
   * @throws LimitReached, and Invalid in a task's handler, which has `task.reserve()`. If the
   *   settlement fails after the function has returned, the error has `changed: "yes"`, the
   *   function's `result`, and the id of the `reservation`. Pass that to `mesh.settle()`.
   */
  async reserve<T>(
    limit: string, amount: api.Amount, work: Work<Hold & { readonly repeated: boolean }, T>,
    options: ReservationOptions = {},
  ): Promise<T> {
    checkOptions("mesh.reserve", options, ["id", "term", "unit", "timeout", "signal"]);
    checkFunction("mesh.reserve()", work);
    const [{ session }, { signal }] = [this, options];
    if (scopes.getStore()?.attempt?.delivery.isOver === false) {
      const hint = "use task.reserve(), or task.charge() in a step";
      throw new Invalid("mesh.reserve() would reserve again in each run of a task", { hint });
    }
    signal?.throwIfAborted();
    const fields = {
      agent: session.signature().agent, amount: decimalOf(amount), unit: options.unit,
      id: options.id ?? randomId(), unique: !options.id,
      term_ms: milliseconds("term", options.term ?? "10m"),
      timeout_ms: limitOf("timeout", options.timeout),
    };
    // No later call finds a grant under a random id, so this one has to see it, and free it.
    const sending = { safe: true, signal: options.id ? signal : undefined };
    const path = pathOf("limits", limit, "reserve");
    const { id, repeated } = await session.request<api.Reservation>("POST", path, fields, sending);
    const state: { spent?: string; isOver?: true } = {};
    const settle = (spent: api.Amount): void => {
      if (state.isOver) throw new Invalid(`the hold ${id} has ended; use mesh.settle()`);
      if (Number(state.spent) > 0 && state.spent !== decimalOf(spent)) {
        throw new IdDiffers(`the hold ${id} is already settled with ${state.spent}`);
      }
      state.spent = decimalOf(spent);
    };
    const conclude = (): Promise<unknown> => {
      state.isOver = true;
      if (state.spent !== undefined) return this.settle(id, state.spent, { limit });
      return session.request("POST", pathOf("reservations", id, "end"), { limit }, { safe: true });
    };
    const warn = (failure: unknown): void =>
      session.transport.log(`the hold ${id} on ${limit} is not settled: ${reasonOf(failure)}`);
    let result: T;
    try {
      if (fields.unique && signal?.aborted) settle(0);
      signal?.throwIfAborted();
      const hold = { id, amount: fields.amount, repeated: repeated && !fields.unique, settle };
      result = await work(hold);
    } catch (error) {
      await conclude().catch(warn);
      throw error;
    }
    await conclude().catch((failure: unknown) => {
      if (state.spent === undefined) return warn(failure); // it counts in full either way
      if (!(failure instanceof StarlingError)) throw failure;
      failure.message += ` (the function has run; settle the reservation ${id} on ${limit} ` +
        `with ${state.spent})`;
      throw Object.assign(failure, { changed: "yes", reservation: id, result });
    });
    return result;
  }

  /**
   * Records a step of a trace, and makes it the cause of the function's calls, as `why()` shows.
   * In a task's handler, call it inside a step.
   */
  async trace<T>(
    reason: string, work: Work<api.TraceContext, T>, options: Abortable = {},
  ): Promise<T> {
    checkOptions("mesh.trace", options, ["signal"]);
    checkFunction("mesh.trace()", work);
    const [{ session }, step] = [this, randomId().slice(-16)];
    const outer = scopes.getStore() ?? scopeOf(`trace ${step}`, "");
    const fields = { ...session.signature(), reason, step, trace: outer.cause || randomId() };
    const sending = { safe: true, signal: options.signal };
    const context = await session.request<api.TraceContext>("POST", "/v1/traces", fields, sending);
    return runIn({ ...outer, cause: context.traceparent }, () => work(context));
  }
}
