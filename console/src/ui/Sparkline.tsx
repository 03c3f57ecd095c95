// A small chart of a series. A null is a time without samples, which is drawn as a gap.

type Props = {
  values: (number | null)[];
  target?: number | null;
  label: string;
  columns?: boolean;
  /** The tooltip of a sample. */
  describe: (value: number, index: number) => string;
};
type Point = [number, number];

const WIDTH = 200;
const HEIGHT = 40;

function unbrokenRuns(points: (Point | null)[]): Point[][] {
  const runs: Point[][] = [[]];
  for (const point of points) {
    if (point) runs.at(-1)?.push(point);
    else runs.push([]);
  }
  return runs.filter((run) => run.length > 0);
}

export function Sparkline({ values, target, label, columns, describe }: Props) {
  const top =
    Math.max((target ?? 0) * 1.25, columns ? 4 : 0, ...values.map((value) => value ?? 0)) || 1;
  const y = (value: number) => HEIGHT - (value / top) * (HEIGHT - 1);
  const step = WIDTH / Math.max(values.length, 1);
  const points = values.map((value, index): Point | null =>
    value === null ? null : [(index + 0.5) * step, y(value)],
  );
  // Each run is widened to the edges of its steps, so that a single sample is visible.
  const curves = unbrokenRuns(points).map((run) => {
    const [first = [0, 0], last = first] = [run[0], run.at(-1)];
    const [left, right] = [first[0] - step / 2, last[0] + step / 2];
    const line = `M${left},${first[1]}L${run.join(" ")} ${right},${last[1]}`;
    return { line, area: `${line}V${HEIGHT}H${left}Z` };
  });
  const bar = (point: Point | null) =>
    point ? `M${point[0] - step / 3},${HEIGHT}V${point[1]}h${step / 1.5}V${HEIGHT}Z` : "";
  return (
    <svg
      className="chart spark"
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      preserveAspectRatio="none"
      role="img"
      aria-label={label}
    >
      <path className="grid" d={`M0 ${HEIGHT}H${WIDTH}`} />
      {columns && <path className="column" d={points.map(bar).join("")} />}
      {!columns && <path className="area" d={curves.map((curve) => curve.area).join("")} />}
      {target != null && <path className="target" d={`M0 ${y(target)}H${WIDTH}`} />}
      {!columns && <path className="curve" d={curves.map((curve) => curve.line).join("")} />}
      {points.map(
        (point, index) =>
          point && (
            <rect key={point[0]} className="sample" x={index * step} width={step} height={HEIGHT}>
              <title>{describe(Number(values[index]), index)}</title>
            </rect>
          ),
      )}
    </svg>
  );
}
