// Votes among agents, and questions to people.

import { isPassing } from "../errors.js";
import { ConnectionLost, NoQuorum } from "../generated/errors.js";
import type { Decision, HumanQuestion, HumanQuestionStream } from "../generated/routes.js";
import { type Abortable, type Duration, limitOf, type Returns, validated } from "../options.js";
import { scopes } from "../scope.js";
import { LAST_PAUSE, pause } from "../timing.js";
import { pathOf } from "../transport/peer.js";
import type { Session } from "./session.js";

const STOPPED_WAITING = "the asker stopped waiting";

export interface VoteOptions extends Abortable {
  /** The names of the agents to ask. */
  electors: readonly string[];
  /** "majority" (the default), "unanimous", or the least share of the vote, such as "2/3". */
  rule?: string;
  /** With "confidence", each vote counts as much as its confidence. */
  weight?: "equal" | "confidence";
  /** Up to 5. A later round shows the electors the votes of the round before. */
  rounds?: number;
  /** How long the electors have in each round. The default is 5 minutes. */
  within?: Duration;
  /** Asks a person if no option wins. */
  human?: boolean | { default?: string; within?: Duration; to?: string };
  /** Any value, for the electors. */
  data?: unknown;
}

export const VOTE_OPTIONS = [
  "electors", "rule", "weight", "rounds", "within", "human", "data", "signal",
];

export interface QuestionOptions<T> extends Returns<T>, Abortable {
  /** The answer that applies if the question expires. */
  default?: T;
  /** How long people have to answer. The default is a day. */
  within?: Duration;
  /** The only person who may answer. */
  to?: string;
  /** Any value, as evidence. */
  details?: unknown;
}

export const QUESTION_OPTIONS = ["default", "within", "to", "details", "returns", "signal"];

/** How a question has ended. */
export interface HumanAnswer<T = unknown> {
  /** The id of the question. */
  id: string;
  state: "answered" | "expired" | "withdrawn";
  /** The person's answer, or the default if the question has expired. */
  answer: T | undefined;
  /** Who has answered, or "". */
  by: string;
  reason: string;
}

export function motionOf(question: string, options: readonly string[], more: VoteOptions) {
  const { electors, rule, weight, rounds, data } = more;
  if (!Array.isArray(electors)) throw new TypeError("decide() needs an array of electors");
  const person = more.human === true ? {} : more.human;
  const human = person ?
    { default: person.default, to: person.to, within_ms: limitOf("within", person.within) } :
    undefined;
  const within_ms = limitOf("within", more.within ?? "5m");
  const lists = { options: options as string[], electors: electors as string[] };
  return { question, ...lists, rule, weight, rounds, data, human, within_ms };
}

export function questionOf(
  question: string, options: readonly string[], more: QuestionOptions<unknown>,
) {
  const { to, details } = more;
  const within_ms = limitOf("within", more.within);
  return { question, options: options as string[], default: more.default, to, details, within_ms };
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
export async function decide(
  session: Session, motion: object, { id, signal }: Abortable & { id?: string },
): Promise<Decision> {
  const { transport } = session;
  const body = { ...motion, ...session.signature(), id: id ?? session.freshId() };
  for (let mayBeOpen = false; ; await pause(LAST_PAUSE, signal)) {
    try {
      const fields = { ...body, timeout_ms: transport.timeout };
      return await session.call("POST", "/v1/votes", fields, { waits: Infinity, signal });
    } catch (error) {
      mayBeOpen ||= error instanceof ConnectionLost;
      const passes = isPassing(error) || error instanceof NoQuorum;
      if (!passes || !mayBeOpen || transport.isClosed) throw error;
    }
  }
}

export async function askHuman(
  session: Session, question: object, { id, signal }: Abortable & { id?: string },
): Promise<HumanQuestion> {
  const { agent } = session.signature();
  const fields = { ...question, agent, id: id ?? session.freshId() };
  signal?.throwIfAborted();
  const asked = await session.call<HumanQuestion>("POST", "/v1/questions", fields, { safe: true });
  // A repeated step may find the question that its earlier try has withdrawn.
  const isDropped = asked.state === "withdrawn" && asked.reason === STOPPED_WAITING;
  if (isDropped && !id && session.isInStep) return askHuman(session, question, { signal });
  const path = pathOf("questions", asked.id);
  try {
    const events = session.transport.events<HumanQuestionStream>(() => `${path}/end`, { signal });
    for await (const item of asked.state === "open" ? events : []) {
      if (item.event === "ended") return item.data;
    }
    return asked;
  } catch (error) {
    const stopped = scopes.getStore()?.attempt?.stopped ?? "";
    const resumes = session.isInStep && stopped !== "" && stopped !== "cancelled";
    if (signal?.aborted && !id && !resumes) { // nobody could collect the answer
      const body = { agent, reason: STOPPED_WAITING };
      await session.transport.call("POST", `${path}/withdraw`, body, { safe: true }).catch(String);
    }
    throw error;
  }
}
