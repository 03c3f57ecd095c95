// Whether a run follows the path that earlier runs recorded (docs/internals/design/deploys.md).
//
// A recorded call is *left* until this run makes it with the same work. A new call is a *twin* of
// a left one, and would probably repeat it, if one of these signs holds:
//
//   1. Same work. The digests are equal, unless the left call's name still stands in a call.
//   2. Same label. Both names are automatic and have one skill, and a recorded call is to come.
//   3. Gone. The left call's name was a literal and no longer is, and a later call is to come.
//
// Invariants:
//   I1  No call stops the run because of a record of the run's own build.
//   I2  A call that was inserted before a recorded one is never the newest. So a run that has
//       stopped stops again, and the old code still finds the end of its own path.
//   I3  "reuse" never chooses a record among several by the order of the calls alone.

import { cut } from "../errors.js";
import type { RecordedCall, TaskStepKind } from "../generated/routes.js";
import type { Attempt } from "../steps/attempt.js";
import type { Mark, Result } from "../steps/call.js";
import { encode } from "../values.js";
import type { Build } from "./build.js";
import { differ, labelOf, type Wanted } from "./marks.js";

const NAMES_MAX = 32; // in each list of a report
const NOUNS: Partial<Record<TaskStepKind, string>> = {
  human: "question", vote: "vote", reservation: "reservation",
};

/** Why a run does not go on. */
export interface Stop {
  reason: string;
  call: string;
  /** The entry of `changed` that concerns the record. */
  key: string;
  /** What to deploy instead of a rollback. */
  advice: string;
}

export interface Recorded extends RecordedCall {
  mark: Mark;
  label: string;
  key: string;
  order: number;
  /** Making it again under another name would repeat or miss something. */
  hasEffect: boolean;
}

export class Path {
  /** The calls that this run has matched with their records. */
  claims = 0;
  readonly #calls = new Map<string, Recorded>();
  readonly #left = new Set<Recorded>();
  readonly #made = new Set<Recorded>();
  readonly #possibleTwins = new Set<Recorded>(); // it shrinks, so a long replay stays linear
  readonly #landmarks: Recorded[] = []; // those that can be the newest
  readonly #altered = new Set<Recorded>(); // left, but made with other work
  readonly #replaced = new Set<string | undefined>(); // by a call that "repeat" has let pass
  readonly #aliases = new Map<string, string>();
  readonly #guesses = new Map<Recorded, string>(); // the call that "reuse" has given each to
  readonly #mismatched: string[] = [];

  constructor(
    private readonly attempt: Attempt, private readonly results: Map<string, Result>,
    readonly build: Build,
  ) {
    for (const entry of attempt.assignment.replay?.path ?? []) {
      if (isInternal(entry)) continue;
      const record = this.#recordOf(entry);
      this.#calls.set(entry.name, record);
      this.#replaced.add(record.mark.replaces);
      if (entry.left) this.#left.add(record);
      if (record.hasEffect) this.#possibleTwins.add(record);
      if (entry.left && !entry.inside && !record.mark.inserted) this.#landmarks.push(record);
    }
  }

  get hasCalls(): boolean {
    return this.#calls.size > 0;
  }

  /** Whether the run has yet to make the newest recorded call. */
  get isInside(): boolean {
    return this.#newest() !== undefined;
  }

  isNew(call: Wanted): boolean {
    const name = (call.name = this.nameOf(call.name));
    return !(this.#calls.has(name) || this.attempt.choices.earlier.has(name) || isInternal(call));
  }

  /** The name under which a call is recorded, which `changed` can make another one. */
  nameOf(name: string): string {
    return this.#aliases.get(name) ?? name;
  }

  markOf({ name, kind, label, mark }: Wanted): Mark {
    const { build } = this;
    const literal = build.literals.has(label || name) && (!build.called.has(name) || "called");
    const changed = kind === "step" ? build.remedyFor(name) : undefined; // for its receipts
    const work = mark.work || undefined;
    return { ...mark, work, build: build.digest, literal: literal || undefined, changed };
  }

  /** The run makes a call that is not new. A question may get another name. */
  claim(call: Wanted): Stop | undefined {
    this.claims++;
    const record = this.#calls.get(call.name);
    if (!record) return undefined;
    this.#made.add(record);
    const runsAgain = record.kind === "step" && !this.results.has(call.name);
    const isReused = [...this.#aliases.values()].includes(call.name);
    this.#compareDurations(call, record);
    const isSame = !differ(record.mark.work ?? "", call.mark.work);
    const isQuestion = call.kind in NOUNS && record.kind === call.kind;
    const isHarmless = !record.hasEffect || record.label !== "" || runsAgain || isReused;
    if (isSame || isHarmless) this.#possibleTwins.delete(record);
    if (isSame || isHarmless) this.#left.delete(record);
    else if (isQuestion) return this.#claimQuestion(call, record);
    else this.#altered.add(record);
    return undefined;
  }

  /** The code cannot use a record. That stops the run if another build has made it. */
  stopAt(name: string, reason: string, advice: string): Stop | undefined {
    const record = this.#calls.get(name);
    const isDeploy = record?.mark.build !== undefined && this.#isDeploy(record);
    return isDeploy ? { reason, call: name, key: record.key, advice } : undefined;
  }

  /** The record for which a new call must be held. `changed` may then reuse it. */
  twinOf(call: Wanted): Recorded | undefined {
    // Its failure was struck, so it is tried again.
    if (this.attempt.choices.failuresOf(call.name)) return undefined;
    const own = this.build.remedyFor(call.name);
    const twin = this.#twins(call).find((each) => {
      const remedy = own ?? this.build.remedyFor(each.name, each.label);
      return remedy ? remedy === "reuse" : this.#isDeploy(each);
    });
    if (twin ?? own) return twin;
    // After a guess, another new call that the record could stand for stops the run.
    const isEarly = (taker: string) => this.#newest(true) && !this.build.changed.has(taker);
    return [...this.#guesses].find(([record, taker]) =>
      record.kind === call.kind && record.label === call.label &&
      (record.mark.work === call.mark.work || isEarly(taker)),
    )?.[0];
  }

