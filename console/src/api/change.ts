// Sends a change, and keeps it for a retry if its outcome is unknown.

import { useRef, useState } from "react";
import { type Failure, failureOf, freshId } from "./client";
import { lost, reloadAll } from "./live";
import { session } from "./session";
import { useStore } from "./store";

/** Why this page cannot change anything, or undefined if it can. */
export function useObstacle(): string | undefined {
  const readOnly = useStore(session)?.read_only;
  const disconnected = useStore(lost);
  if (readOnly) return "This console is read-only.";
  return disconnected ? "Actions are off until a node responds." : undefined;
}

/** An answer that was saved as a draft is neither accepted nor refused. */
function withDraftUndecided(failure: Failure): Failure {
  if (failure.name !== "answer_undecided") return failure;
  return { ...failure, changed: "unknown", hint: "send it again when a quorum is reachable" };
}

export function useChange() {
  const [sending, setSending] = useState(false);
  const [failure, setFailure] = useState<Failure>();
  const last = useRef<() => Promise<void>>();
  const undecided = failure?.changed === "unknown";

  /** While the last change is undecided, this repeats it with the same id instead. */
  async function send(change: (id: string) => Promise<void>): Promise<void> {
    if (sending) return;
    const id = freshId();
    if (!undecided || !last.current) last.current = () => change(id);
    setSending(true);
    try {
      await last.current();
      setFailure(undefined);
    } catch (error) {
      const next = withDraftUndecided(failureOf(error));
      // A retry that reached no node says nothing about the first request.
      const stillUnknown = undecided && ["no_quorum", "node_unreachable"].includes(next.name);
      setFailure(stillUnknown ? { ...next, changed: "unknown" } : next);
    }
    setSending(false);
    reloadAll();
  }
  return { send, sending, failure, undecided };
}
