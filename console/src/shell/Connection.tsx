// Whether the page is live, and as whom it acts.

import { lost, now, paused, shownUntil } from "../api/live";
import { session } from "../api/session";
import { useStore } from "../api/store";
import { clock } from "../text/format";
import { Banner } from "../ui/Banner";
import { useSummary } from "./summary";

const LATE_MS = 6000; // The node sends a beat every 5 s.

export function Foot() {
  const user = useStore(session);
  const node = useSummary()?.name || "the node";
  const present = useStore(now);
  const [time, heard] = [clock(present), clock(shownUntil())];
  const stopped = useStore(paused);
  const disconnected = useStore(lost);
  const following =
    present - shownUntil() > LATE_MS
      ? ["warn", `Silent since ${heard}`]
      : ["ok", `Live from ${node}, ${time}`];
  const live = stopped ? ["warn", `Paused at ${time}`] : following;
  const [tone, text] = disconnected ? ["bad", `Offline since ${heard}`] : live;
  return (
    <div className="foot">
      <p className="soft">
        <span className={`lamp ${tone}`} /> {text}
      </p>
      <p>
        {user?.agent} · {user?.read_only ? "read-only" : "may act"}
      </p>
    </div>
  );
}

export function LostBanner() {
  const node = useSummary()?.name || "The node";
  if (!useStore(lost)) return null;
  return (
    <div className="lost-node">
      <Banner tone="bad" role="alert">
        <b>{node} does not answer.</b> You see the state of {clock(shownUntil())}. Actions are off
        until the console has reconnected.
      </Banner>
    </div>
  );
}
