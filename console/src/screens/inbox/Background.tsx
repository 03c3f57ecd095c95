// The last steps of the chain that led to a question.

import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { link, whyLink } from "../../shell/address";
import { clock, plural } from "../../text/format";
import { Card } from "../../ui/Card";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Tag } from "../../ui/Tag";
import { familyOf, Headline, subline, whyPath } from "../why/steps";

const SHOWN = 5;

export function Background({ thing }: { thing: string }) {
  const story = useResource<Api.Explanation>(whyPath(thing), "questions", { name: thing });
  const total = story.data?.items.length;
  if (total === 0) return null;
  const all = total && (
    <a className="link small" href={whyLink(thing)}>
      Open {plural(total, "step")}
    </a>
  );
  return (
    <Card title="How it came to this" actions={all}>
      <Loaded from={story}>
        {({ items }) => (
          <List
            label="Steps"
            items={items.filter((step) => step.main).slice(-SHOWN)}
            keyOf={(step) => step.id}
          >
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
