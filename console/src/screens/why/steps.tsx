// The steps of an explanation as text, and the objects that they concern.

import { route, withQuery } from "../../api/client";
import type * as Api from "../../openapi";
import { link } from "../../shell/address";
import { agentName, dotted, quoted, shorten, shortId } from "../../text/format";
import type { IconName } from "../../ui/Icon";

export type Step = Api.Explanation["items"][number];

const STEPS_MAX = 200;

export function whyPath(thing: string, version = "", format = ""): string {
  return withQuery(route`/v1/why/${thing}`, { version, format, limit: format ? null : STEPS_MAX });
}

type Family = { kinds: string[]; icon: IconName; open?: (step: Step) => string };

const FAMILIES: Family[] = [
  {
    kinds: ["write", "erase", "read", "act", "act_end"],
    icon: "records",
    open: (step) => link("records", { key: step.subject }),
  },
  {
    kinds: ["conflict", "resolve"],
    icon: "fork",
    open: (step) => link("records", { key: step.subject }),
  },
  {
    kinds: ["offer", "bid", "award", "attempt", "result", "failure", "cancel"],
    icon: "tasks",
    open: (step) => link("tasks", { id: step.subject }),
  },
  { kinds: ["publish"], icon: "events", open: (step) => link("events", { topic: step.name }) },
  { kinds: ["handle", "send", "receive"], icon: "events" },
  {
    kinds: ["reserve", "settle", "release"],
    icon: "limits",
    open: (step) => link("limits", { name: step.name }),
  },
  {
    kinds: ["question", "answer"],
    icon: "ask",
    open: (step) => link("inbox", { id: step.subject }),
  },
  { kinds: ["vote", "ballot", "decision"], icon: "ask" },
];

export function familyOf(step: Step): Family {
  return FAMILIES.find((family) => family.kinds.includes(step.kind)) ?? { kinds: [], icon: "why" };
}

export function nodeOf(step: { node: string | null; node_name: string }): string {
  return step.node_name || shortId(step.node ?? "");
}

/** The step's action. The name of its object is set as code, and links to `href` if given. */
export function Did({ step, href }: { step: Step; href?: string }) {
  // The node describes the root of a trace by its reason alone.
  if (step.kind === "trace" && step.reason) return <>began {quoted(step.reason)}</>;
  const object = [step.name, step.subject].find((name) => name && step.what.endsWith(` ${name}`));
  if (!object) return <>{step.what}</>;
  const name =
    step.kind === "question" || step.kind === "answer" ? (
      quoted(object)
    ) : object.includes(" ") ? (
      object
    ) : (
      <code>{shortId(object)}</code>
    );
  return (
    <>
      {step.what.slice(0, -object.length)}
      {href ? (
        <a className="link" href={href}>
          {name}
        </a>
      ) : (
        name
      )}
    </>
  );
}

export function Headline({ step }: { step: Step }) {
  const value = step.kind === "write" && step.detail ? ` to ${shorten(step.detail, 60)}` : "";
  return (
    <>
      <b>{step.agent || nodeOf(step) || agentName("")}</b> <Did step={step} />
      {value}
    </>
  );
}

/** The step's reason, unless its action already says it. */
export function reasonOf(step: Step): string {
  return step.kind === "trace" ? "" : quoted(step.reason);
}

export function subline(step: Step): string {
  return dotted(reasonOf(step), step.kind !== "write" && step.detail, nodeOf(step));
}
