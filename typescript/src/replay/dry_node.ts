// Runs a handler over the record of one task, and gives the verdict. It runs no step's function.
//
// A call without a recorded outcome stays pending. When the handler has settled, the pass ends if
// it has made all recorded calls. Otherwise one pending call gets an invented result.

import type { Declaration } from "../declarations.js";
import { type Observer, observers } from "../deploys/holding.js";
import { type Wanted, WORK, workOf } from "../deploys/marks.js";
import { Invalid } from "../errors.js";
import type { NewWait, TaskStep } from "../generated/routes.js";
import type { Fields, Schema } from "../options.js";
import type { Report } from "../steps/attempt.js";
import type { StepLog } from "../steps/step_log.js";
import type { StepOptions, Task } from "../task.js";
import { type Award, StandIn } from "../testing/stand_in.js";
import { Condition, never, onAbort, pause } from "../timing.js";
import { asStored } from "../values.js";
import { Changes, type Held, lostFields, quoted } from "./changes.js";
import { effectOf } from "./guard.js";
import { type Code, FINDINGS, HARMLESS, type Verdict } from "./verdicts.js";

const LOOK = 10; // time is counted in looks, so that a paused machine causes no timeout
const QUIET_LOOKS = 5; // for branches that await something else than a call
const INVENTED_MAX = 1000; // results in one pass
const LOOK_AHEAD = 20; // of those, after the newest recorded call
const MILDEST = ["stops", "keeps", ...HARMLESS, "replaces", ...FINDINGS];

/**
 * If the handler has got an invented result, a second pass gives it the opposite one. One of them
 * may rightly leave the record, as after a failed fraud check, so the milder verdict counts.
 */
export async function verdictOn(
  skill: Declaration, code: Code, award: Award, timeout: number,
): Promise<Verdict> {
  const first = new DryNode(skill, code, asStored(award) as Award, true);
  const one = await first.check(timeout);
  if (!first.firstInvented) return one;
  const other = await new DryNode(skill, code, award, false).check(timeout);
  if (one.verdict === "adds" && other.verdict === "adds") {
    return { ...one, choices: [[one, other].flatMap((each) => each.choices[0] ?? [])] };
  }
  return MILDEST.indexOf(other.verdict) < MILDEST.indexOf(one.verdict) ? other : one;
}

export class DryNode extends StandIn implements Observer {
  /** The first call whose invented result the handler could use. */
  firstInvented = "";
  readonly #changes: Changes;
  readonly #pending = new Map<string, { kind: string; invent: () => void }>();
  readonly #ended = new Map<string, Partial<TaskStep>>(); // the invented outcomes of waits
  readonly #invention = new Condition();
  #log?: StepLog;
  #progress = 0;
  #invented = 0;
  #ahead = 0;
  #saved: unknown; // as it was stored, until the first save
  #obstacle?: { what: string; wasInside: boolean }; // why the pass could not go on

  /** `truth` says whether the invented results are agreeable ones. */
  constructor(
    private readonly skill: Declaration, code: Code, award: Award, private readonly truth: boolean,
  ) {
    super({ ...award, run_limit_ms: 0, epoch: award.epoch || "0" }, () => undefined);
    this.#changes = new Changes(award.replay, code, skill.options.changed ?? {});
    this.#saved = asStored(award.saved);
    observers.set(this.award, this);
  }

  async check(timeout: number): Promise<Verdict> {
    const handler = (input: unknown, task: Task) => this.#handle(input, task);
    const running = this.run({ ...this.skill, handler }, 0);
    void this.#watch(timeout);
    const verdict = this.#judge(await running);
    return { ...verdict, detail: verdict.detail.replace(/\n[^]*/, "") };
  }

  attach(log: StepLog): void {
    this.#log = log;
  }

  follow(call: Wanted, name: string): void {
    this.#progress++;
    this.#changes.follow(call, name);
  }

  /** Ends the pass before the handler can catch the refusal. */
  refuse(what: string): void {
    const wasInside = this.#left.length > 0 || this.#changes.skipsCalls;
    if (!this.hasEnded) this.#obstacle = { what, wasInside };
    this.stop();
  }

