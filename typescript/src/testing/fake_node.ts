// The node's part of a fake task's runs: it stores steps, choices and chunks, and ends waits.

import { Invalid } from "../errors.js";
import type { Emission, EmittedChunk, NewWait, TaskChoice, TaskStep } from "../generated/routes.js";
import { wallClock } from "../host.js";
import type { Fields } from "../options.js";
import { never } from "../timing.js";
import { FakeHistory, isFailure } from "./fake_history.js";
import { FakeWaits, type Surroundings } from "./fake_waits.js";
import { type Award, StandIn } from "./stand_in.js";

type Outcome = Pick<TaskStep, "value" | "details">;

/** What a fake task keeps between its runs. */
export class FakeLog {
  readonly steps = new Map<string, TaskStep>();
  readonly history = new FakeHistory();
  readonly waits: FakeWaits;
  readonly notes: string[] = [];
  readonly usage: Fields[] = [];
  readonly warnings: string[] = [];
  chunks: (EmittedChunk & { isSaved?: boolean })[] = [];
  saved: unknown;

  constructor(given: Surroundings, readonly runSubtask: (offer: Fields) => Promise<Outcome>) {
    this.waits = new FakeWaits(given, this.steps, () => this.history.choices);
  }

  record(name: string, kind: TaskStep["kind"], outcome: Outcome): TaskStep {
    const step = { name, kind, at_ms: wallClock(), ...outcome };
    this.steps.set(name, step);
    return step;
  }
}

export class FakeNode extends StandIn {
  readonly #open = new Map<string, { wait: NewWait; endsAt: number }>();
  readonly #subtasks = new Map<string, Promise<Outcome>>();
  #now = 0; // the virtual time of the run

  constructor(award: Award, private readonly stored: FakeLog) {
    super(award, (line) => stored.warnings.push(line));
    stored.chunks = stored.chunks.filter((chunk) => chunk.step ?? chunk.isSaved);
  }

  override checkCallOfHandler(): void {
    const hint = "test this handler on a PrivateMesh";
    throw new Invalid(`the handler of a fake task has called the mesh; ${hint}`, { hint });
  }

  protected respond(action: string, fields: Fields): unknown {
    const [{ stored, stored: { history } }, { value }] = [this, fields];
    const choices = (fields.choices ?? []) as TaskChoice[];
    const struck = choices.flatMap((each) => (history.isNew(each) ? this.#choose(each) : []));
    switch (action) {
      case "begin":
        for (const wait of (fields.waits ?? []) as NewWait[]) {
          this.#open.set(wait.name, { wait, endsAt: this.#now + stored.waits.delayOf(wait) });
        }
        return { struck };
      case "await":
        return this.#endFirst(fields.names as string[], fields.idle === true);
      case "admit":
        return admission(fields);
      case "step":
        return void stored.record(String(fields.name), "step", { value, details: null });
      case "save":
        stored.saved = value;
        for (const chunk of stored.chunks) chunk.isSaved = true;
        return history.noteSave();
      case "output":
        return (fields.runs as Emission[]).flatMap((x) => x.chunks).forEach((x) => this.#emit(x));
      case "charge":
        return stored.waits.charge(fields);
      case "usage":
        return void stored.usage.push(fields);
      case "progress":
        return void stored.notes.push(String(fields.note));
      case "fail":
        return history.failAttempt((fields.escaped ?? []) as string[]);
      default:
        return undefined;
    }
  }

  #choose(choice: TaskChoice): TaskChoice[] {
    const { stored } = this;
    const { name, how } = choice;
    if (isFailure(choice)) stored.chunks = stored.chunks.filter((chunk) => chunk.step !== name);
    if (how === "gave_up" && !isFailure(choice)) stored.steps.delete(name); // it frees an event
    return stored.history.add(choice);
  }

  /** It ends one wait at a time, so that the handler can give up the losers of a race. */
  async #endFirst(names: string[], isIdle: boolean): Promise<object> {
    const { stored } = this;
    const steps = names.flatMap((name) => stored.steps.get(name) ?? []);
    const [first] = names.flatMap((name) => this.#open.get(name) ?? [])
      .sort((one, other) => Math.sign(one.endsAt - other.endsAt) || 0);
    if (steps.length || !first) return { steps };
    const { wait, wait: { name, kind }, endsAt } = first;
    // A running step may still win against an event that never comes.
    if (endsAt === Infinity && !isIdle && !stored.history.isNested(name)) return never();
    if (endsAt < Infinity) this.#now = Math.max(this.#now, endsAt);
    if (kind === "subtask" && !this.#subtasks.has(name)) {
      this.#subtasks.set(name, stored.runSubtask(wait.task ?? {}));
    }
    const subtask = this.#subtasks.get(name);
    const outcome = subtask ? await subtask : stored.waits.outcomeOf(wait);
    return { steps: [stored.record(name, kind, outcome)] };
  }

  #emit(chunk: EmittedChunk): void {
    const { stored, stored: { chunks } } = this;
    const { step, part, restarts } = chunk;
    if (!restarts) {
      chunks.push(chunk);
    } else if (part === "starling/from-start") { // the handler emits its saved chunks again
      stored.chunks = chunks.filter((each) => each.step);
    } else if (step) { // the chunks of a replayed step follow those that the run has emitted
      const own = [step, ...stored.history.nestedIn(step)];
      const rank = (each: EmittedChunk): number => Number(own.includes(each.step ?? ""));
      chunks.sort((one, other) => rank(one) - rank(other));
    }
  }
}

/** A fake task has no acceptances, so it stops wherever a run leaves the record. */
function admission(fields: Fields): object {
  const calls = fields.calls as { name: string; differs?: string }[];
  const unreached = fields.unreached as string[];
  const { name, differs } = calls.find((call) => call.differs) ?? calls[0] ?? {};
  if (!differs && !fields.settled) return {};
  const what = name === undefined ? "the handler's end" : `"${name}"`;
  const why = differs ? `differs: ${differs}` : `comes before the recorded "${unreached[0]}"`;
  const reason = `a worker would stop the task: ${what} ${why}`;
  return { stop: { reason, call: name, recorded: unreached, next: "" } };
}
