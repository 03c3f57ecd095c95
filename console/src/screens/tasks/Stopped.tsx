// Why a task has stopped or waits for its build, and how it can go on.

import type * as Api from "../../openapi";
import { capital, sentence } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Facts } from "../../ui/Facts";
import { Command } from "../../ui/Shell";

const names = (list: string[]) => list.length > 0 && <code>{list.join(", ")}</code>;

export function Stopped({ stop }: { stop?: Api.Divergence }) {
  return (
    <div className="stack tight">
      <Banner tone="warn">
        <b>The task is stopped.</b> {sentence(capital(stop?.reason ?? ""))} It uses no attempt
        meanwhile, but its deadline runs.
      </Banner>
      {stop && (
        <>
          <Facts
            rows={[
              ["Stopped at", stop.call && names([stop.call])],
              ["Recorded", names(stop.recorded)],
              ["Stopped by", stop.build && names([stop.build])],
            ]}
          />
          <h2>To continue it</h2>
          {stop.next.split(/\n(?=starling )/).map((line) => (
            <Command key={line} text={line} />
          ))}
        </>
      )}
    </div>
  );
}