  override checkCallOfHandler(method: string, target: string): void {
    const effect = effectOf(method, target);
    if (!effect) return;
    this.refuse(effect);
    throw new Invalid(`a replay refuses code that ${effect}`);
  }

  override stop(report?: Report): void {
    super.stop(report);
    this.#invention.notify();
  }

  protected respond(action: string, fields: Fields, signal?: AbortSignal): unknown {
    const changes = this.#changes;
    this.#progress++;
    if (action === "await") return this.#await(fields.names as string[], signal);
    if (action === "save") this.#onSave(fields.value);
    for (const wait of (fields.waits ?? []) as NewWait[]) {
      const invent = () => this.#ended.set(wait.name, this.#outcomeOf(wait));
      this.#pending.set(wait.name, { kind: wait.kind, invent });
    }
    if (action !== "admit") return undefined;
    const admitted = changes.admit(fields.calls as Held[], fields.unreached as string[]);
    if (changes.stop) this.stop();
    return { admitted };
  }

  get #left(): string[] {
    return this.#log?.holding.unreached ?? [];
  }

  /** Whether it has looked beyond the newest recorded call, for one that has moved there. */
  get #hasPassedNewest(): boolean {
    const [left, { newest = "" }] = [this.#left, this.#changes];
    return this.#ahead > 0 || (left.length > 0 && !left.includes(newest));
  }

  #handle(input: unknown, task: Task): unknown {
    const { payload, steps = [], saved = null, replay } = this.award;
    // A worker could not tell a renamed field from one that it does not need.
    for (const field of this.#changes.isDeploy ? lostFields(payload, input) : []) {
      this.#changes.lost.push(`the field "${field}" of its payload`);
    }
    // The handler may have no steps at all, and would then do its work.
    if (!replay.path.length && !steps.length && saved === null) return null;
    const step = task.step.bind(task) as (...given: unknown[]) => Promise<unknown>;
    const own = (name: string, run: unknown, options: StepOptions<unknown> = {}) =>
      this.#step(step, name, run, options);
    return this.skill.handler(input, Object.assign(task, { step: own }));
  }

  #step(
    step: (...given: unknown[]) => Promise<unknown>, name: string, run: unknown,
    options: StepOptions<unknown>,
  ): Promise<unknown> {
    let isInvented = false;
    const dry = ({ signal }: { signal: AbortSignal }) => new Promise<void>((invent) => {
      const recorded = this.#log?.holding.nameOf(name) ?? name;
      isInvented = true;
      this.#log?.holding.noteFailure(recorded); // the calls inside it are not checked
      this.#pending.set(recorded, { kind: "step", invent });
      onAbort(signal, () => {
        this.#pending.delete(recorded);
        invent();
      });
    });
    const work = workOf(run);
    Object.assign(dry, { toString: () => String(run), [WORK]: work });
    const standard = options.returns?.["~standard"];
    const validate = (value: unknown) => (isInvented ? { value } : standard?.validate(value));
    const returns = standard && ({ "~standard": { ...standard, validate } } as Schema);
    // Unlike an async function, `then` lets the worker see a race around the step.
    return step(name, dry, { ...options, returns, runLimit: undefined })
      .then((value) => {
        if (isInvented && work) return work.sample;
        return isInvented && this.truth ? placeholder() : value;
      });
  }

  async #await(names: string[], signal?: AbortSignal): Promise<object> {
    const ended = () => names.flatMap((name) => this.#ended.get(name) ?? []);
    await this.#invention.until(() => ended().length > 0 || this.hasEnded);
    return this.hasEnded || signal?.aborted ? never() : { steps: ended() };
  }

  /** A worker could not see that the handler no longer reads a field of the saved value. */
  #onSave(value: unknown): void {
    const isCompared = this.#changes.isDeploy && this.#log?.attempt.choices.hasReadSaved;
    for (const field of isCompared ? lostFields(this.#saved, value, 1) : []) {
      this.#changes.edited.push(`the field "${field}" of its saved value`);
    }
    this.#saved = null;
    if (!this.#left.length) this.stop();
  }

  async #watch(timeout: number): Promise<void> {
    for (let [seen, quiet] = [-1, 0]; !this.hasEnded; await pause(LOOK)) {
      const delivery = this.#log?.attempt.delivery;
      quiet = seen === this.#progress ? quiet + 1 : 0;
      seen = this.#progress;
      const open = [...this.#pending].filter(([name]) => delivery?.open.has(name));
      if (quiet * LOOK > timeout) {
        this.refuse(`does not reach its next recorded call within ${timeout / 1000} s`);
      } else if (!quiet || !open.length || delivery?.isActive) {
        continue;
      } else if (!this.#left.length) {
        this.stop();
      } else if (quiet >= QUIET_LOOKS && !delivery?.dormant.size) {
        this.#invent(open);
      }
    }
  }

  #invent(open: [string, { kind: string; invent: () => void }][]): void {
    // An open call has held its branch up in earlier runs too. A sleep may be a timeout.
    const rank = ([name, { kind }]: (typeof open)[0]): number =>
      2 * Number(this.#changes.isRecorded(name)) + Number(kind === "sleep");
    const [name, { kind, invent }] = open.reduce((best, x) => (rank(x) < rank(best) ? x : best));
    if (this.#invented++ === INVENTED_MAX || this.#ahead === LOOK_AHEAD) return this.stop();
    if (!this.#left.includes(this.#changes.newest ?? "")) this.#ahead++;
    if (!["sleep", "lock", "reservation"].includes(kind)) this.firstInvented ||= name;
    this.#pending.delete(name);
    this.#changes.noteInvented(name);
    this.#progress++;
    invent();
    this.#invention.notify();
  }

  #outcomeOf({ name, kind, types, subject, reservation, question, vote }: NewWait) {
    const options = (question?.options ?? vote?.options ?? []) as unknown[];
    const option = options.at(this.truth ? 0 : -1) ?? this.truth;
    // As if no other task had held a lock since the block's first opening.
    const first = this.#log?.recorded.get(name.replace(/\/again-\d+$/, ""))?.details;
    const details = {
      id: "", state: kind === "human" ? "answered" : "done", type: types?.[0], subject,
      published_ms: 0, ...reservation, ...(kind === "lock" ? (first as object) : {}),
    };
    const value = vote ? { decided: option, votes: [] } : question ? option : this.truth && {};
    return { name, kind, value, details: kind === "event" && !this.truth ? null : details };
  }

  #judge(report?: Report): Verdict {
    const [changes, left, obstacle] = [this.#changes, this.#left, this.#obstacle];
    const failure = report?.action === "finish" ? undefined : report;
    const reason = String(failure?.fields.reason);
    if (changes.stop) return changes.stop;
    if (obstacle?.wasInside && !this.#hasPassedNewest) return changes.unknown(obstacle.what);
    if (failure && !this.#hasPassedNewest) {
      if (failure.action === "decline") {
        return { verdict: "stops", detail: `declines: ${reason}`, choices: [] };
      } else if (this.firstInvented) {
        const cause = `after an invented result of ${quoted(this.firstInvented)}`;
        return changes.unknown(`${cause}: ${reason}`);
      } else if (failure.fields.retry_after_ms === undefined) {
        return { verdict: "fails", detail: reason, choices: [] };
      } else if (left.length) {
        return changes.unknown(`throws Retry: ${reason}`);
      }
    }
    return changes.compare(left, Boolean(obstacle ?? failure));
  }
}

/** An invented result, whose members and the results of whose methods are placeholders too. */
function placeholder(): unknown {
  const proxy: unknown = new Proxy(() => undefined, {
    apply: () => proxy,
    get(_target, member) {
      if (member === Symbol.iterator) return () => [].values();
      if (member === Symbol.toPrimitive || member === "toJSON") return () => 1;
      return typeof member === "symbol" || member === "then" ? undefined : proxy;
    },
  });
  return proxy;
}
