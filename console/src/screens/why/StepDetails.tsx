// The selected step: who did what, its causes, and the state that its node lacked.

import { parseJson } from "../../api/json";
import { useAddress } from "../../shell/address";
import { clock, dotted, quoted, shortId } from "../../text/format";
import { Part } from "../../ui/Card";
import { Facts } from "../../ui/Facts";
import { KeyLink } from "../../ui/Links";
import { Value } from "../../ui/Value";
import { Did, familyOf, nodeOf, type Step } from "./steps";

function Related({ ids, steps }: { ids: string[]; steps: Step[] }) {
  const address = useAddress();
  return (
    <>
      {ids.map((id) => {
        const step = steps.find((each) => each.id === id);
        return step ? (
          <p key={id}>
            <a className="link" href={address.with({ step: id })}>
              {step.agent} <Did step={step} />
            </a>
          </p>
        ) : (
          <p key={id} className="faint">
            A step that is not available
          </p>
        );
      })}
    </>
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
  const effects = steps
    .filter((each) => each.causes.includes(step.id))
    .slice(0, 5)
    .map((each) => each.id);
  const write = step.kind === "write";
  return (
    <>
      <Part title="Selected step">
        <Facts
          rows={[
            ["By", step.agent ? `${step.agent} on ${nodeOf(step)}` : nodeOf(step)],
            ["At", clock(step.at, true)],
            ["Did", <Did key="did" step={step} href={familyOf(step).open?.(step)} />],
            ["Reason", quoted(step.reason)],
            ["Detail", !write && step.detail],
            [
              "Caused by",
              step.causes.length > 0 ? (
                <Related ids={step.causes} steps={steps} />
              ) : (
                "Nothing recorded"
              ),
            ],
            ["Led to", effects.length > 0 && <Related ids={effects} steps={steps} />],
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
    </>
  );
}