  /** The other branches have not made the twin. Without a stop, the call takes its name. */
  resolve(call: Wanted, twin: Recorded): Stop | undefined {
    const [now, old, key] = [call.label || call.name, twin.label || twin.name, encode(twin.key)];
    const what = now === old ? " with another payload" : "";
    const reason = `"${now}" would repeat the recorded "${old}"${what}`;
    const stop = (advice: string): Stop => ({ reason, call: call.name, key: twin.key, advice });
    const own = this.build.remedyFor(call.name);
    if (this.#altered.has(twin)) return stop("code that keeps the recorded names for their work");
    if (twin.kind !== call.kind) return stop(`changed: {${key}: "repeat"}`);
    const isSame = twin.mark.work === call.mark.work;
    const rivals = this.#twins(call).filter((x) => x.kind === call.kind && !this.#made.has(x) &&
      (x.mark.work === call.mark.work) === isSame &&
      (x.label || this.build.remedyFor(x.name) === "reuse"));
    const isLate = !isSame && !twin.label && !this.#newest(true) && !own;
    if (this.#made.has(twin) || isLate || (rivals.length > 1 && !isSame)) { // I3
      if (twin.label) return stop(`the recorded payloads, or changed: {${key}: "repeat"}`);
      return stop(`changed: {${key}: "reuse", NEW_NAME: "reuse"}, or {${key}: "repeat"}`);
    }
    if (!(own ?? this.build.remedyFor(twin.name, twin.label))) {
      return stop(`changed: {${key}: "reuse"}, or "repeat" to do it again`);
    }
    if (!isSame) this.#guesses.set(twin, call.name);
    this.#left.delete(twin);
    this.#made.add(twin);
    this.#aliases.set(call.name, twin.name);
    call.name = twin.name;
    return undefined;
  }

