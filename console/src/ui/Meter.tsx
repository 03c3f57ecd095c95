import type { CSSProperties, ReactNode } from "react";

/** Sets CSS variables. React writes them through the CSSOM, which the CSP allows. */
export function variables(values: Record<`--${string}`, string | number>): CSSProperties {
  return values as CSSProperties;
}

/** A bar for a share from 0 to 1, with its figure. */
export function Meter({
  share,
  warn,
  children,
}: {
  share: number;
  warn?: boolean;
  children: ReactNode;
}) {
  const width = `${Math.min(Math.max(share || 0, 0), 1) * 100}%`;
  return (
    <>
      <span className={warn ? "meter warn" : "meter"} aria-hidden="true">
        <i style={variables({ "--value": width })} />
      </span>
      <span className={warn ? "ms warn" : "ms"}>{children}</span>
    </>
  );
}
