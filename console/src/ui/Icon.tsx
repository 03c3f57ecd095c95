// The icons, as paths on a grid of 16 by 16.

const PATHS = {
  agents: "M5 5h6q2 0 2 2v4q0 2-2 2h-6q-2 0-2-2v-4q0-2 2-2M8 5V2.5M6.2 8.5v1M9.8 8.5v1",
  alert: "M8 2.3 14.2 13.2H1.8zM8 6.6v3M8 11.3v.1",
  ask: "M5.5 5.5a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0M3 13.5c.6-2.4 2.5-3.4 5-3.4" + "s4.4 1 5 3.4",
  clock: "M2 8a6 6 0 1 0 12 0a6 6 0 1 0-12 0M8 4.8V8l2.2 1.4",
  copy:
    "M7 5.5h5q1.5 0 1.5 1.5v5q0 1.5-1.5 1.5h-5q-1.5 0-1.5-1.5v-5q0-1.5 1.5-1.5M3 10.5" +
    "V4a1.5 1.5 0 0 1 1.5-1.5h6",
  dead: "M2 8a6 6 0 1 0 12 0a6 6 0 1 0-12 0M0 0m6 6 4 4M10 6l-4 4",
  done: "M2 8a6 6 0 1 0 12 0a6 6 0 1 0-12 0M0 0m5.5 8.2 1.7 1.7 3.3-3.7",
  down: "m4.5 6.5 3.5 3.5 3.5-3.5",
  events: "M1.8 8h2.6l1.8-4.6 3.4 9.2L11.4 8h2.8",
  fork: "M8 13.5V9.5L3.5 5V2.8M8 9.5 12.5 5V2.8",
  inbox: "M2.3 9 4 3.3h8L13.7 9v3.7H2.3zM2.3 9h3.2l.8 1.5h3.4l.8-1.5h3.2",
  left: "m9.5 4.5-3.5 3.5 3.5 3.5",
  limits: "M3.2 12.5a5.8 5.8 0 1 1 9.6 0M8 9.3l2.4-3",
  lock:
    "M5 7h6q1.5 0 1.5 1.5v3.5q0 1.5-1.5 1.5h-6q-1.5 0-1.5-1.5v-3.5q0-1.5 1.5-1.5" +
    "M5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  nodes:
    "M6.3 3.8a1.7 1.7 0 1 0 3.4 0a1.7 1.7 0 1 0-3.4 0M1.9 11.8a1.7 1.7 0 1 0 3.4 0" +
    "a1.7 1.7 0 1 0-3.4 0M10.7 11.8a1.7 1.7 0 1 0 3.4 0a1.7 1.7 0 1 0-3.4 0M0 0" +
    "m7.1 5.4-2.6 4.8M8.9 5.4l2.6 4.8M5.4 11.8h5.2",
  overview:
    "M3.5 2.5h2.5q1 0 1 1v4q0 1-1 1h-2.5q-1 0-1-1v-4q0-1 1-1M10 2.5h2.5q1 0 1 1v1" +
    "q0 1-1 1h-2.5q-1 0-1-1v-1q0-1 1-1M10 7.5h2.5q1 0 1 1v4q0 1-1 1h-2.5q-1 0-1-1v-4" +
    "q0-1 1-1M3.5 10.5h2.5q1 0 1 1v1q0 1-1 1h-2.5q-1 0-1-1v-1q0-1 1-1",
  pause: "M5.8 3.8v8.4M10.2 3.8v8.4",
  play: "M5 3.5v9L12.5 8z",
  query: "m3 4.5 3.5 3.5L3 11.5M8.5 11.5H13",
  records:
    "M4 3h8q1.5 0 1.5 1.5v7q0 1.5-1.5 1.5h-8q-1.5 0-1.5-1.5v-7q0-1.5 1.5-1.5M2.5 6.5" +
    "h11M6.5 6.5V13",
  right: "m6.5 4.5 3.5 3.5-3.5 3.5",
  run: "M2 8a6 6 0 1 0 12 0a6 6 0 1 0-12 0M8 4.7a3.3 3.3 0 0 1 0 6.6zM9 5.5v5M10.2 6.4" + "v3.2",
  search: "M2.7 7a4.3 4.3 0 1 0 8.6 0a4.3 4.3 0 1 0-8.6 0M0 0m10.3 10.3 3.2 3.2",
  sim: "M6 2.5h4M6.7 2.5v4L3 13h10L9.3 6.5v-4",
  tasks: "m2.5 4.5 1.2 1.2 2-2.4M2.5 11l1.2 1.2 2-2.4M8.5 4.5h5M8.5 11h5",
  tool:
    "M10 2.3a3.6 3.6 0 0 0-3.3 4.9l-4 4a1.4 1.4 0 0 0 2 2l4-4a3.6 3.6 0 0 0 4.9-3.3" +
    "l-2 1.4-2-.9-.9-2z",
  wait: "M2 8a6 6 0 1 0 12 0a6 6 0 1 0-12 0",
  why:
    "M2.3 3.8a1.7 1.7 0 1 0 3.4 0a1.7 1.7 0 1 0-3.4 0M10.3 12.2a1.7 1.7 0 1 0 3.4 0" +
    "a1.7 1.7 0 1 0-3.4 0M4 5.5C4 9.5 12 6.5 12 10.5",
};

export type IconName = keyof typeof PATHS;
export type Tone = "ok" | "warn" | "bad" | "busy" | "faint";

/** How a state is shown: its colour always comes with an icon and a word. */
export type Look = { name: IconName; tone: Tone; label: string };

/** An icon without a label is decoration. */
export function Icon({ name, tone, label }: { name: IconName; tone?: Tone; label?: string }) {
  return (
    <svg
      className={`icon ${tone ?? ""}`}
      viewBox="0 0 16 16"
      role="img"
      aria-label={label}
      aria-hidden={label ? undefined : true}
    >
      <path d={PATHS[name]} strokeDasharray={name === "wait" ? "1.6 2.6" : undefined} />
    </svg>
  );
}

/** An icon with its word. */
export function State({ name, tone, label }: Look) {
  return (
    <span className={tone === "ok" ? undefined : tone}>
      <Icon name={name} tone={tone} /> {label}
    </span>
  );
}