  /** A new call goes ahead. */
  admit(call: Wanted): void {
    const [twin] = this.build.changed.size ? this.#twins(call) : [];
    if (twin && this.build.remedyFor(twin.name, twin.label) === "repeat") {
      this.#replaced.add((call.mark.replaces = twin.name));
    }
    if (this.#newest(true)) call.mark.inserted = true; // I2
  }

  isGone({ mark, label, name }: Recorded): boolean {
    return Boolean(mark.literal) && !this.build.literals.has(label || name);
  }

  /** The field `diverged` of a finish or a suspension: what the run has not used as recorded. */
  report(hasEnded: boolean): object | undefined {
    const due = [...this.#left].filter((x) => x.hasEffect && this.#counts(x));
    const names = (records: Recorded[]) => records.slice(0, NAMES_MAX).map((each) => each.name);
    // Until the end, a name that is still in the source may be reached.
    const unused = names(due.filter((x) => !this.#made.has(x) && !this.#replaced.has(x.name) &&
      (hasEnded || !this.build.literals.has(x.name))));
    const altered = names(due.filter((x) => this.#altered.has(x) && this.#isDeploy(x)));
    if (unused.length) this.attempt.warn(`it has not used the recorded ${encode(unused)}`);
    if (altered.length) this.attempt.warn(`it has replayed ${encode(altered)}, whose code differs`);
    const changed = [...this.#mismatched, ...altered].slice(0, NAMES_MAX);
    if (!unused.length && !changed.length) return undefined;
    return { build: this.build.digest, unused, changed };
  }

  #recordOf(entry: RecordedCall): Recorded {
    const { name, kind } = entry;
    const mark = Object(entry.mark) as Mark;
    const [{ choices }, result, label] = [this.attempt, this.results.get(name), labelOf(name)];
    const effects: Partial<Record<TaskStepKind, boolean>> = {
      step: true,
      sleep: false,
      event: Boolean(result?.details), // it has taken an event
      lock: result !== undefined && !choices.latest("released", name),
    };
    const hasEffect = effects[kind] ?? (result !== undefined || choices.isOpen(name));
    const key = (label || name).replace(/[0-9a-f]{16,}(-\d+)?/g, "*");
    const build = entry.build || (mark.build ?? "");
    return { ...entry, mark, build, label, key, order: this.#calls.size, hasEffect };
  }

  #compareDurations({ name, mark }: Wanted, record: Recorded): void {
    const [old, now] = [record.mark.asked?.ms, mark.asked?.ms];
    if (typeof old !== "number" || typeof now !== "number" || old === now) return;
    if (this.results.has(name) || !this.#isDeploy(record)) return;
    this.#mismatched.push(name);
    this.attempt.warn(`the wait "${name}" now lasts ${now} ms, but it began with ${old} ms and ` +
      "keeps its end; under a new name it would begin again");
  }

  /** An answer belongs to the question that was asked. */
  #claimQuestion(call: Wanted, record: Recorded): Stop | undefined {
    const [{ name }, { choices }] = [call, this.attempt];
    const again = `${cut(name, 224)}/changed-${call.mark.work.slice(0, 8)}`;
    // Otherwise the mark is that of another try.
    if (choices.willFail(name) || !(this.results.has(name) || choices.isOpen(name))) {
      return undefined;
    }
    const [remedy, successor] = [this.build.remedyFor(name), this.#calls.get(again)];
    const reason = `the ${NOUNS[call.kind]} "${name}" differs from the recorded one`;
    if (successor ?? remedy === "repeat") {
      if (successor) this.#left.delete(successor);
      else if (this.#newest(true)) call.mark.inserted = true;
      this.#aliases.set(name, (call.name = again));
      call.mark.replaces = name;
    } else if (!remedy && this.#isDeploy(record)) {
      const advice = `changed: {${encode(record.key)}: "repeat"} to ask again, or "reuse" to ` +
        "apply the old outcome";
      return { reason, call: name, key: record.key, advice };
    } else if (!remedy) {
      this.attempt.warn(`${reason}; the outcome belongs to the recorded one`);
      this.#mismatched.push(name);
    }
    this.#left.delete(record);
    return undefined;
  }

  #twins(call: Wanted): Recorded[] {
    const isUncalled = (x: Recorded): boolean => // a renamed step's name may remain in a log line
      this.isGone(x) || (x.mark.literal === "called" && !this.build.called.has(x.name));
    const free = [...this.#possibleTwins].filter((x) => !this.#replaced.has(x.name));
    const same = free.filter((x) => x.mark.work && x.mark.work === call.mark.work).filter((x) => {
      if (this.#made.has(x)) return this.#altered.has(x) && this.#counts(x);
      // No resumed loop or new draft explains a name that has left the source.
      return x.label || !x.mark.literal ? this.#counts(x) : isUncalled(x) && (x.left || !x.inside);
    });
    const unreached = free.filter((each) => this.#isUnreached(each));
    if (!unreached.length) return same;
    const labelled = unreached.filter((x) => x.label && x.label === call.label && this.isInside);
    const newest = ["sleep", "lock"].includes(call.kind) ? -1 : (this.#newest(true)?.order ?? -1);
    const isVacant = (x: Recorded): boolean => x.kind === call.kind && isUncalled(x) &&
      (x.mark.receipts !== undefined || (!x.label && this.build.remedyFor(x.name) === "reuse"));
    const gone = unreached.filter((x) => isVacant(x) || (this.isGone(x) && x.order < newest));
    gone.sort((a, b) => Number(a.kind !== call.kind) - Number(b.kind !== call.kind));
    // The new names in `changed` take these records, and other new calls are only added.
    const heirs = [...this.build.changed].filter(([name, remedy]) => remedy === "reuse" &&
      this.build.called.has(name) && !this.#calls.has(name) && !this.#aliases.has(name));
    const mayInherit = heirs.length < gone.length || heirs.some(([name]) => name === call.name);
    return [...new Set([...same, ...labelled, ...(mayInherit ? gone : [])])];
  }

  /** Undefined once the run has made it. With `ofPresent`, gone calls do not count. */
  #newest(ofPresent = false): Recorded | undefined {
    const newest = this.#landmarks.findLast((x) => !(ofPresent && this.isGone(x)));
    return newest && this.#isUnreached(newest) ? newest : undefined;
  }

  #counts(record: Recorded): boolean {
    return this.#left.has(record) && !(record.before_save && this.attempt.choices.hasReadSaved);
  }

  #isUnreached(record: Recorded): boolean {
    return !this.#made.has(record) && this.#counts(record);
  }

  /** I1 */
  #isDeploy(record: Recorded): boolean {
    return record.build !== this.build.digest;
  }
}

/** Whether a client makes the call by itself, such as the pause between two tries. */
function isInternal({ name, kind }: { name: string; kind: TaskStepKind }): boolean {
  const isDerived = ["sleep", "lock", "reservation"].includes(kind) &&
    /\/(retry|again|within)(-\d+)?$/.test(name);
  return isDerived || name.startsWith("starling/") || kind === "dependency" || kind === "check";
}
