// The form for an answer, or how the question ended.

import { type FormEvent, useId, useRef, useState } from "react";
import { useChange, useObstacle } from "../../api/change";
import { failureOf, request, route } from "../../api/client";
import { session } from "../../api/session";
import { useStore } from "../../api/store";
import type * as Api from "../../openapi";
import { command } from "../../text/command";
import { clock, shorten } from "../../text/format";
import { typedValue } from "../../text/values";
import { Banner, Problem } from "../../ui/Banner";
import { useShortcut } from "../../ui/keys";
import { Shell } from "../../ui/Shell";
import { Tag } from "../../ui/Tag";
import { Age } from "../../ui/Time";
import { Ending } from "./Ending";
import { answerText } from "./questions";

type Question = Api.HumanQuestion;

/** Mistyped JSON is refused when it is sent, and not while it is being typed. */
function freeAnswer(text: string): { answer: unknown; refusal?: unknown } {
  try {
    return { answer: typedValue(text) };
  } catch (refusal) {
    return { answer: text, refusal };
  }
}

function Options({
  question,
  chosen,
  choose,
}: {
  question: Question;
  chosen: string;
  choose: (option: string) => void;
}) {
  const group = useRef<HTMLFieldSetElement>(null);
  // The options of an escalated conflict are in the order of its values.
  const { source, values } = question.evidence;
  const deletes = (index: number) => source === "mesh" && values[index]?.deleted;
  useShortcut((key) => {
    const radio = /^[1-9]$/.test(key) && group.current?.querySelectorAll("input")[Number(key) - 1];
    if (!radio) return false;
    radio.focus();
    radio.click();
    return true;
  });
  return (
    <fieldset ref={group}>
      <legend>
        <b>Your answer</b>
      </legend>
      {question.options.map((option, index) => (
        <label key={option} className="choice">
          <input
            type="radio"
            name="answer"
            aria-label={deletes(index) ? `${option}, deletes the key` : option}
            checked={option === chosen}
            onChange={() => choose(option)}
          />
          {option}
          {deletes(index) && <Tag tone="warn">deletes the key</Tag>}
          {option === question.default && <Tag>default</Tag>}
          {index < 9 && <kbd className="push faint">{index + 1}</kbd>}
        </label>
      ))}
    </fieldset>
  );
}

function Text({
  label,
  text,
  change,
}: {
  label: string;
  text: string;
  change: (text: string) => void;
}) {
  const id = useId();
  return (
    <div className="stack tight">
      <label htmlFor={id}>
        <b>{label}</b>
      </label>
      <textarea id={id} rows={3} value={text} onChange={(event) => change(event.target.value)} />
    </div>
  );
}

function Deadline({ question }: { question: Question }) {
  if (!question.until) return null;
  return (
    <Banner icon="clock">
      Without an answer,{" "}
      {question.default === null ? (
        "the question expires"
      ) : (
        <>
          <b>{answerText(question.default)}</b> applies
        </>
      )}{" "}
      at {clock(question.until)}, in <Age at={question.until} until />.
    </Banner>
  );
}

export function Answer({ question, next }: { question: Question; next?: string }) {
  const user = useStore(session)?.agent ?? "";
  const [typed, setTyped] = useState("");
  const [reason, setReason] = useState("");
  const [ended, setEnded] = useState<Question>();
  const { send, sending, failure, undecided } = useChange();
  const foreign =
    question.to && question.to !== user ? `Only ${question.to} may answer.` : undefined;
  const obstacle = useObstacle() ?? foreign;
  const free = question.options.length === 0;
  const text = free ? typed.trim() : typed;
  const final = ended ?? (question.state === "open" ? undefined : question);
  const { answer, refusal } = free ? freeAnswer(text) : { answer: text };

  function submit(event: FormEvent): void {
    event.preventDefault();
    send(async () => {
      if (refusal) throw refusal;
      try {
        setEnded(
          await request<Question>("POST", route`/v1/questions/${question.id}/answer`, {
            answer,
            reason: reason.trim(),
            agent: user,
          }),
        );
      } catch (error) {
        const { name, current } = failureOf(error);
        if (name !== "question_closed" || !current) throw error;
        setEnded(current as Question);
      }
    });
  }

  if (final)
    return <Ending question={final} own={text ? { agent: user, answer } : undefined} next={next} />;
  const label =
    free || !text ? `Answer as ${user}` : `Answer ${answerText(shorten(text, 20))} as ${user}`;
  return (
    <form className="aside stack" onSubmit={submit}>
      <fieldset className="stack" disabled={undecided}>
        {free ? (
          <Text label="Answer" text={typed} change={setTyped} />
        ) : (
          <Options question={question} chosen={text} choose={setTyped} />
        )}
        <Text label="Reason" text={reason} change={setReason} />
      </fieldset>
      {failure && <Problem failure={failure} />}
      {!failure && question.draft && (
        <Banner tone="warn" icon="clock">
          <b>Undecided:</b> {question.draft.agent} answered {answerText(question.draft.answer)}{" "}
          without a quorum. It is saved as a draft.
        </Banner>
      )}
      <div className="stack tight">
        <button
          className="button primary"
          type="submit"
          disabled={!text || obstacle !== undefined}
          aria-disabled={sending}
        >
          <span className="cut">{undecided ? "Send again" : label}</span>
        </button>
        <p className="faint small">
          {obstacle ??
            (sending
              ? "Sending…"
              : "An answer is final. It is accepted once a quorum of the voters has it.")}
        </p>
      </div>
      <Deadline question={question} />
      <Shell
        command={command("inbox answer", [question.id, text || "ANSWER"], { as: user, reason })}
      />
    </form>
  );
}
