// Which keys the console's token may change.

import { session } from "../../api/session";
import type * as Api from "../../openapi";

export function isReserved(key: string): boolean {
  return key.startsWith("starling/");
}

/** Why the policy refuses this person's writes of a key. An escalated conflict is exempt. */
export function ownerRefusal(rule?: Api.KeyRule, conflict?: Api.Conflict): string | undefined {
  const user = session.get()?.agent;
  if (!rule?.owner || rule.owner === user) return undefined;
  if (conflict && (conflict.rung === "human" || rule.arbiter === user)) return undefined;
  return `Only its owner ${rule.owner} may write this key.`;
}
