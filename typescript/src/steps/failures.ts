// The errors that the calls of one run have thrown, and which of them have escaped its handler.

import { cut, reasonOf } from "../errors.js";
import type { Report } from "./attempt.js";
import type { Choices } from "./choices.js";

export interface Failure {
  /** The call that threw it, and then the enclosing steps that it has left. */
  names: string[];
  /** Another attempt would fail in the same way. */
  isFinal?: boolean;
  /** The step's own function has returned, but its result is of no use. */
  isUnfit?: boolean;
  /** Its number among the failures of that name in all runs. */
  number?: number;
}

export class Failures extends Map<unknown, Failure> {
  /** Follows causes and aggregates, each as far as the first failure of a call. */
  behind(error: unknown, seen = new Set<unknown>()): Failure[] {
    const known = this.get(error);
    if (known) return [known];
    if (!(error instanceof Error) || seen.has(error)) return [];
    seen.add(error);
    const members: unknown[] = error instanceof AggregateError ? (error.errors ?? []) : [];
    const found = members.flatMap((each) => this.behind(each, seen));
    return found.length || error.cause === undefined ? found : this.behind(error.cause, seen);
  }

  /**
   * The report if a replayed error has left a step or the handler before its recorded fallback.
   * Another attempt would make both the step and the fallback take effect.
   */
  misled(error: unknown, choices: Choices): Report | undefined {
    for (const name of this.behind(error).flatMap((failure) => failure.names)) {
      const fallback = choices.missedFallback(name);
      if (fallback) return misledReport(name, fallback, `threw ${reasonOf(error, 64)}`);
    }
    return undefined;
  }
}

export function misledReport(name: string, fallback: string, deed: string): Report {
  const reason = cut(`the replayed error of "${name}" did not lead to the recorded ` +
    `"${fallback}": the handler ${deed}; correct it and requeue, ` +
    `or use --from-step ${shellWord(name)}`);
  // A failure that names no real call strikes nothing that was built on.
  const escaped = ["starling/none"];
  return { action: "fail", fields: { reason, retry: false, step: name, escaped } };
}

export function shellWord(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
