// The most telling steps of the chain that led to a question.

import type { Resource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, whyLink } from "../../shell/address";
import { clock, count } from "../../text/format";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Tag } from "../../ui/Tag";
import { familyOf, Headline, type Step, subline } from "../why/steps";

const SHOWN = 5;

/** The first cause, and the latest steps that ran on old state or have a reason. */
function highlights({ items }: Api.Explanation): Step[] {
  const chain = items.filter((step) => step.main && step.kind !== "ballot");
  if (chain.length <= SHOWN) return chain;
  const later = chain.slice(1);
  const weight = (step: Step) => (step.behind ? 2 : Number(step.reason !== ""));
  const chosen = [...later].sort((a, b) => weight(a) - weight(b)).slice(1 - SHOWN);
  return chain.filter((step, index) => index === 0 || chosen.includes(step));
}

export function Background({ thing, story }: { thing: string; story: Resource<Api.Explanation> }) {
  const total = story.data?.items.length;
  if (total === 0) return null;
  const all = total && (
    <a className="link small" href={whyLink(thing)}>
      {total > 1 ? `All ${count(total)} steps` : "Open"}
    </a>
  );
  return (
    <Card title="How it came to this" actions={all}>
      <Loaded from={story}>
        {(data) => (
          <List label="Steps" items={highlights(data)} keyOf={(step) => step.id}>
            {(step) => (
              <Row
                href={link("why", { thing, step: step.id })}
                icon={<Icon name={familyOf(step).icon} tone={step.behind ? "warn" : "faint"} />}
                aside={clock(step.at)}
                sub={subline(step)}
              >
                <span className="cut">
                  <Headline step={step} />
                </span>
                {step.behind && <Tag tone="warn">behind</Tag>}
              </Row>
            )}
          </List>
        )}
      </Loaded>
    </Card>
  );
}
