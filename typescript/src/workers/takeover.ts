// Which agent of this process serves each handler.
//
// A development server evaluates an edited module again, and tells the old one nothing. Its agent
// would go on with the old code, so the agent that declares the same handler later takes over.

import { shared } from "../host.js";

/** Ends an agent's work. It is fulfilled when the agent takes no more. */
export type Retire = () => Promise<void>;

const serving = shared("serving", () => new Map<string, Retire>());

/** `role` names the handler with its agent and mesh. Returns when no earlier agent serves it. */
export async function takeOver(role: string, retire: Retire): Promise<void> {
  const earlier = serving.get(role);
  serving.set(role, retire);
  if (earlier !== retire) await earlier?.();
}

export function forgetRoles(retire: Retire): void {
  for (const [role, each] of serving) if (each === retire) serving.delete(role);
}
