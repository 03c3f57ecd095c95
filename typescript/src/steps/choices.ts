// The choices of a task: what its handler did with each call (docs/internals/design/choices.md).
//
// Invariants:
//   I1  A request carries the oldest choices that no response has acknowledged, in their order.
//   I2  A replayed choice is not sent again.
//   I3  Requests repeat the failure of a step until /begin has said which nested calls it struck.

import type { Assignment, RecordedCall, TaskChoice } from "../generated/routes.js";
import { encode } from "../values.js";

const BATCH_MAX = 1000; // choices in one request
const BATCH_BYTES = 256 * 1024;
const REPEATED_MAX = 32;
const FEW = 8; // so many choices fit into a request, whatever their values
const ENDS = ["got", "failed", "gave_up"];
const OF_CALLS = ["began", "got", "failed", "struck", "rejected"]; // a failing run sends these too

type How = TaskChoice["how"];
export type ChoiceFields = Omit<TaskChoice, "number" | "how" | "name">;

export interface Batch {
  fields: { choices: TaskChoice[]; replayed?: boolean };
  /** For acknowledge(). */
  end: number;
  hasMore: boolean;
}

export class Choices {
  /** Those of all runs, oldest first. */
  readonly all: TaskChoice[] = [];
  /** The names of the calls of earlier runs. */
  readonly earlier = new Set<string>();
  hasReplayed = false;
  hasReadSaved = false;
  readonly #task: string;
  readonly #suffix: string;
  readonly #path: RecordedCall[];
  readonly #first: number; // the number of this run's first choice
  readonly #firstOwn: number; // and its index in `all`
  readonly #listed = new Set<string>();
  readonly #keys = new Map<string, string>();
  readonly #failures = new Map<string, number>();
  readonly #tries = new Map<string, number[]>(); // how each try ended, as indexes of `all`
  readonly #passed = new Map<string, number>(); // the count of those that this run has gone past
  readonly #latest = new Map<string, TaskChoice>();
  readonly #nested = new Map<string, Set<string>>();
  readonly #called = new Set<string>(); // the earlier calls that this run has made too
  readonly #doubtful = new Map<string, string[]>(); // nested calls that may be struck, by step
  readonly #unanswered = new Map<TaskChoice, number>(); // I3, with their indexes in `all`
  readonly #droppable = new Set<TaskChoice>();
  #own: TaskChoice[] = [];
  #next: number;
  // These are lengths of prefixes of #own.
  #sent = 0;
  #acknowledged = 0;
  #urgent = 0;

  constructor({ id, replay, steps = [] }: Assignment) {
    this.#task = id;
    this.#suffix = replay?.key_suffix ?? "";
    this.#path = replay?.path ?? [];
    this.#first = this.#next = replay?.next_choice ?? 0;
    for (const { name, key, failures } of replay?.keys ?? []) {
      this.#keys.set(name, key);
      this.#failures.set(name, failures);
    }
    for (const choice of replay?.choices ?? []) this.#add(choice);
    this.#firstOwn = this.all.length;
    for (const { name } of [...this.all, ...steps]) this.earlier.add(name);
    for (const { name } of [...(replay?.path ?? []), ...(replay?.keys ?? [])]) {
      this.#listed.add(name);
    }
  }

  /** Whether an earlier try has begun the call. It may have left only receipts or a key. */
  knows(name: string): boolean {
    return this.#listed.has(name) || this.earlier.has(name) || this.failuresOf(name) > 0;
  }

  keyOf(name: string): string {
    return this.#keys.get(name) ?? `${this.#task}/${name}${this.#suffix}`;
  }

  /** The failed and cancelled tries of a step in all runs, including struck ones. */
  failuresOf(name: string): number {
    return this.#failures.get(name) ?? 0;
  }

  latest(how: How, name: string): TaskChoice | undefined {
    return this.#latest.get(`${how} ${name}`);
  }

  /** Whether the newest try of a wait has begun, and has neither failed nor been given up. */
  isOpen(name: string): boolean {
    const began = this.latest("began", name)?.number ?? -1;
    const ends = [this.latest("failed", name), this.latest("gave_up", name)];
    return ends.every((end) => (end?.number ?? -1) < began);
  }

