// What a person has seen of a key. A dialog changes the key only while that is still its state.

import { type Failure, failureOf, request, route, withQuery } from "../../api/client";
import { Store, useStore } from "../../api/store";
import type * as Api from "../../openapi";
import { agentName, clock, duration } from "../../text/format";
import { Banner } from "../../ui/Banner";
import { Value } from "../../ui/Value";
import { Expiry } from "./ValueCard";

/** `entry` is the value that a write would replace. */
type State = { entry?: Api.Entry; conflict?: Api.Conflict; isNews?: boolean };

const OVERTAKEN: Failure = {
  name: "conflict",
  message: "the key changed while you were editing, so nothing was written",
  hint: "check the present value, and write again to replace it",
  changed: "no",
};
const AFTER_RETRY = { ...OVERTAKEN, message: "the key has changed, perhaps by your first try" };
const REFUSALS = ["conflict", "conflict_ended", "not_found"];

export const isWritable = ({ type }: { type: string | null }) =>
  type !== "counter" && type !== "set";

/** False if only overwritten values are left of a conflict. */
export function isContested(conflict?: Api.Conflict): boolean {
  return (conflict?.values.filter((each) => !each.overwritten).length ?? 0) > 1;
}

/** A counter or set is kept or deleted as a whole, so additions to it do not count. */
function versionsOf({ entry, conflict }: State): string {
  const versions = conflict?.values.map((each) => (isWritable(each) ? each.version : each.type));
  return versions?.sort().join() ?? entry?.version ?? "";
}

async function presentState(key: string, strict: boolean): Promise<State> {
  const path = withQuery(route`/v1/state/${key}`, { latest: strict || null });
  const page = await request<Api.EntryPage>("GET", path).catch((error) => {
    if (failureOf(error).name !== "key_missing") throw error;
  });
  const conflicts = withQuery("/v1/conflicts", { prefix: key });
  const { items } = await request<Api.ConflictPage>("GET", conflicts);
  const conflict = items.find((each) => each.key === key);
  return { entry: page?.items.find(isWritable), conflict, isNews: true };
}

export class Seen extends Store<State> {
  private sentId = "";

  constructor(
    readonly key: string,
    readonly rule: Api.KeyRule,
    state: State,
  ) {
    super(state);
  }

  private async refuseIfChanged(refusal: Failure): Promise<void> {
    const present = await presentState(this.key, this.rule.strict);
    if (versionsOf(present) === versionsOf(this.get())) return;
    this.set(present);
    throw refusal;
  }

  /** Sends a change unless the key has changed. The node answers a repeated PUT by its id. */
  async change(id: string, method: "PUT" | "POST", path: string, body: object): Promise<void> {
    const isRetry = id === this.sentId;
    const refusal = isRetry ? AFTER_RETRY : OVERTAKEN;
    if (!isRetry || method !== "PUT") await this.refuseIfChanged(refusal);
    this.sentId = id;
    try {
      await request(method, path, body);
    } catch (error) {
      const { name, changed } = failureOf(error);
      if (changed === "no" && REFUSALS.includes(name)) await this.refuseIfChanged(refusal);
      throw error;
    }
  }

  resolve(id: string, choice: object): Promise<void> {
    return this.change(id, "POST", route`/v1/resolutions/${this.key}`, choice);
  }
}

function Present({ write, title }: { write: Api.Entry | Api.ConcurrentValue; title: string }) {
  return (
    <div className="stack tight">
      <p>
        <b>{title}</b>{" "}
        <span className="soft">
          by {agentName(write.agent)} at {clock(write.written_at)}
        </span>
      </p>
      {"deleted" in write && write.deleted ? <p>A delete.</p> : <Value value={write.value} />}
    </div>
  );
}

/** The values that the key has got since the dialog was opened. */
export function News({ seen }: { seen: Seen }) {
  const { entry, conflict, isNews } = useStore(seen);
  if (!isNews) return null;
  if (!conflict && entry) return <Present write={entry} title="Present value" />;
  if (!conflict) return <Banner icon="records">The key was deleted, or has expired.</Banner>;
  return conflict.values.map((each) => {
    const title = each.overwritten ? "Overwritten value" : "Present value";
    return <Present key={each.version} write={each} title={title} />;
  });
}

/** When the value that the dialog writes will expire. */
export function Lifetime({ seen }: { seen: Seen }) {
  const { entry, conflict } = useStore(seen);
  const ttl = seen.rule.ttl_ms > 0 && duration(seen.rule.ttl_ms);
  if (isContested(conflict) && !conflict?.values.some((each) => each.type)) {
    return (
      <Banner icon="clock">
        The result expires with the last of the concurrent values. If one of them has no expiry,
        {ttl ? ` the result gets the policy's ${ttl}` : " the result never expires"}.
      </Banner>
    );
  }
  if (ttl)
    return <Banner icon="clock">By the policy, the new value lives for at least {ttl}.</Banner>;
  if (!entry?.expires_at) return null;
  return (
    <Banner icon="clock">
      The new value keeps the expiry: <Expiry at={entry.expires_at} />.
    </Banner>
  );
}
