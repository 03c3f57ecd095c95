import type { ReactNode } from "react";
import type { Resource } from "../api/resource";
import { Problem } from "./Banner";

/** Draws a resource's document, below its failure if the last load failed. */
export function Loaded<T>({
  from,
  children,
}: {
  from: Resource<T>;
  children: (data: T) => ReactNode;
}) {
  return (
    <>
      {from.failure && (
        <div className="inset">
          <Problem failure={from.failure} />
        </div>
      )}
      {from.data !== undefined && children(from.data)}
      {from.data === undefined && !from.failure && <p className="inset faint waiting">Loading…</p>}
    </>
  );
}
