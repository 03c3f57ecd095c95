// How the calls of one pass over a handler differ from a task's record.
//
// A node would hold a call that nothing declares. Here such a call goes ahead, so that one pass
// finds all differences.

import type { Remedy } from "../deploys/build.js";
import { isInternal, type Mark, type Wanted } from "../deploys/marks.js";
import type { CallAlias, RecordedCall, TaskReplay } from "../generated/routes.js";
import { isPlain } from "../values.js";
import type { Choice, Code, Verdict } from "./verdicts.js";

const NAMES_SHOWN = 5;
const SKILL_IN_NAME = 48;

/** A call in a request to /admit. */
export interface Held {
  name: string;
  kind: string;
  differs?: string;
  key_read?: boolean;
}

/** What the node adds to a mark for this command. */
interface Judged extends Mark {
  dropped_for?: string[];
  reused_for?: string[];
  excused?: boolean;
  receipts?: unknown;
}

export class Changes {
  /** Another build has made the record, so the code is compared. */
  readonly isDeploy: boolean;
  /** Whatever keeps its recorded value under other code. */
  readonly edited: string[] = [];
  /** The fields of the payload that the handler no longer gets. */
  readonly lost: string[] = [];
  /** The new code does not fit a record. */
  stop?: Verdict;
  readonly #records: Map<string, RecordedCall>;
  readonly #new = new Map<string, Wanted>();
  readonly #made = new Set<string>();
  readonly #repeated: string[] = []; // `changed` drops them
  // A person has dropped these for another build, and has not seen the new calls of this one.
  readonly #inherited = new Set<string>();
  readonly #replacing = new Set<string>(); // the new names of dropped calls that do not fit
  readonly #invented: string[] = []; // the new calls that the handler has had to wait for
  #needed = 0; // so many of them came before a record
  #lastNew = "";
  #inEndedLock = "";

  /** It marks the calls of `replay` as owed or not, as a node would for this build. */
  constructor(
    replay: TaskReplay, private readonly code: Code,
    private readonly changed: Record<string, Remedy>,
  ) {
    const { owner, path } = replay;
    this.isDeploy = owner?.build !== code.build;
    this.#records = new Map(path.map((record) => [record.name, record]));
    if (code.revision && owner?.revision && owner.revision !== code.revision) {
      this.edited.push(`the records of revision "${owner.revision}"`);
    }
    for (const record of path) {
      const { name } = record;
      const isExcused = this.isDeploy && markIn(record).excused === true;
      if (this.#isAccepted(name, "dropped_for")) {
        record.owed = false;
      } else if ((record.owed || isExcused) && this.#declares(name, "repeat")) {
        record.owed = false;
        this.#repeated.push(name);
      } else if (isExcused) {
        record.owed = true;
        this.#inherited.add(name);
      }
    }
  }

