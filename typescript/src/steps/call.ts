// A step or wait of a run.

import type { Mark } from "../deploys/marks.js";
import type { NewWait, TaskChoice, TaskStep, TaskStepKind } from "../generated/routes.js";
import { performance } from "../host.js";

/** The result of a step, or how a wait has ended. */
export type Result = Pick<TaskStep, "name" | "kind"> & Partial<TaskStep>;

/** One try of a step, or one wait. */
export class Call {
  readonly since = performance.now();
  /** The choice that it replays. */
  choice?: TaskChoice;
  outcome?: Result | Error;
  mark?: Mark;
  /** The turn in which the handler has made it (timers.ts). */
  turn = 0;
  /** The length of the longest timer of that turn that fires before the outcome, in any run. */
  outlasts = 0;
  /** Starts the function of a step. */
  start?: () => void;
  /** These settle the promise that the handler awaits. */
  deliver?: () => void;
  reject?: (reason: unknown) => void;
  cancelTimer?: () => void;
  /** The request of a wait. */
  fields?: NewWait;
  /** The step has its own `attempts`. */
  retries = false;
  hasRun = false;
  isInFunction = false;
  /** What the step's function has thrown, which need not be an error. */
  thrown?: { value: unknown };
  /** The step's function has returned, but its result is of no use. */
  isUnfit = false;
  /** Why the step's function must stop. */
  aborted?: { reason: unknown };
  readonly controller = new AbortController();

  /** `inside` is the step whose function has made the call. */
  constructor(readonly name: string, readonly kind: TaskStepKind, readonly inside?: Call) {}

  get isNested(): boolean {
    return this.inside?.isInFunction === true;
  }

  get depth(): number {
    return this.inside?.isInFunction ? this.inside.depth + 1 : 0;
  }

  get openMs(): number {
    return Math.round(performance.now() - this.since);
  }

  abort(reason: unknown): void {
    this.aborted ??= { reason };
    this.controller.abort(reason);
  }
}

/** Ends a request of a run that is over. No handler sees it. */
export class RunOver extends Error {}
