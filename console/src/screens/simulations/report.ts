// Reads the JSON inside a file of `starling sim report` (sim/report/page.cpp). The file is never
// parsed as HTML, and every member is checked, because the file may come from anywhere.

const OPENING = '<script type="application/json" id="starling-report">';
const BYTES_MAX = 32 * 1024 * 1024;
const SHAPES_MAX = 100_000;
const ITEMS_MAX = 1000;

export type Report = ReturnType<typeof reportIn>;
export type Picture = ReturnType<typeof pictureIn>;
export type Shape = ReturnType<typeof shapeIn>;

function damaged(expected: string): never {
  throw new Error(`Its data is damaged: expected ${expected}.`);
}

function text(value: unknown): string {
  return typeof value === "string" ? value : damaged("a string");
}

function number(value: unknown): number {
  return typeof value === "number" && Number.isFinite(value) ? value : damaged("a number");
}

function map(value: unknown): Record<string, unknown> {
  const isMap = typeof value === "object" && value !== null;
  return isMap ? (value as Record<string, unknown>) : damaged("an object");
}

function list(value: unknown, most = ITEMS_MAX): unknown[] {
  const fits = Array.isArray(value) && value.length <= most;
  return fits ? value : damaged(`a list of up to ${most} items`);
}

/** The position of an item is its React key. */
function records(value: unknown, most = ITEMS_MAX): (Record<string, unknown> & { id: number })[] {
  return list(value, most).map((item, id) => ({ ...map(item), id }));
}

function shapeIn(value: unknown, id: number) {
  const [kind, style, label, ...numbers] = list(value);
  // The prefix keeps a file from using the classes of the console itself.
  const className = `sim-${text(style).replace(/\W/g, "")}`;
  return { id, kind: text(kind), className, label: text(label), numbers: numbers.map(number) };
}

function pictureIn(value: unknown) {
  const { label, width, height, shapes } = map(value);
  return {
    label: text(label),
    viewBox: `0 0 ${number(width)} ${number(height)}`,
    shapes: list(shapes, SHAPES_MAX).map(shapeIn),
  };
}

function reportIn(data: Record<string, unknown>) {
  return {
    title: text(data.title),
    ok: data.ok === true,
    verdict: text(data.verdict),
    summary: text(data.summary),
    command: text(data.command),
    violations: list(data.violations).map((line, id) => ({ id, line: text(line) })),
    figures: records(data.figures).map(({ id, name, value, unit, note, tone }) => ({
      id,
      name: text(name),
      value: text(value),
      unit: text(unit),
      note: text(note),
      tone: text(tone),
    })),
    counts: records(data.counts).map(({ id, name, value }) => ({
      id,
      name: text(name),
      value: text(value),
    })),
    charts: records(data.charts, 32).map(({ id, title, about, wide, picture }) => ({
      id,
      title: text(title),
      about: text(about),
      wide: wide === true,
      picture: pictureIn(picture),
    })),
    invariants: records(data.invariants).map(({ id, name, checks, violations }) => ({
      id,
      name: text(name),
      checks: number(checks),
      violations: number(violations),
    })),
    idle: text(data.idle),
    scenario: text(data.scenario),
  };
}

function parsed(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return damaged("JSON");
  }
}

/** Rejects with an Error whose message says what is wrong with the file. */
export async function readReport(file: File): Promise<Report> {
  if (file.size > BYTES_MAX) throw new Error("It is larger than 32 MiB.");
  const page = await file.text();
  const start = page.lastIndexOf(OPENING);
  if (start < 0) throw new Error("It has no report data. Write it with starling sim report.");
  const end = page.indexOf("</script>", start);
  if (end < 0) throw new Error("It is incomplete.");
  const data = map(parsed(page.slice(start + OPENING.length, end)));
  if (data.format !== 1) throw new Error("It is from another version of Starling.");
  return reportIn(data);
}
