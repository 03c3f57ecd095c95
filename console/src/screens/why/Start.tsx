// The Why screen before a thing is chosen.

import type { FormEvent } from "react";
import { go, whyLink } from "../../shell/address";
import { useSummary } from "../../shell/summary";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { RecentTasks } from "../tasks/RecentTasks";

const LABEL = "A key, or the id of a task, event, question or trace";

export function Start() {
  const open =
    useSummary()?.attention.filter(({ kind }) => kind === "question" || kind === "conflict") ?? [];
  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    go(whyLink(String(new FormData(event.currentTarget).get("thing")).trim()));
  }
  return (
    <div className="pad stack single">
      <div>
        <h2 className="title">Why did this happen?</h2>
        <p className="soft">
          Name a thing to see the steps that led to it, across agents and nodes.
        </p>
      </div>
      <form className="line" onSubmit={submit}>
        <label className="field grow">
          <Icon name="why" />
          <input name="thing" aria-label={LABEL} placeholder={LABEL} required />
        </label>
        <button className="button" type="submit">
          Explain
        </button>
      </form>
      {open.length > 0 && (
        <Card title="Open questions and conflicts">
          <List
            label="Open questions and conflicts"
            items={open}
            keyOf={(item) => item.kind + item.thing}
          >
            {(item) => (
              <Row
                href={whyLink(item.thing)}
                icon={<Icon name={item.kind === "conflict" ? "fork" : "ask"} tone="warn" />}
                sub={item.detail}
              >
                <b className="cut">{item.title}</b>
              </Row>
            )}
          </List>
        </Card>
      )}
      <RecentTasks filter={{}} open={whyLink} />
    </div>
  );
}
