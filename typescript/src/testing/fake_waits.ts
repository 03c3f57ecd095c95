// How the waits of a fake task end, and what it has spent. No other task competes with it.

import { Invalid, LimitReached, NoSuchOption } from "../errors.js";
import type { NewWait, TaskChoice, TaskStep } from "../generated/routes.js";
import { wallClock } from "../host.js";
import type { Fields } from "../options.js";

const DAY = 86_400_000; // the time that people have to answer, by default

/** An event that a fake task can take. */
export interface FakeEvent {
  type: string;
  data?: unknown;
  subject?: string;
  /** The default is the moment at which it is taken. */
  time?: Date;
}

export interface Surroundings {
  /**
   * The events that `waitEvent` can take, oldest first. Without a matching one, a wait times out,
   * or throws `Invalid` if it has no `timeout`.
   */
  events?: readonly FakeEvent[];
  /**
   * The answers to `askHuman` and the outcomes of `decide`, by the name of the wait. Other
   * questions expire, and other votes close undecided.
   */
  answers?: Record<string, unknown>;
  /** How much is free of each limit. Other limits grant any amount. */
  limits?: Record<string, number>;
}

type Outcome = Pick<TaskStep, "value" | "details">;

export class FakeWaits {
  readonly sleeps: Record<string, number> = {};
  readonly #charges: [limit: string, amount: unknown][] = [];

  constructor(
    private readonly given: Surroundings, private readonly steps: Map<string, TaskStep>,
    private readonly choices: () => TaskChoice[],
  ) {}

  /** The milliseconds after which the wait would end in a mesh, which decides a race. */
  delayOf(wait: NewWait): number {
    const { name, kind, duration_ms = Infinity, question, vote } = wait;
    if (kind === "sleep") return duration_ms;
    if (kind === "event") {
      const index = this.#indexOfEvent(wait);
      return index < 0 ? duration_ms : index - (this.given.events?.length ?? 0);
    }
    const asked = question ?? vote;
    return asked && !Object.hasOwn(this.given.answers ?? {}, name) ?
      Number(asked.within_ms ?? DAY) : 0;
  }

  /** For any wait but a subtask. */
  outcomeOf(wait: NewWait): Outcome {
    const { name, kind, key, reservation = {} } = wait;
    if (kind === "event") return this.#event(wait);
    if (kind === "human") return this.#answer(name, wait.question ?? {});
    if (kind === "vote") return this.#decision(name, wait.vote ?? {});
    if (kind === "sleep") this.sleeps[name] = wait.duration_ms ?? 0;
    if (kind !== "reservation") return { value: null, details: kind === "lock" ? { key } : null };
    this.#checkLimit(String(reservation.limit), Number(reservation.amount));
    return { value: null, details: { ...reservation, id: name } };
  }

  charge({ limit, amount }: Fields): void {
    if (amount === undefined) this.#checkLimit(String(limit));
    else this.#charges.push([String(limit), amount]);
  }

  get spent(): Record<string, number> {
    const held = [...this.steps.values()].filter((step) => step.kind === "reservation");
    const totals: Record<string, number> = {};
    for (const [limit, amount] of [...this.#charges, ...held.map((x) => this.#countOf(x))]) {
      totals[limit] = Math.round(1e6 * ((totals[limit] ?? 0) + Number(amount))) / 1e6;
    }
    return totals;
  }

  #countOf({ name, details }: TaskStep): [limit: string, amount: unknown] {
    const { limit, amount } = details as { limit: string; amount: string };
    const end = this.choices().findLast((x) => x.name === name && /released|settled/.test(x.how));
    return [limit, (Object(end?.value) as Fields).spent ?? amount];
  }

  #checkLimit(limit: string, wanted?: number): void {
    const [amount = Infinity, spent = 0] = [this.given.limits?.[limit], this.spent[limit]];
    if (wanted === undefined ? spent < amount : spent + wanted <= amount) return;
    const message = `the limit "${limit}" is reached: ${spent} of ${amount} is spent` +
      (wanted === undefined ? "" : `, and ${wanted} is wanted`);
    throw new LimitReached(message, { hint: "pass a larger amount in limits" });
  }

  #indexOfEvent({ types = [], subject, since_ms }: NewWait): number {
    const taken = [...this.steps.values()].map((step) => (Object(step.details) as Fields).id);
    return (this.given.events ?? []).findIndex((event, index) =>
      types.includes(event.type) && (subject ?? event.subject) === event.subject &&
      !taken.includes(`event-${index + 1}`) &&
      !(since_ms && event.time && event.time < new Date(since_ms)));
  }

  #event(wait: NewWait): Outcome {
    const index = this.#indexOfEvent(wait);
    const event = this.given.events?.[index];
    if (!event && wait.duration_ms === undefined) {
      const message = `the wait "${wait.name}" would never end: the fake task has no such event`;
      throw new Invalid(message, { hint: "pass one in the option events" });
    }
    if (!event) return { value: null, details: null };
    const { type, subject, data = null, time } = event;
    const published_ms = time?.getTime() ?? wallClock();
    const details = { id: `event-${index + 1}`, type, subject, agent: "test", published_ms };
    return { value: data, details };
  }

  #answer(name: string, question: Fields): Outcome {
    const answer = this.#given(name, question.options as unknown[]);
    if (answer !== undefined) {
      return { value: answer, details: { id: name, state: "answered", by: "test" } };
    }
    return { value: question.default ?? null, details: { id: name, state: "expired" } };
  }

  #decision(name: string, vote: Fields): Outcome {
    const { question, options, electors, data, human } = vote;
    const option = this.#given(name, options as unknown[]);
    const decided = option ?? (Object(human) as Fields).default ?? null;
    const end = option === undefined ?
      { by: human ? "expired" : null, why: "no elector has voted", votes: [] } :
      { by: "vote", why: "majority",
        votes: (electors as string[]).map((elector) => ({ elector, agent: elector, option })) };
    const value = { name, question, options, electors, data, closed: true, decided, ...end };
    return { value, details: { id: name } };
  }

  #given(name: string, options: unknown[]): unknown {
    const { answers = {} } = this.given;
    const answer = Object.hasOwn(answers, name) ? answers[name] : undefined;
    if (answer === undefined || !options.length || options.includes(answer)) return answer;
    const hint = `use one of ${options.join(", ")}`;
    throw new NoSuchOption(`the answer to "${name}" is not one of its options`, { hint });
  }
}
