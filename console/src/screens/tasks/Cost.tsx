// The tokens, amounts and time of a task with its subtasks, as the node has added them up.

import { useState } from "react";
import { route } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { agentName, amount, count, DASH, duration, plural, shortId } from "../../text/format";
import { Card } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { variables } from "../../ui/Meter";
import { Name, num, Table } from "../../ui/Table";
import { hasEnded } from "./looks";

const TASKS_SHOWN = 6;
const DEPTH_SHOWN = 6;

const GAPS: Record<Api.MissingCost["why"], (task: string) => string> = {
  forgotten: (task) => `a subtask of ${task} is not stored`,
  unreachable: (task) => `too few replicas of ${task} responded`,
  unrecorded: (task) => `${task} has a request without usage, or predates 0.4.0`,
  old_runs: (task) => `the oldest runs of ${task} are not stored`,
  too_large: (task) => `${task} has too many subtasks, models or limits`,
};

const TOKENS = ["requests", "input_tokens", "cached_tokens", "output_tokens"] as const;
const RUNS_HEAD = ["Agent", num("Runs"), num("Ran for")];
const MODELS_HEAD = ["Model", num("Requests"), num("Input"), num("Cached"), num("Output")];

/** An agent has one row for each of its models, and its runs are in the first of them. */
function ByAgent({ cost: { agents, models } }: { cost: Api.TaskCost }) {
  const names = [...new Set([...agents, ...models].map(({ agent }) => agent))];
  const rows = names.flatMap((agent) => {
    const own = models.filter((line) => line.agent === agent);
    const runs = agents.find((line) => line.agent === agent);
    const lines = own.length > 0 ? own : [undefined];
    return lines.map((line, index) => ({ agent, line, runs: index === 0 ? runs : undefined }));
  });
  return (
    <Table
      label="Cost by agent and model"
      head={models.length > 0 ? [...RUNS_HEAD, ...MODELS_HEAD] : RUNS_HEAD}
    >
      {rows.map(({ agent, line, runs }) => (
        <tr key={JSON.stringify([agent, line?.model])}>
          <th scope="row">
            <Name>{agentName(agent)}</Name>
          </th>
          <td className="num">{runs && count(runs.runs)}</td>
          <td className="num">{runs && duration(runs.took_ms)}</td>
          {models.length > 0 && (
            <>
              <td>{line ? <Name>{line.model}</Name> : DASH}</td>
              {TOKENS.map((field) => (
                <td key={field} className="num">
                  {count(line?.[field])}
                </td>
              ))}
            </>
          )}
        </tr>
      ))}
    </Table>
  );
}

function ByLimit({ limits }: { limits: Api.LimitCost[] }) {
  return (
    <Table label="Cost by limit" head={["Agent", "Limit", num("Settled"), num("Unsettled")]}>
      {limits.map(({ agent, limit, settled, unsettled }) => (
        <tr key={JSON.stringify([agent, limit])}>
          <th scope="row">
            <Name>{agentName(agent)}</Name>
          </th>
          <td>
            <Name code>{limit}</Name>
          </td>
          <td className="num">{amount(settled)}</td>
          <td className="num">{amount(unsettled)}</td>
        </tr>
      ))}
    </Table>
  );
}

function ByTask({ cost: { tree }, shown }: { cost: Api.TaskCost; shown: number }) {
  const address = useAddress();
  const depths = new Map<string, number>();
  for (const { id, parent } of tree) depths.set(id, (depths.get(parent) ?? -1) + 1);
  const head = ["Task", "Last agent", "State", num("Took"), num("Own input"), num("Own output")];
  return (
    <Table label="Cost by task" head={head}>
      {tree.slice(0, shown).map((task) => (
        <tr key={task.id}>
          <th scope="row">
            <span
              className={task.parent ? "branch" : undefined}
              style={variables({ "--depth": Math.min(depths.get(task.id) ?? 0, DEPTH_SHOWN) })}
            >
              <a className="link" href={address.with({ id: task.id })}>
                <Name>{task.skill}</Name> <code className="soft">{shortId(task.id)}</code>
              </a>
            </span>
          </th>
          <td>{task.worker ? <Name>{task.worker}</Name> : DASH}</td>
          <td>{task.state}</td>
          <td className="num">{duration(task.took_ms)}</td>
          <td className="num">{count(task.input_tokens)}</td>
          <td className="num">{count(task.output_tokens)}</td>
        </tr>
      ))}
    </Table>
  );
}

function Totals({ task, cost }: { task: Api.Task; cost: Api.TaskCost }) {
  const least = cost.missing.some(({ why }) => why !== "old_runs") ? "at least " : "";
  const tokens = (total: number) => cost.models.length > 0 && least + count(total);
  const ended = task.state === "done" ? "Offer to result" : "Offer to end";
  return (
    <div className="body totals">
      <Strip
        rows={[
          ["Input tokens", tokens(cost.input_tokens)],
          ["Output tokens", tokens(cost.output_tokens)],
          ["Requests", tokens(cost.models.reduce((sum, line) => sum + line.requests, 0))],
          ["Subtasks", cost.tasks > 1 && least + count(cost.tasks - 1)],
          [hasEnded(task) ? ended : "Since the offer", duration(cost.took_ms)],
        ]}
      />
    </div>
  );
}

function gapsOf({ missing }: Api.TaskCost): string {
  const gaps = missing.slice(0, 3).map(({ task, why }) => GAPS[why](shortId(task)));
  return gaps.join("; ") + (missing.length > gaps.length ? "; and others." : ".");
}

/** The attempts say all about a single task of one agent that has spent nothing. */
export function Cost({ task }: { task: Api.Task }) {
  const [all, setAll] = useState(false);
  // A task without a key has no subtasks, and records no cost.
  const path = task.key ? route`/v1/tasks/${task.id}/cost` : null;
  const restMs = hasEnded(task) ? 15_000 : 3000;
  const { data: cost, failure } = useResource<Api.TaskCost>(path, "tasks", { restMs });
  if (!cost) {
    if (!failure) return null;
    return <Card title="Cost" note={`The cost is not known: ${failure.message}`} />;
  }
  const { tasks, tree, models, limits, agents } = cost;
  if (tasks + models.length + limits.length === 1 && agents.length < 2 && !cost.partial)
    return null;
  const toggle = tree.length > TASKS_SHOWN && (
    <button className="button quiet" type="button" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show ${plural(tree.length - TASKS_SHOWN, "more task")}`}
    </button>
  );
  return (
    <Card
      title="Cost"
      hint={tasks > 1 ? "with all subtasks and discarded runs" : "with discarded runs"}
      actions={toggle}
      note={all && tasks > tree.length && `The first ${tree.length} tasks are listed.`}
    >
      <Totals task={task} cost={cost} />
      {cost.partial && (
        <p className="body gaps warn">
          <b>The figures are partial:</b> {gapsOf(cost)}
        </p>
      )}
      <div className="tables">
        {agents.length + models.length > 0 && <ByAgent cost={cost} />}
        {limits.length > 0 && <ByLimit limits={limits} />}
        {tasks > 1 && <ByTask cost={cost} shown={all ? tree.length : TASKS_SHOWN} />}
      </div>
    </Card>
  );
}
