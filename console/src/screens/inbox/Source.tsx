// Marks evidence that the node did not read from the mesh itself.

import type * as Api from "../../openapi";
import { Tag } from "../../ui/Tag";

const LABELS = { asker: "from the asker", withheld: "withheld", unknown: "unverified" };

export function Source({ of }: { of: Api.Evidence["source"] }) {
  return of === "mesh" ? null : <Tag tone="warn">{LABELS[of]}</Tag>;
}
