// Which questions wait for a person, and on what evidence?

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, useAddress } from "../../shell/address";
import { clock, plural } from "../../text/format";
import { Empty, NoMatch } from "../../ui/Empty";
import { Pager, Tabs } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { Loaded } from "../../ui/Loaded";
import { Panes, useSelection } from "../../ui/Panes";
import { Steady } from "../../ui/Steady";
import { Age } from "../../ui/Time";
import { QuestionDetails } from "./QuestionDetails";
import { lookOf, summaryOf } from "./questions";

const PAGE = 50;
const EXAMPLE = "starling inbox ask 'Refund o-17?' --options yes,no";

type RowProps = { question: Api.HumanQuestion; current: boolean; heading?: string };

function QuestionRow({ question, current, heading }: RowProps) {
  const address = useAddress();
  const open = question.state === "open";
  const left = question.until ? (
    <>
      <Age at={question.until} until /> left
    </>
  ) : (
    "no deadline"
  );
  return (
    <>
      {heading && <li className="divider">{heading}</li>}
      <li>
        <a
          className="item"
          href={address.with({ id: question.id })}
          aria-current={current || undefined}
        >
          <Icon {...lookOf(question)} />
          <span className="clamp">
            {open ? <b>{question.question}</b> : <span className="soft">{question.question}</span>}
          </span>
          <span className="sub line">
            <span className="cut">{summaryOf(question)}</span>
            <span className="push num">{open ? left : clock(question.ended_at).slice(0, -3)}</span>
          </span>
        </a>
      </li>
    </>
  );
}

function QuestionList({
  open,
  closed,
  selected,
}: {
  selected?: string;
  open: Api.HumanQuestion[];
  closed: Api.HumanQuestion[];
}) {
  const state = useAddress().get("state");
  const rows = [
    ...open.map((question) => ({ question, section: "Open, soonest deadline first" })),
    ...(state === "open" ? [] : closed).map((question) => ({
      question,
      section: "Closed, newest first",
    })),
  ];
  // A row that stays under the pointer shows how its question has ended.
  const present = (question: Api.HumanQuestion) =>
    closed.find(({ id }) => id === question.id) ?? question;
  if (rows.length === 0)
    return state ? (
      <NoMatch title={`No question is ${state}`} clear={link("inbox")} />
    ) : (
      <Empty icon="inbox" title="No question was asked yet" command={EXAMPLE} />
    );
  return (
    <Steady key={state} items={rows} keyOf={(row) => `${row.section} ${row.question.id}`}>
      {(shown) => (
        <ul className="list roomy" aria-label="Questions">
          {shown.map(({ question, section }, index) => (
            <QuestionRow
              key={question.id}
              question={present(question)}
              current={question.id === selected}
              heading={section === shown[index - 1]?.section ? undefined : section}
            />
          ))}
        </ul>
      )}
    </Steady>
  );
}

export function Inbox() {
  const address = useAddress();
  const [state, after] = [address.get("state"), address.get("after")];
  const ended = state !== "" && state !== "open";
  const open = useResource<Api.HumanQuestionPage>(
    withQuery("/v1/questions", { by_deadline: true, max: PAGE, after: ended ? null : after }),
    "questions",
  );
  const closedQuery = ended
    ? { state, max: PAGE, after }
    : { state: "answered,expired,withdrawn", max: 10, after: address.get("older") };
  const closed = useResource<Api.HumanQuestionPage>(
    withQuery("/v1/questions", { ...closedQuery, newest: true }),
    "questions",
  );
  const isClosed = (id: string) => closed.data?.items.some((each) => each.id === id);
  const waiting = open.data?.items.filter(({ id }) => !isClosed(id)) ?? [];
  const first = (ended ? closed.data?.items : waiting)?.[0]?.id;
  const id = useSelection(address.get("id"), first, `${state} ${after}`);
  const tabs = [
    { value: "", label: "All" },
    { value: "open", label: "Open", count: open.data?.open },
    { value: "answered", label: "Answered" },
    { value: "expired", label: "Expired" },
  ];
  // Both parts of the list appear together, unless the second one fails.
  const shown = ended || (state === "" && !closed.data && !closed.failure) ? closed : open;
  const list = (
    <>
      <div className="filters">
        <Tabs name="state" tabs={tabs} />
      </div>
      <Loaded from={shown}>
        {(page) => (
          <>
            <QuestionList
              selected={id}
              open={ended ? [] : waiting}
              closed={closed.data?.items ?? []}
            />
            <Pager page={page} next={ended ? "Older" : "More open questions"} />
            {state === "" && closed.data && (
              <Pager page={closed.data} name="older" next="Older closed questions" />
            )}
          </>
        )}
      </Loaded>
    </>
  );
  const next = waiting.find((question) => question.id !== id);
  const total = open.data?.open;
  return (
    <Panes look="inbox" selection={["id"]} list={list}>
      {id && <QuestionDetails key={id} id={id} next={next && address.with({ id: next.id })} />}
      {!id && total !== undefined && (
        <Empty
          icon="inbox"
          title={
            total > 0
              ? `${plural(total, "question waits", "questions wait")} for an answer`
              : "Nothing waits for an answer"
          }
        >
          {total > 0
            ? "Choose one to see its evidence."
            : "Agents' questions, undecided votes and escalated conflicts appear here."}
        </Empty>
      )}
    </Panes>
  );
}
