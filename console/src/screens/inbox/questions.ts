// How questions are described in the list and in the details.

import { member } from "../../api/json";
import type * as Api from "../../openapi";
import { dotted, quoted } from "../../text/format";
import { brief } from "../../text/values";
import type { Look } from "../../ui/Icon";

export function lookOf(question: Api.HumanQuestion): Look {
  if (question.state === "answered") return { name: "done", tone: "ok", label: "Answered" };
  if (question.state === "expired") return { name: "clock", tone: "faint", label: "Expired" };
  if (question.state === "withdrawn") return { name: "dead", tone: "faint", label: "Withdrawn" };
  return {
    name: question.evidence.values.length > 0 ? "fork" : "ask",
    tone: "warn",
    label: "Open",
  };
}

export function answerText(answer: unknown): string {
  return quoted(typeof answer === "string" && answer ? answer : brief(answer));
}

export function summaryOf(question: Api.HumanQuestion): string {
  const { state, evidence } = question;
  if (state === "answered") return dotted(answerText(question.answer), question.by);
  if (state === "expired")
    return dotted("Expired", question.answer !== null && `default ${answerText(question.answer)}`);
  if (state === "withdrawn") return dotted("Withdrawn", question.by);
  const kind =
    evidence.values.length > 0
      ? "Conflict"
      : evidence.votes.length > 0
        ? "Undecided vote"
        : "Question";
  return dotted(kind, question.agent, question.to && `for ${question.to}`);
}

/** A text that the node put into the details of a vote's or a conflict's question. */
export function detailOf(question: Api.HumanQuestion, name: string): string {
  const found = member(question.evidence.details, name);
  return typeof found === "string" ? found : "";
}
