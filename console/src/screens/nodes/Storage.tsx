// What fills the pools of this node? These are the findings of `starling doctor` about storage.

import type { Resource } from "../../api/resource";
import type * as Api from "../../openapi";
import { Card } from "../../ui/Card";
import type { Tone } from "../../ui/Icon";
import { Loaded } from "../../ui/Loaded";
import { Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";

const TONES: Partial<Record<Api.Severity, Tone>> = { warning: "warn", problem: "bad" };

export function Storage({ diagnosis }: { diagnosis: Resource<Api.Diagnosis> }) {
  return (
    <Card title="Storage" hint="the pools of this node, and their largest users">
      <Loaded from={diagnosis}>
        {({ items }) => (
          <Table label="Pools" head={["State", "Pool"]}>
            {items
              .filter((finding) => finding.check === "storage")
              .map(({ severity, message, advice }) => (
                <tr key={message}>
                  <td>
                    <Tag tone={TONES[severity]}>{severity}</Tag>
                  </td>
                  <td className="text rest">
                    {message}
                    {advice && <div className="faint small">Next step: {advice}</div>}
                  </td>
                </tr>
              ))}
          </Table>
        )}
      </Loaded>
    </Card>
  );
}
