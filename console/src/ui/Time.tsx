import { now } from "../api/live";
import { useStore } from "../api/store";
import { age, clock, DASH } from "../text/format";

/** The time since a moment or, with `until`, the time left. */
export function Age({ at, until }: { at: string | null | undefined; until?: boolean }) {
  const present = useStore(now);
  if (!at) return <>{DASH}</>;
  const since = present - Date.parse(at);
  return (
    <time dateTime={at} title={clock(at)}>
      {age(until ? -since : since)}
    </time>
  );
}
