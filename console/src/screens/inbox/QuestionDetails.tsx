import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { useWhere } from "../../shell/where";
import { clock, shorten } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { WhyButton } from "../../ui/Links";
import { Loaded } from "../../ui/Loaded";
import { Title } from "../../ui/Panes";
import { TaskLabel } from "../tasks/TaskLabel";
import { Answer } from "./Answer";
import { Background } from "./Background";
import { Evidence } from "./Evidence";

function Details({ question, next }: { question: Api.HumanQuestion; next?: string }) {
  useWhere(shorten(question.question, 50));
  return (
    <div className="panes answer">
      <div className="pad stack">
        <div>
          <Title actions={<WhyButton thing={question.id} />}>{question.question}</Title>
          <p className="soft">
            Asked by {question.agent || "the mesh"} at {clock(question.asked_at)}
            {question.to && `, for ${question.to}`}
            {question.task && (
              <>
                , in the task{" "}
                <a className="link" href={link("tasks", { id: question.task })}>
                  <TaskLabel id={question.task} />
                </a>
              </>
            )}
            .
          </p>
        </div>
        {question.behind && (
          <Banner tone="warn">
            <b>This node lacks state that the asker had seen.</b> The present values may be old.
          </Banner>
        )}
        <Evidence question={question} />
        <Background thing={question.id} />
      </div>
      <Answer question={question} next={next} />
    </div>
  );
}

/** `next` is the address of another open question. */
export function QuestionDetails({ id, next }: { id: string; next?: string }) {
  const question = useResource<Api.HumanQuestion>(route`/v1/questions/${id}`, "questions", {
    name: id,
  });
  return <Loaded from={question}>{(data) => <Details question={data} next={next} />}</Loaded>;
}