  /** The last call that the task has recorded outside a step. */
  get newest(): string | undefined {
    const path = [...this.#records.values()];
    return path.findLast((x) => x.owed && !x.inside && !this.#inherited.has(x.name))?.name;
  }

  /** Whether a call since the last save is unreached, even if a run may skip it. */
  get skipsCalls(): boolean {
    return [...this.#records.values()].some((each) =>
      each.owed && each.unless_saved && !each.before_save && !this.#made.has(each.name));
  }

  isRecorded(name: string): boolean {
    return this.#records.has(name);
  }

  /** The handler makes a call, which is recorded as `name`. */
  follow(call: Wanted, name: string): void {
    const [record, before] = [this.#records.get(name), this.#lastNew];
    this.#lastNew = "";
    if (record) {
      if (record.owed && !this.#made.has(name)) this.#needed = this.#invented.length;
      this.#made.add(name);
      const isDeclared = this.#isReused(name) || !this.isDeploy;
      if (!isDeclared && mayBeEdited(call, record)) {
        const isCompared = call.mark.code && markIn(record).code;
        this.edited.push(quoted(name) + (isCompared ? "" : " (its code cannot be compared)"));
      }
    } else if (!isInternal(name, call.kind)) {
      this.#new.set((this.#lastNew = name), call);
    } else if (call.kind === "lock" && before && this.isDeploy) {
      // Another task may hold the lock before this one goes on, which no record can tell.
      const block = quoted(name.replace(/\/again-\d+$/, ""));
      this.#inEndedLock ||=
        `adds ${quoted(before)} inside the lock ${block}, whose block has ended`;
    }
  }

  noteInvented(name: string): void {
    if (this.#new.has(name)) this.#invented.push(name);
  }

  /** Returns the calls that may go on. Otherwise it sets `stop`. */
  admit(calls: Held[], unreached: string[]): CallAlias[] {
    const differing = calls.find((call) => call.differs);
    if (differing) return this.#onDifference(differing);
    for (const { name, kind, key_read } of calls) {
      const recorded = unreached.find((old) =>
        this.#isReused(old) && this.#records.get(old)?.kind === kind &&
        !this.#declares(name, "add") &&
        (this.#declares(name, "reuse") || (labelOf(name) && labelOf(name) === labelOf(old))));
      if (recorded === undefined) continue;
      if (!key_read) return [{ name, recorded }];
      this.stop = { verdict: "stops", detail: `reads the key of "${name}" too early`, choices: [] };
      return [];
    }
    return calls.map(({ name }) => ({ name, recorded: name }));
  }

  /** The verdict if the pass could not go on. */
  unknown(detail: string): Verdict {
    const added = this.#undeclared([...this.#new.keys()]);
    detail = [...this.#newInputs(), detail].join("; ");
    return { verdict: "unknown", detail, choices: [this.#declared(added, [])] };
  }

  /** `left` are the owed calls that the pass has not reached. */
  compare(left: string[], isCutShort: boolean): Verdict {
    const added = this.#undeclared(this.#invented.slice(0, this.#needed));
    const fresh = [...this.#new.keys()].filter((name) => !this.#replacing.has(name));
    const missing = [
      ...left.filter((name) => isCutShort || fresh.length || !this.#inherited.has(name)),
      // An entry of `changed` may be older than the code, so it excuses nothing before an addition.
      ...this.#repeated.filter((name) => added.length && !this.#made.has(name)),
    ];
    const renames = this.#renames(missing, fresh, added);
    const [lost, kept] = [shown([...missing.map(quoted), ...this.lost]), shown(this.edited)];
    const made = shown([...added, ...renames.values()].map(quoted));
    const choices = [this.#declared(added, missing)];
    if (renames.size) choices.unshift(this.#renamed(renames, added, missing));
    let verdict: Verdict["verdict"] = kept ? "keeps" : made ? "adds" : "same";
    let detail = kept && made ? `${kept}, and adds ${made}` : kept || made;
    if (lost) {
      verdict = made ? "replaces" : "drops";
      detail = lost + (made && ` with ${made}`) + (kept && `, and keeps ${kept}`);
      detail = [detail, ...this.#newInputs()].join("; ");
    } else if (!kept && this.#inEndedLock) {
      return { verdict: "stops", detail: this.#inEndedLock, choices };
    }
    if (this.#inEndedLock) detail += `; it ${this.#inEndedLock}`;
    return { verdict, detail, choices };
  }

  /** The input is part of the names of an agent's requests, so another one makes a new run. */
  #newInputs(): string[] {
    const left = [...this.#records.values()].filter((x) => x.owed && !this.#made.has(x.name));
    return [...new Set([...this.#new.keys()].map(labelOf))]
      .filter((label) => label.endsWith(".model") && left.some((x) => labelOf(x.name) === label))
      .map((label) => `the agent "${label.replace(/\.model$/, "")}" gets another prompt`);
  }

  /** The new calls that may be the missing ones. Only a person knows whether they are. */
  #renames(missing: string[], fresh: string[], added: string[]): Map<string, string> {
    const renames = new Map<string, string>();
    for (const old of missing) {
      const record = this.#records.get(old);
      const { code } = markIn(record);
      const alike = fresh.filter((name) =>
        this.#new.get(name)?.kind === record?.kind && ![...renames.values()].includes(name));
      const mayBeLater = old === this.newest || this.#inherited.has(old);
      const heir = alike.find((name) =>
        (code && code === this.#new.get(name)?.mark.code) ||
        (labelOf(old) && labelOf(old) === labelOf(name))) ??
        alike.find((name) => mayBeLater || added.includes(name));
      if (heir !== undefined) renames.set(old, heir);
    }
    return renames;
  }

  #renamed(renames: Map<string, string>, added: string[], missing: string[]): Choice {
    const heirs = [...renames.values()];
    const reused = [...renames.keys()].filter(labelOf).map((name) => this.#patternFor(name));
    const dropped =
      missing.filter((name) => !renames.has(name) && !reused.includes(this.#patternFor(name)));
    const rest = this.#declared(added.filter((name) => !heirs.includes(name)), dropped);
    return rest.concat([...renames].flatMap((pair): Choice => {
      const patterns = pair.map((name) => this.#patternFor(name));
      if (pair.some(labelOf)) return patterns.map((each) => ["--reuse", each]);
      return [["--rename", patterns.join("=")]];
    }));
  }

  #declared(added: string[], missing: string[]): Choice {
    return [
      ...added.map((name): Choice[0] => ["--add", this.#patternFor(name)]),
      ...missing.map((name): Choice[0] => ["--drop", this.#patternFor(name)]),
    ];
  }

  #undeclared(names: string[]): string[] {
    return names.filter((name) => !this.#declares(name, "add") && !this.#replacing.has(name));
  }

  #onDifference({ name, kind, differs = "" }: Held): CallAlias[] {
    const isShared = differs.startsWith("shared: ");
    const mayReuse = this.#records.get(name)?.kind === kind && !differs.startsWith("type: ");
    if (!isShared && (this.#declares(name, "repeat") || this.#isAccepted(name, "dropped_for"))) {
      this.#made.add(name);
      this.#replacing.add(`${name}/changed`);
      return [{ name, recorded: `${name}/changed` }];
    }
    if (!isShared && mayReuse && this.#isReused(name)) return [{ name, recorded: name }];
    const options = isShared ? [] : mayReuse ? ["--drop", "--reuse"] : ["--drop"];
    const choices = options.map((option): Choice => [[option, this.#patternFor(name)]]);
    const detail = `${quoted(name)}: ${differs.replace(/^(type|shared): /, "")}`;
    this.stop = { verdict: "stops", detail, choices };
    return [];
  }

  /** It matches the call in all tasks. The operations of an agent share one. */
  #patternFor(name: string): string {
    const [label, { kind } = {}] = [labelOf(name), this.#records.get(name) ?? this.#new.get(name)];
    const agent = kind !== "subtask" && /^([^.]*)\./.exec(label)?.[1];
    const text = (agent || label || name).replace(/[\\*]/g, "\\$&");
    return agent ? `${text}.*` : text.replace(/[0-9a-f]{16,}(-\d+)?/g, "*");
  }

  #isReused(name: string): boolean {
    return this.#declares(name, "reuse") || this.#isAccepted(name, "reused_for");
  }

  /** Whether an acceptance has dropped or reused the record for this build. */
  #isAccepted(name: string, member: "dropped_for" | "reused_for"): boolean {
    const builds = markIn(this.#records.get(name))[member] ?? [];
    return builds.includes(this.code.build) || (builds.length > 0 && !this.isDeploy);
  }

  #declares(name: string, remedy: Remedy): boolean {
    const label = labelOf(name);
    return Object.entries(this.changed).some(([key, each]) => {
      if (each !== remedy) return false;
      const parts = key.replace(/\\?[^]/g, (part) =>
        (part === "*" ? ".*" : part.slice(-1).replace(/[\\^$.*+?()[\]{}|]/, "\\$&")));
      const pattern = new RegExp(`^${parts}$`, "s");
      return label === key.slice(0, SKILL_IN_NAME) || pattern.test(name) || pattern.test(label);
    });
  }
}

function markIn(record?: RecordedCall): Judged {
  return Object(record?.mark) as Judged;
}

/** A finished step without a digest may be edited too. */
function mayBeEdited({ kind, mark }: Wanted, record: RecordedCall): boolean {
  const old = markIn(record);
  if (isInternal(record.name, kind) || (mark.code && old.code === mark.code)) return false;
  if (kind === "step") return record.has_result || record.failed || old.receipts !== undefined;
  if (labelOf(record.name)) return false;
  return old.code !== undefined && !(kind === "sleep" && record.has_result);
}

/** The paths of the fields that have a value in `stored`, and that `kept` lacks. */
export function lostFields(stored: unknown, kept: unknown, depth = 16): string[] {
  if (depth && Array.isArray(stored) && Array.isArray(kept)) {
    return stored.flatMap((item, index) => lostFields(item, kept[index], depth - 1));
  }
  if (!depth || !isPlain(stored) || !isPlain(kept)) return [];
  return Object.entries(stored).flatMap(([name, value]) => {
    if (!(name in kept)) return value === null ? [] : [name];
    return lostFields(value, kept[name], depth - 1).map((path) => `${name}.${path}`);
  });
}

/** The skill, or the agent and operation, of an automatic name. */
function labelOf(name: string): string {
  return /^(.+)-[0-9a-f]{16}-\d+$/s.exec(name)?.[1] ?? "";
}

/** An automatic name differs between tasks, so its label stands for it. */
export function quoted(name: string): string {
  return `"${labelOf(name) || name}"`;
}

function shown(parts: string[]): string {
  const all = [...new Set(parts)];
  return all.slice(0, NAMES_SHOWN).concat(all.length > NAMES_SHOWN ? ["..."] : []).join(", ");
}
