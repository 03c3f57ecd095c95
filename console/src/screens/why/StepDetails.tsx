// The selected step: who did what, its causes, and the state that its node lacked.

import { parseJson } from "../../api/json";
import { useAddress } from "../../shell/address";
import { clock, dotted, plural, shortId } from "../../text/format";
import { Part } from "../../ui/Card";
import { Facts } from "../../ui/Facts";
import { Icon } from "../../ui/Icon";
import { KeyLink } from "../../ui/Links";
import { Row } from "../../ui/List";
import { Value } from "../../ui/Value";
import { Did, familyOf, Headline, nodeOf, reasonOf, type Step } from "./steps";

const RELATED_MAX = 6;

function Related({ title, ids, steps }: { title: string; ids: string[]; steps: Step[] }) {
  const address = useAddress();
  if (ids.length === 0) return null;
  return (
    <Part title={title}>
      <ul className="card list related">
        {ids.slice(0, RELATED_MAX).map((id) => {
          const step = steps.find((each) => each.id === id);
          return step ? (
            <Row
              key={id}
              href={address.with({ step: id })}
              icon={<Icon name={familyOf(step).icon} tone="faint" />}
            >
              <span className="clamp">
                <Headline step={step} />
              </span>
            </Row>
          ) : (
            <li key={id} className="inset faint">
              A step that is not available
            </li>
          );
        })}
      </ul>
      {ids.length > RELATED_MAX && (
        <p className="faint small">And {plural(ids.length - RELATED_MAX, "more step")}.</p>
      )}
    </Part>
  );
}

function Lacked({ step }: { step: Step }) {
  return (
    <Part title="What its node lacked">
      <p className="soft">
        {nodeOf(step)} ran this step without all the state that its cause had seen.
      </p>
      {step.lacked.map((write) => (
        <div key={write.step} className="card">
          <div className="body">
            <p>{write.key ? <KeyLink name={write.key} /> : `A write on ${nodeOf(write)}`}</p>
            {write.detail && (
              <p>
                <code className="warn">{write.detail}</code>
              </p>
            )}
            <p className="faint small">
              {dotted(write.agent, nodeOf(write), write.at && clock(write.at, true))}
            </p>
          </div>
        </div>
      ))}
    </Part>
  );
}

/** The node cuts a long value, which is then no longer JSON. */
function Written({ text }: { text: string }) {
  try {
    return <Value value={parseJson(text, true)} />;
  } catch {
    return <pre className="code">{text}</pre>;
  }
}

export function StepDetails({ step, steps }: { step: Step; steps: Step[] }) {
  const effects = steps.filter((each) => each.causes.includes(step.id)).map((each) => each.id);
  const write = step.kind === "write";
  return (
    <>
      <Part title="Selected step">
        <Facts
          rows={[
            ["By", step.agent ? `${step.agent} on ${nodeOf(step)}` : nodeOf(step)],
            ["At", clock(step.at, true)],
            ["Did", <Did key="did" step={step} href={familyOf(step).open?.(step)} />],
            ["Reason", reasonOf(step)],
            ["Detail", !write && step.detail],
            ["Caused by", step.causes.length === 0 && "Nothing recorded"],
            [
              "Trace",
              <code key="trace" title={step.trace}>
                {shortId(step.trace)}
              </code>,
            ],
          ]}
        />
      </Part>
      {step.behind && <Lacked step={step} />}
      {write && step.detail && (
        <Part title="What it wrote">
          <Written text={step.detail} />
        </Part>
      )}
      <Related title="Caused by" ids={step.causes} steps={steps} />
      <Related title="Led to" ids={effects} steps={steps} />
    </>
  );
}