  /** The choice that the next call of this name replays. */
  nextTry(name: string): TaskChoice | undefined {
    if (this.earlier.has(name)) this.#called.add(name);
    for (;;) {
      const choice = this.all[this.indexOfOutcome(name)];
      // A loop that resumes from the saved value has already gone past that failure.
      if (!(this.hasReadSaved && choice?.before_save)) return choice;
      this.passTry(name);
    }
  }

  /** The index in `all` of the first outcome that the run has not replayed, or the end. */
  indexOfOutcome(name: string): number {
    return this.#tries.get(name)?.[this.#passed.get(name) ?? 0] ?? this.all.length;
  }

  willFail(name: string): boolean {
    return (this.nextTry(name)?.how ?? "got") !== "got";
  }

  wasTried(name: string): boolean {
    return this.#passed.has(name);
  }

  passTry(name: string): void {
    this.#passed.set(name, (this.#passed.get(name) ?? 0) + 1);
  }

  /** Strikes the `gave_up` that the handler has not repeated, and later ones of that name. */
  strikeTry(name: string): void {
    const tries = this.#tries.get(name) ?? [];
    for (const index of tries.slice(this.#passed.get(name))) {
      if (this.all[index]?.how !== "gave_up") continue;
      tries.splice(tries.indexOf(index), 1);
      this.note("struck", name);
    }
  }

  nest(name: string, step: string): void {
    this.#nested.set(step, (this.#nested.get(step) ?? new Set<string>()).add(name));
  }

  /** The call that an earlier run made after this replayed failure, and this run has not. */
  missedFallback(name: string): string | undefined {
    const last = this.#tries.get(name)?.at(-1) ?? Infinity;
    const failure = this.all[last];
    if (!failure || last >= this.#firstOwn || this.indexOfOutcome(name) <= last) return undefined;
    if (!isFailure(failure) || (this.hasReadSaved && failure.before_save)) return undefined;
    const inside = this.latest("began", name)?.inside ?? "";
    const later = this.all.slice(last + 1, this.#firstOwn);
    const passedOver = [...later.filter(isFailure), ...this.#path.filter((each) => !each.left)];
    const exempt = new Set([...this.#called, ...passedOver.map((each) => each.name)]);
    return later.find((each) =>
      each.how === "began" && (each.inside ?? "") === inside && each.kind !== "sleep" &&
      !exempt.has(each.name) && !each.name.startsWith("starling/"))?.name ??
      this.#missedWriter(name, inside);
  }

  /** A fallback that has written and then failed may have no choices left. */
  #missedWriter(name: string, inside: string): string | undefined {
    const own = this.#path.findIndex((each) => each.name === name && each.built_on);
    return own < 0 ? undefined : this.#path.slice(own + 1).find((each) =>
      each.owed && "receipts" in Object(each.mark) && (each.inside ?? "") === inside &&
      !this.#called.has(each.name))?.name;
  }

  /** Returns the calls inside a step that has failed, which its next try makes again. */
  rewind(step: string): Set<string> {
    const names = new Set([step]);
    for (const name of names) {
      for (const inner of this.#nested.get(name) ?? []) names.add(inner);
      this.#nested.delete(name);
    }
    names.delete(step);
    for (const name of names) this.#passed.delete(name);
    const doubtful = [...names].filter((name) =>
      this.#tries.get(name)?.some((index) => this.all[index]?.how !== "got"));
    if (doubtful.length) this.#doubtful.set(step, doubtful);
    return names;
  }

  awaitsStrikes(name: string): boolean {
    return this.#doubtful.size > 0 && [...this.#doubtful.values()].some((x) => x.includes(name));
  }

  /** `struck` is in the response of /begin to the choices `sent`. */
  takeStrikes(sent: TaskChoice[], struck: TaskChoice[]): void {
    for (const choice of sent) {
      const before = this.#unanswered.get(choice);
      if (before === undefined) continue;
      this.#unanswered.delete(choice);
      this.#doubtful.delete(choice.name);
      for (const { how, name } of struck.filter((each) => each.number === choice.number)) {
        const tries = this.#tries.get(name) ?? [];
        const hit = tries.filter((n) => n < before && ["failed", this.all[n]?.how].includes(how));
        const gone = how === "failed" ? hit : hit.slice(-1);
        this.#tries.set(name, tries.filter((index) => !gone.includes(index)));
      }
    }
  }

  /** With `keep`, the choice is also sent if the run fails. */
  note(how: How, name: string, fields: ChoiceFields = {}, keep = false): void {
    const choice: TaskChoice = { number: this.#next++, how, name, ...fields };
    const hasFailed = isFailure(choice);
    if (hasFailed) this.#failures.set(name, this.failuresOf(name) + 1);
    this.#own.push(choice);
    if ((how !== "began" && how !== "got") || fields.concurrent) {
      this.#urgent = this.#own.length;
      if (!keep && !OF_CALLS.includes(how)) this.#droppable.add(choice);
      if (hasFailed && this.#doubtful.has(name)) this.#unanswered.set(choice, this.all.length);
    }
    this.#add(how === "failed" ? { ...choice, failures: this.failuresOf(name) } : choice);
    if (ENDS.includes(how)) this.#passed.set(name, this.#tries.get(name)?.length ?? 0);
  }

  #add(choice: TaskChoice): void {
    const { how, name, inside } = choice;
    if (how !== "got") this.#latest.set(`${how} ${name}`, choice);
    // A Python worker follows a `got` with others that hold the defaults of a result's class.
    const isExtra = how === "got" && "defaults" in Object(choice.value);
    if (ENDS.includes(how) && !isExtra) {
      this.#tries.set(name, [...(this.#tries.get(name) ?? []), this.all.length]);
    }
    if (how === "began" && inside) this.nest(name, inside);
    this.all.push(choice);
  }

  /** Whether a quorum must store a choice before another step may begin. */
  get areUrgent(): boolean {
    return this.#urgent > this.#acknowledged;
  }

  /** The kinds of the choices that no request has carried, up to the last urgent one. */
  unsent(): How[] {
    return this.#own.slice(this.#sent, this.#urgent).map((each) => each.how);
  }

  /** A failing handler aborts its calls as it unwinds, but it does not go past them. */
  dropUnsent(): void {
    this.#own = this.#own.filter((each, index) => index < this.#sent || !this.#droppable.has(each));
    this.#urgent = Math.min(this.#urgent, this.#own.length);
  }

  batch(): Batch {
    const last = this.#own[this.#acknowledged - 1]?.number ?? -1;
    const repeated = [...this.#unanswered.keys()].filter((each) => each.number <= last);
    repeated.splice(REPEATED_MAX);
    let own = this.#own.slice(this.#acknowledged, this.#acknowledged + BATCH_MAX - repeated.length);
    if (own.length > FEW) own = firstFitting(own, BATCH_BYTES);
    const end = this.#acknowledged + own.length;
    this.#sent = Math.max(this.#sent, end);
    const replayed = this.hasReplayed || this.hasReadSaved || undefined;
    const fields = { choices: [...repeated, ...own], replayed };
    return { fields, end, hasMore: end < this.#own.length };
  }

  acknowledge(batch: Batch): void {
    this.#acknowledged = Math.max(this.#acknowledged, batch.end);
  }

  /** Whether another award has only this run's new choices. If so, the rest are sent again. */
  continueAs({ replay }: Assignment): boolean {
    const stored = replay?.next_choice ?? 0;
    // The node knows the strikes of unanswered failures only under the earlier award.
    if (this.#unanswered.size || stored < this.#first || stored > this.#next) return false;
    const own = new Map(this.#own.map((each) => [each.number, `${each.how} ${each.name}`]));
    for (const { number, how, name } of replay?.choices ?? []) {
      if (number >= this.#first && own.get(number) !== `${how} ${name}`) return false;
    }
    this.#sent = this.#acknowledged = this.#own.filter((each) => each.number < stored).length;
    return true;
  }
}

/** The items up to the one with which they exceed so many bytes of JSON. */
export function firstFitting<T>(items: T[], bytes: number, part = (x: T): unknown => x): T[] {
  // The final item is included whatever its size, so a single large one is not encoded here.
  const last = items.slice(0, -1)
    .findIndex((each) => (bytes -= Buffer.byteLength(encode(part(each)))) < 0);
  return last < 0 ? items : items.slice(0, last + 1);
}

/** A cancelled step counts as failed. */
function isFailure({ how, kind = "step" }: TaskChoice): boolean {
  return how === "failed" || (how === "gave_up" && kind === "step");
}
