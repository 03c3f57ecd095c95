// Runs one of the `starling task accept` commands that the node has printed.

import { request, route } from "../../api/client";
import type * as Api from "../../openapi";
import { commandsIn, type Parsed } from "../../text/command";
import { capital, plural, sentence } from "../../text/format";
import { ActionButton } from "../../ui/ActionDialog";
import { Command } from "../../ui/Shell";

function send({ names, options }: Parsed): Promise<Api.AcceptedTasks> {
  const all = (name: string) => options.filter(([each]) => each === name).map(([, value]) => value);
  const [skill] = all("skill");
  const pairs = all("rename").map((pair) => /^((?:\\.|[^\\=])*)=(.*)$/s.exec(pair)?.slice(1) ?? []);
  const body = {
    ...Object.fromEntries(["add", "drop", "reuse", "from"].map((name) => [name, all(name)])),
    ...Object.fromEntries(["to", "agent", "revision"].map((name) => [name, all(name)[0]])),
    rename: Object.fromEntries(pairs),
    afresh: all("afresh").length > 0,
  };
  const path = skill
    ? route`/v1/skills/${skill}/accept`
    : route`/v1/tasks/${names[3] ?? ""}/accept`;
  return request("POST", path, body);
}

/** `what` names the tasks. `commands` are alternatives, so none of several is preselected. */
export function Accept({ what, commands }: { what: string; commands: string }) {
  const choices = commandsIn(commands).filter(({ names }) => names[2] === "accept");
  if (choices.length === 0) return null;
  const fields = choices.map(({ text, comment }, index) => (
    <label key={text} className="choice">
      <input type="radio" name="choice" value={index} defaultChecked={!choices[1]} required />
      <div className="stack tight described">
        {comment && sentence(capital(comment))}
        <Command text={text} />
      </div>
    </label>
  ));
  return (
    <ActionButton
      label="Accept"
      title={`Let the new build continue ${what}?`}
      effect={
        "The new code gets the recorded results. Accept it only if they still mean the same. " +
        "The work of a dropped record can happen a second time, and after --afresh all work does."
      }
      confirm="Accept"
      fields={<div>{fields}</div>}
      send={async (field) => {
        const chosen = choices[Number(field("choice"))] as Parsed;
        const { tasks } = await send(chosen);
        if (chosen.options.some(([name]) => name === "afresh")) return "The task starts afresh.";
        return `The build was accepted for ${plural(tasks, "task")}.`;
      }}
    />
  );
}
