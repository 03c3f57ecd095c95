import type { ReactNode } from "react";
import type { Tone } from "./Icon";

export function Tag({ tone, children }: { tone?: Tone; children: ReactNode }) {
  return <span className={tone && tone !== "faint" ? `tag ${tone}` : "tag"}>{children}</span>;
}
