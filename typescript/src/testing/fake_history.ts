// The choices of a fake task, which are struck as a node strikes them (design/choices.md).

import type { RecordedCall, TaskChoice, TaskReplay } from "../generated/routes.js";
import { isInternal } from "../deploys/marks.js";

export class FakeHistory {
  choices: TaskChoice[] = [];
  #next = 0;
  readonly #failures = new Map<string, number>();
  readonly #began = new Map<string, TaskChoice>(); // by name; a strike does not remove these
  readonly #reactions = new Set<string>(); // they began after a failure that was struck
  #beforeSave = new Set<string>();

  /** That part of an assignment. */
  replay(task: string): TaskReplay {
    const [failed, builtUntil] = [this.#failed(), this.#builtUntil()];
    const got = new Set(this.choices.filter((x) => x.how === "got").map((x) => x.name));
    const nested = new Set([...got, ...failed.keys()].flatMap((step) => this.nestedIn(step)));
    const path = [...new Set(this.choices.map((x) => x.name))].flatMap((name) => {
      const began = this.#began.get(name);
      if (!began) return [];
      const { kind = "step", inside = "", value: mark } = began;
      const isBuiltOn = (failed.get(name) ?? builtUntil) < builtUntil;
      const isExempt = nested.has(name) || this.#reactions.has(name) || isInternal(name, kind);
      const isSaved = this.#beforeSave.has(name);
      return {
        name, kind, inside, mark, left: true, before_save: isSaved,
        owed: (got.has(name) || isBuiltOn) && !isExempt,
        unless_saved: isSaved || kind === "sleep" || kind === "event",
      } as RecordedCall;
    });
    const keys =
      [...this.#failures].map(([name, failures]) => ({ name, key: `${task}/${name}`, failures }));
    return {
      aliases: [], build: "", choices: this.choices, key_suffix: "", keys, mesh: "fake",
      next_choice: this.#next, owner: null, path, predates_choices: false, rules: 2, saved_at: 0,
      sent_ms: 0, unfit: [],
    };
  }

  isNew({ number }: TaskChoice): boolean {
    return number >= this.#next;
  }

  /** Returns the nested calls that the choice has struck. */
  add(choice: TaskChoice): TaskChoice[] {
    const { name, number } = choice;
    this.#next = number + 1;
    if (isFailure(choice)) this.#failures.set(name, (this.#failures.get(name) ?? 0) + 1);
    this.choices.push({ ...choice, failures: this.#failures.get(name) });
    if (choice.how === "began") this.#began.set(name, choice);
    if (!isFailure(choice)) return [];
    const [nested, failed] = [this.nestedIn(name), this.#failed()];
    // Those that have succeeded since keep only their results.
    const { escaped = [] } = Object(choice.value) as { escaped?: string[] };
    const struck = this.#strike(nested, [...escaped, ...nested.filter((x) => !failed.has(x))]);
    const cancelled = nested.filter((each) => this.#strikeLastGaveUp(each));
    return [
      ...struck.map((each) => ({ number, how: "failed", name: each }) as const),
      ...cancelled.map((each) => ({ number, how: "gave_up", name: each }) as const),
    ];
  }

  noteSave(): void {
    this.#beforeSave = new Set(this.#began.keys());
    for (const each of this.choices) each.before_save = ["failed", "gave_up"].includes(each.how);
  }

  failAttempt(escaped: string[]): void {
    this.#strike([...this.#began.keys()], escaped);
  }

  isNested(name: string): boolean {
    return Boolean(this.#began.get(name)?.inside);
  }

  nestedIn(step: string): string[] {
    const names = new Set([step]);
    for (const outer of names) {
      for (const [name, { inside }] of this.#began) if (inside === outer) names.add(name);
    }
    return [...names].slice(1);
  }

  #strike(names: string[], escaped: string[]): string[] {
    const [failed, builtUntil] = [this.#failed(), this.#builtUntil()];
    const wasTried = (name: string): boolean => {
      const own = this.choices.filter((each) => each.name === name);
      return own.some(isFailure) && !own.some((each) => each.retries);
    };
    const struck = names.filter((name) =>
      wasTried(name) && (escaped.includes(name) || (failed.get(name) ?? -1) > builtUntil));
    const first = Math.min(...struck.flatMap((name) => failed.get(name) ?? []));
    for (const x of this.choices.slice(first)) if (x.how === "began") this.#reactions.add(x.name);
    this.choices = this.choices.filter((each) => !struck.includes(each.name));
    return struck;
  }

  /** A wait after which nothing began was cancelled together with its step. */
  #strikeLastGaveUp(name: string): boolean {
    const last = this.choices.findLast((each) => each.name === name || each.how === "began");
    if (last?.how !== "gave_up") return false;
    this.choices = this.choices.filter((each) => each !== last);
    return true;
  }

  /** The index of each call's last outcome, if that is a failure. */
  #failed(): Map<string, number> {
    const failed = new Map<string, number>();
    for (const [index, choice] of this.choices.entries()) {
      if (isFailure(choice)) failed.set(choice.name, index);
      else if (choice.how === "got" || choice.how === "gave_up") failed.delete(choice.name);
    }
    return failed;
  }

  #builtUntil(): number {
    const failed = this.#failed();
    return this.choices.findLastIndex((each) =>
      each.how === "began" && each.kind !== "sleep" && !failed.has(each.name));
  }
}

/** A cancelled step counts as failed. */
export function isFailure({ how, kind = "step" }: TaskChoice): boolean {
  return how === "failed" || (how === "gave_up" && kind === "step");
}
