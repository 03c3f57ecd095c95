// How a question ended, and whether this person's answer was the one that was accepted.

import { useEffect, useRef } from "react";
import type * as Api from "../../openapi";
import { command } from "../../text/command";
import { clock, quoted } from "../../text/format";
import { isStoredAs } from "../../text/values";
import { Banner } from "../../ui/Banner";
import { Shell } from "../../ui/Shell";
import { answerText, lookOf } from "./questions";

type Props = {
  question: Api.HumanQuestion;
  /** The answer that this person chose, if any. */
  own?: { agent: string; answer: unknown };
  next?: string;
};

function outcome(question: Api.HumanQuestion, mine: boolean): string {
  if (question.state === "answered")
    return `${mine ? "You" : question.by} answered ${answerText(question.answer)}`;
  if (question.state === "withdrawn") return `${question.by || "The asker"} withdrew the question`;
  return question.answer === null
    ? "The question expired without an answer"
    : `The question expired, so ${answerText(question.answer)} applied`;
}

export function Ending({ question, own, next }: Props) {
  const pane = useRef<HTMLDivElement>(null);
  const involved = own !== undefined;
  // The form that had the focus is gone.
  useEffect(() => {
    if (involved) pane.current?.focus();
  }, [involved]);
  const mine =
    question.state === "answered" &&
    question.by === own?.agent &&
    isStoredAs(own.answer, question.answer);
  return (
    <div className="aside stack" ref={pane} tabIndex={-1}>
      <h2>Outcome</h2>
      <Banner icon={lookOf(question).name} role="status">
        <b>{outcome(question, mine)}</b> at {clock(question.ended_at)}
        {question.reason && `: ${quoted(question.reason)}`}.
        {involved && !mine && " Yours changed nothing."}
      </Banner>
      {next && (
        <p>
          <a className="button" href={next}>
            Next question
          </a>
        </p>
      )}
      <Shell command={command("inbox show", [question.id])} />
    </div>
  );
}
