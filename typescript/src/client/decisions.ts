// Votes among agents, and questions to people.

import { ConnectionLost, isPassing, NoQuorum } from "../errors.js";
import type { Decision, HumanQuestion, Routes } from "../generated/routes.js";
import {
  type Abortable, type Duration, type Fields, fieldsOf, type Returns, validated,
} from "../options.js";
import { LAST_PAUSE, pause } from "../timing.js";
import type { Session } from "./session.js";

/** As the `to` of a task's question, it addresses the A2A caller that has sent the task. */
export const CALLER = "starling/caller";

type NewVote = Routes["POST /v1/votes"]["body"];
type NewQuestion = Routes["POST /v1/questions"]["body"];

export interface VoteOptions extends Abortable, Pick<NewVote, "rule" | "rounds" | "data"> {
  /** The names of the agents to ask. */
  electors: readonly string[];
  /** With "confidence", each vote counts as much as its confidence. */
  weight?: "equal" | "confidence";
  /** How long the electors have in each round. The default is 5 minutes. */
  within?: Duration;
  /** Asks a person if no option wins. */
  human?: boolean | { default?: string; within?: Duration; to?: string };
}

export interface DecideOptions
  extends VoteOptions, Pick<NewVote, "id" | "sealed" | "roles" | "margin"> {
  /** The least mean confidence of the winner's electors. */
  minConfidence?: number;
}

export interface QuestionOptions<T>
  extends Returns<T>, Abortable, Pick<NewQuestion, "to" | "details"> {
  /** The answer that applies if the question expires. */
  default?: NoInfer<T>;
  /** How long people have to answer. The default is a day. */
  within?: Duration;
}

/** How a question has ended. */
export interface HumanAnswer<T = unknown> extends Pick<HumanQuestion, "id" | "reason"> {
  state: "answered" | "expired" | "withdrawn";
  /** The person's answer, or the default if the question has expired. */
  answer: T | undefined;
  /** Who has answered, or "". */
  by: string;
}

/** `own` names the options that only this call has. */
export function motionOf(
  call: string, question: string, options: readonly string[], more: VoteOptions, ...own: string[]
): Fields {
  const sent = ["electors", "rule", "weight", "rounds", "within", "data", ...own];
  const fields = fieldsOf(call, more, sent, ["human", "signal"]);
  if (!Array.isArray(more.electors)) throw new TypeError(`${call}() needs an array of electors`);
  const person = more.human === true ? {} : more.human;
  const human = person ? fieldsOf(call, person, ["default", "within", "to"], []) : undefined;
  return { ...fields, question, options, human, within_ms: fields.within_ms ?? 300_000 };
}

export async function answerOf<T>(
  ended: Partial<HumanQuestion>, { returns }: Returns<T>,
): Promise<HumanAnswer<T>> {
  const { id = "", state, answer: given = null, by, reason = "" } = ended;
  const what = `the answer to question ${id}`;
  const answer = given === null ? undefined : await validated(returns, given, what, "yes");
  return { id, state: state as HumanAnswer["state"], answer, by: by ?? "", reason };
}

/** The vote goes on without its asker, so the call waits across a restart of the node. */
export async function decide(session: Session, motion: Fields, signal?: AbortSignal) {
  const { transport } = session;
  const id = motion.id ?? session.freshId();
  const body = { ...motion, ...session.signature(), id, timeout_ms: transport.timeout };
  for (let mayBeOpen = false; ; await pause(LAST_PAUSE, signal)) {
    try {
      return await session.call<Decision>("POST", "/v1/votes", body, { waits: Infinity, signal });
    } catch (error) {
      mayBeOpen ||= error instanceof ConnectionLost;
      if (!isPassing(error, NoQuorum) || !mayBeOpen || transport.isClosed) throw error;
    }
  }
}
