// Why new code has stopped a task, and how the task can go on.

import type * as Api from "../../openapi";
import { capital, sentence } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Facts } from "../../ui/Facts";

const names = (list: string[]) => list.length > 0 && <code>{list.join(", ")}</code>;

export function Stopped({ stop }: { stop?: Api.Divergence }) {
  return (
    <div className="stack tight">
      <Banner tone="warn">
        <b>New code has stopped this task.</b> {sentence(capital(stop?.reason ?? ""))} The task uses
        no attempt meanwhile, but its deadline runs.
        {stop && (
          <>
            <br />
            <b>Next step:</b> {sentence(stop.next)}
          </>
        )}
      </Banner>
      {stop && (
        <Facts
          rows={[
            ["New call", stop.call && names([stop.call])],
            ["Would repeat", names(stop.recorded)],
            ["Not reached", names(stop.unused)],
            ["Changed", names(stop.changed)],
            ["Build", stop.build && names([stop.build])],
          ]}
        />
      )}
    </div>
  );
}
