// A task's steps with their durations, and the whole value of the one that is selected.

import { useMemo, useState } from "react";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { bytes, DASH, duration, plural, shorten } from "../../text/format";
import { unwrapped } from "../../text/values";
import { Card, Part } from "../../ui/Card";
import { Loaded } from "../../ui/Loaded";
import { reveal } from "../../ui/reveal";
import { num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";
import { TextOrValue, Value } from "../../ui/Value";
import {
  isInternal,
  isOfAgent,
  isOfModel,
  keyOf,
  labelOf,
  type Messages,
  stepPath,
  summaryOf,
} from "./agent/steps";

type Step = Api.TaskStepInfo;

const SHOWN = 12;

function WholeValue({ id, step }: { id: string; step: Step }) {
  // A value can have 16 MiB, so changes of other tasks do not load it again.
  const whole = useResource<Api.TaskStep>(stepPath(id, step.name), "");
  const stored = whole.data?.value;
  const ofAgent = isOfAgent(step);
  const value = useMemo(() => (ofAgent ? unwrapped(stored) : stored), [stored, ofAgent]);
  return (
    <Loaded from={whole}>
      {({ details }) => (
        <>
          <TextOrValue value={value} />
          {details !== null && <Value value={details} />}
        </>
      )}
    </Loaded>
  );
}

function Outcome({ step, summary }: { step: Step; summary: string }) {
  const { error, failures } = step;
  const isUnshown = step.kind === "step" && !step.summary;
  const failed = failures > 1 ? `failed ${failures} times` : error ? "failed" : "failed once";
  return (
    <>
      {(error || failures > 0) && <Tag tone={error ? "bad" : "warn"}>{failed}</Tag>}{" "}
      {shorten(error || summary, 120) || (isUnshown ? bytes(step.bytes) : DASH)}
    </>
  );
}

function kindOf(step: Step, messages: Messages): string {
  if (isOfModel(step)) return "model";
  return messages.get(keyOf(step))?.kind === "result" ? "tool" : step.kind;
}

type Props = { task: Api.Task; messages: Messages; title?: string };

export function Steps({ task, messages, title = "Steps" }: Props) {
  const [all, setAll] = useState(false);
  const [picked, setPicked] = useState<string>();
  const selected = task.steps.find((step) => keyOf(step) === picked);
  const few = task.steps.filter((step) => !isInternal(step)).slice(-SHOWN);
  const which = task.step_count > task.steps.length ? "the last" : "all";
  const toggle = task.steps.length > few.length && (
    <button className="button quiet" type="button" onClick={() => setAll(!all)}>
      {all ? "List fewer" : `List ${which} ${plural(task.steps.length, "step")}`}
    </button>
  );
  return (
    <Card title={title} hint="select a step to see its whole value" actions={toggle}>
      <Table label={title} head={["Step", "Kind", num("Took"), "Outcome"]}>
        {(all ? task.steps : few).map((step) => (
          <tr key={keyOf(step)}>
            <th scope="row">
              <button
                className="link"
                type="button"
                aria-expanded={step === selected}
                onClick={() => setPicked(step === selected ? undefined : keyOf(step))}
              >
                {shorten(labelOf(step), 32)}
              </button>
            </th>
            <td className="soft">{kindOf(step, messages)}</td>
            <td className="num">{duration(step.took_ms || null)}</td>
            <td className="soft rest cut">
              <Outcome step={step} summary={summaryOf(step, messages)} />
            </td>
          </tr>
        ))}
      </Table>
      {selected && (
        <div className="body" key={picked} ref={reveal}>
          <Part title={selected.name || selected.kind}>
            {selected.error && <pre className="code">{selected.error}</pre>}
            {(!selected.error || selected.bytes > 0) && <WholeValue id={task.id} step={selected} />}
          </Part>
        </div>
      )}
    </Card>
  );
}
