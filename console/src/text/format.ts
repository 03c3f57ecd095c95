// Figures, times and names as display text.

export const DASH = "–";

const counts = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const figures = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 2 });

/** Puts dev-2 before dev-10. localeCompare with options would make a collator for each pair. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

export function count(value: number | null | undefined): string {
  return value == null ? DASH : counts.format(value);
}

/** A measurement with two significant digits, or as a whole number from 10. */
export function figure(value: number | null | undefined): string {
  return value == null || Math.abs(value) >= 10 ? count(value) : figures.format(value);
}

/** Only none is 0 %, and only all is 100 %. */
export function percent(share: number): string {
  const whole = Math.round(100 * share) || 0;
  if (whole === 0 && share > 0) return "<1 %";
  return whole === 100 && share < 1 ? ">99 %" : `${count(whole)} %`;
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** An exact amount with thousands separators. */
export function amount(value: number | string, unit = ""): string {
  const grouped = String(value).replace(/^\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ","));
  return unit ? `${grouped} ${unit}` : grouped;
}

const UNITS = [
  [86_400_000, "d"],
  [3_600_000, "h"],
  [60_000, "min"],
  [1000, "s"],
] as const;

/** A duration in at most two units, as pairs of figure and unit. */
export function durationParts(ms: number): [string, string][] {
  const tenths = (value: number) => String(Math.round(value * 10) / 10);
  if (ms < 999.5) return [[ms < 10 ? tenths(ms) : count(ms), "ms"]];
  const index = UNITS.findIndex(([size]) => ms >= size);
  const [large, small] = [UNITS[index], UNITS[index + 1]];
  if (!large || !small) return [[tenths(ms / 1000), "s"]];
  const parts: [string, string][] = [[count(Math.floor(ms / large[0])), large[1]]];
  const rest = Math.floor((ms % large[0]) / small[0]);
  return rest > 0 ? [...parts, [count(rest), small[1]]] : parts;
}

export function duration(ms: number | null | undefined): string {
  return ms == null ? DASH : durationParts(ms).flat().join(" ");
}

/** A duration in its largest unit, from seconds up. */
export function age(ms: number): string {
  const [size, unit] = UNITS.find(([least]) => ms >= least) ?? [1000, "s"];
  return `${count(Math.floor(Math.max(ms, 0) / size))} ${unit}`;
}

/** The local time of day, after the date unless that is today. */
export function clock(time: string | number | null | undefined, precise = false): string {
  const date = new Date(time ?? Number.NaN);
  if (Number.isNaN(date.getTime())) return DASH;
  const two = (part: number) => String(part).padStart(2, "0");
  const today = date.toDateString() === new Date().toDateString();
  const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} `;
  const fraction = precise ? `.${String(date.getMilliseconds()).padStart(3, "0")}` : "";
  return (today ? "" : day) + date.toTimeString().slice(0, 8) + fraction;
}

export function bytes(value: number | null): string {
  if (value === null) return DASH;
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 4);
  return `${figure(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** A name of the API, such as lease_lost, as words. */
export function words(name: string): string {
  return name.replaceAll("_", " ");
}

/** Ends display text with a full stop. */
export function sentence(text: string): string {
  return text === "" || /[.?!]$/.test(text) ? text : `${text}.`;
}

export function quoted(text: string | null | undefined): string {
  return text ? `“${text}”` : "";
}

export function shorten(text: string, length: number): string {
  const characters = [...text.slice(0, 2 * length + 2)];
  return characters.length > length ? `${characters.slice(0, length - 1).join("")}…` : text;
}

/** Joins the parts that are not empty. */
export function dotted(...parts: (string | false | null | undefined)[]): string {
  return parts.filter(Boolean).join(" · ");
}

export function agentName(agent: string | null | undefined): string {
  return agent || "(unnamed)";
}

/** Abbreviates a random id, and leaves a name as it is. */
export function shortId(id: string): string {
  return /^[0-9a-f]{32,}$/.test(id) ? id.slice(0, 8) : id;
}
