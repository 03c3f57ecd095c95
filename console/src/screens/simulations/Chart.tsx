import { Scroll } from "../../ui/Table";
import type { Picture, Shape } from "./report";

function Mark({ shape: { kind, className, label, numbers } }: { shape: Shape }) {
  const [x, y, width, height] = numbers;
  if (kind === "start" || kind === "middle" || kind === "end") {
    return (
      <text className={className} x={x} y={y} textAnchor={kind}>
        {label}
      </text>
    );
  }
  const tooltip = label && <title>{label}</title>;
  if (kind === "box") {
    return (
      <rect className={className} x={x} y={y} width={width} height={height}>
        {tooltip}
      </rect>
    );
  }
  return (
    <polyline className={className} points={numbers.join(" ")}>
      {tooltip}
    </polyline>
  );
}

/** Draws the shapes that the simulator has laid out. */
export function Chart({ picture }: { picture: Picture }) {
  return (
    <Scroll label={picture.label}>
      <svg className="sim-chart" viewBox={picture.viewBox} role="img" aria-label={picture.label}>
        {picture.shapes.map((shape) => (
          <Mark key={shape.id} shape={shape} />
        ))}
      </svg>
    </Scroll>
  );
}
