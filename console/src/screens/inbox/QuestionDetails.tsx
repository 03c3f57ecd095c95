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
import { whyPath } from "../why/steps";
import { Answer } from "./Answer";
import { Background } from "./Background";
import { Evidence } from "./Evidence";

/** The task whose run caused the question or its vote. The node names only a task that owns it. */
function causingTask(id: string, { items }: Api.Explanation): string | undefined {
  let step = items.find(({ kind, subject }) => kind === "question" && subject === id);
  while (step && ["question", "decision", "ballot", "vote"].includes(step.kind)) {
    const [cause] = step.causes;
    step = items.find((each) => each.id === cause);
  }
  return step?.kind === "attempt" ? step.subject : undefined;
}

function Details({ question, next }: { question: Api.HumanQuestion; next?: string }) {
  useWhere(shorten(question.question, 50));
  const { id } = question;
  const story = useResource<Api.Explanation>(whyPath(id), "questions", { name: id });
  const ofConflict = question.evidence.source === "mesh" && question.evidence.values.length > 0;
  const task = question.task ?? (story.data && causingTask(id, story.data));
  return (
    <div className="panes answer">
      <div className="pad stack">
        <div>
          <Title actions={<WhyButton thing={question.id} />}>{question.question}</Title>
          <p className="soft">
            Asked by {question.agent || (ofConflict ? "the mesh" : "a client")} at{" "}
            {clock(question.asked_at)}
            {question.to && `, for ${question.to}`}
            {task && (
              <>
                , in the task{" "}
                <a className="link" href={link("tasks", { id: task })}>
                  <TaskLabel id={task} />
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
        <Background thing={id} story={story} />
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
