// One message of a transcript.

import { type ReactNode, useState } from "react";
import { printJson } from "../../../api/json";
import { capital, dotted, duration } from "../../../text/format";
import { Icon, type IconName, type Tone } from "../../../ui/Icon";
import { Tag } from "../../../ui/Tag";
import { Excerpt } from "../../../ui/Value";
import type { Message, Reply } from "./messages";
import { tokensText } from "./steps";

/** `agent`, `ms` and `discarded` are known for a message that is a step. */
export type Item = {
  key: string;
  message: Message;
  agent?: string;
  ms?: number;
  discarded?: boolean;
};

const [TEXT_SHOWN, DATA_SHOWN, CALLS_SHOWN] = [1500, 300, 20];

function Data({ value }: { value: unknown }) {
  if (value == null) return null;
  const text = typeof value === "string" ? value : printJson(value);
  return <Excerpt look="data" text={text} length={DATA_SHOWN} />;
}

function Response({ reply: { reasoning, text, calls } }: { reply: Reply }) {
  const [all, setAll] = useState(false);
  return (
    <>
      {reasoning && (
        <details>
          <summary className="faint small">Reasoning</summary>
          <Excerpt look="prose soft" text={reasoning} length={TEXT_SHOWN} />
        </details>
      )}
      {text && <Excerpt look="prose" text={text} length={TEXT_SHOWN} />}
      {(all ? calls : calls.slice(0, CALLS_SHOWN)).map(({ name, input }, index) => (
        <div className="call" key={index}>
          <span className="faint small">calls</span>
          <code className="busy">{name}</code>
          <Data value={input} />
        </div>
      ))}
      {calls.length > CALLS_SHOWN && !all && (
        <button className="link" type="button" onClick={() => setAll(true)}>
          Show all {calls.length} calls
        </button>
      )}
      {!text && calls.length === 0 && <p className="faint">The response has no text.</p>}
    </>
  );
}

type FrameProps = {
  icon: IconName;
  tone: Tone;
  head: ReactNode;
  aside: string;
  children: ReactNode;
};

function Frame({ icon, tone, head, aside, children }: FrameProps) {
  return (
    <li className="entry">
      <Icon name={icon} tone={tone} />
      <div className="line wrap">
        {head}
        <span className="push faint small num">{aside}</span>
      </div>
      <div className="said">{children}</div>
    </li>
  );
}

export function Entry({ item: { message, agent, ms, discarded } }: { item: Item }) {
  const took = ms ? duration(ms) : "";
  if (message.kind === "prompt") {
    return (
      <Frame
        icon="ask"
        tone="faint"
        head={<b className="cut">{capital(message.role)}</b>}
        aside={took}
      >
        <Excerpt look="prose" text={message.text} length={TEXT_SHOWN} />
      </Frame>
    );
  }
  if (message.kind === "result") {
    const head = (
      <>
        <code className="cut">{message.tool}</code>
        <span className={message.failed ? "bad small" : "faint small"}>{message.outcome}</span>
      </>
    );
    return (
      <Frame
        icon={message.failed ? "dead" : "tool"}
        tone={message.failed ? "bad" : "faint"}
        head={head}
        aside={took}
      >
        <Data value={message.value} />
      </Frame>
    );
  }
  const head = (
    <>
      <b className="cut">{agent || "Model"}</b>
      <span className="faint small cut">{message.model}</span>
      {discarded && <Tag tone="warn">discarded</Tag>}
    </>
  );
  return (
    <Frame icon="agents" tone="busy" head={head} aside={dotted(tokensText(message.tokens), took)}>
      <Response reply={message} />
    </Frame>
  );
}
