"""Bar charts as SVG. They have their own background, so they are legible in dark themes too."""

import math
from html import escape

from .catalogue import RATE, Comparison
from .figures import Row, ratio_text

WIDTH, MARGIN = 760, 20
LINE, BAR = 21, 14  # the heights of a line and of its bar
INK, MUTED, GRID = "#1f2933", "#616e7c", "#e4e7eb"
AHEAD, BEHIND = "#2563c9", "#d9730d"
SYSTEM_COLOURS = (AHEAD, "#7b8794", "#bcc4cd")
BARS_LEFT, BARS_WIDTH = 280, 370


class Canvas:
    """Draws from top to bottom. `y` is the middle of the current line."""

    def __init__(self, title: str, subtitle: str) -> None:
        self.title = title
        self.shapes: list[str] = []
        self.y = 28.0
        self.text(MARGIN, title, style='font-size="16" font-weight="bold"')
        self.y += LINE
        self.text(MARGIN, subtitle, MUTED)
        self.y += LINE + 10

    def text(self, x: float, text: str, colour: str = INK, style: str = "") -> None:
        attributes = f'x="{x:.1f}" y="{self.y + 4.5:.1f}" fill="{colour}" {style}'.rstrip()
        self.shapes.append(f"<text {attributes}>{escape(text)}</text>")

    def bar(self, start: float, end: float, colour: str) -> None:
        self.shapes.append(
            f'<rect x="{min(start, end):.1f}" y="{self.y - BAR / 2:.1f}" height="{BAR}"'
            f' width="{max(abs(end - start), 1.5):.1f}" rx="2" fill="{colour}"/>'
        )

    def stroke(self, path: str, colour: str) -> None:
        self.shapes.append(f'<path d="{path}" stroke="{colour}" fill="none"/>')

    def svg(self) -> str:
        height = round(self.y)
        head = (
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}"'
            f' viewBox="0 0 {WIDTH} {height}" role="img" font-size="13"'
            ' font-family="Helvetica, Arial, sans-serif">',
            f"<title>{escape(self.title)}</title>",
            f'<rect x="0.5" y="0.5" width="{WIDTH - 1}" height="{height - 1}" rx="6" fill="#fff"'
            f' stroke="{GRID}"/>',
        )
        return "\n".join((*head, *self.shapes, "</svg>\n"))


def draw_row(canvas: Canvas, comparison: Comparison, row: Row) -> None:
    left, width = BARS_LEFT + 110, BARS_WIDTH - 100
    scale = width / max(map(max, row.rounds))
    canvas.stroke(f"M{MARGIN} {canvas.y - LINE + 4:.1f}H{WIDTH - MARGIN}", GRID)
    canvas.text(MARGIN, row.measurement.name, style='font-weight="bold"')
    for index, system in enumerate(comparison.systems):
        if index == 1:
            better = "Higher" if row.measurement.unit == RATE else "Lower"
            canvas.text(MARGIN, f"{better} is better", MUTED)
        low, high = (left + scale * each(row.rounds[index]) for each in (min, max))
        canvas.text(left - 8, system.name, style='text-anchor="end"')
        canvas.bar(left, left + scale * row.median(index), SYSTEM_COLOURS[index])
        if high - low > 2:
            canvas.stroke(f"M{low:.1f} {canvas.y - 3:.1f}v6m0 -3H{high:.1f}m0 -3v6", INK)
        canvas.text(high + 7, row.text(index))
        canvas.y += LINE
    canvas.y += 13


def comparison_chart(comparison: Comparison, rows: list[Row]) -> str:
    canvas = Canvas(
        comparison.title,
        "Bars show the median and lines the range of the rounds. Each group has its own scale.",
    )
    canvas.y += 6
    for row in rows:
        if row.measurement.comparable:
            draw_row(canvas, comparison, row)
    canvas.y -= 10
    return canvas.svg()


def overview_chart(tables: list[tuple[Comparison, list[Row]]]) -> str:
    """Shows every ratio to a peer with the same guarantee, as a bar that starts at 1."""
    groups = {
        f"{comparison.title}: {system.name}": [
            (row.measurement.name, row.ratio(peer)) for row in rows if row.measurement.comparable
        ]
        for comparison, rows in tables
        for peer, system in enumerate(comparison.systems)
        if peer and system.same_guarantee
    }
    powers = [math.log10(ratio) for group in groups.values() for _, ratio in group]
    lowest, highest = min(-1, math.floor(min(powers))), max(1, math.ceil(max(powers)))

    def position(power: float) -> float:
        return BARS_LEFT + 50 + BARS_WIDTH * (power - lowest) / (highest - lowest)

    canvas = Canvas(
        "Starling relative to each peer",
        "Starling is better to the right of 1, and the peer to the left. The scale is logarithmic.",
    )
    height = sum(LINE * (len(group) + 1) + 8 for group in groups.values())
    for power in range(lowest, highest + 1):
        canvas.text(position(power), f"{10.0**power:,g}", MUTED, 'text-anchor="middle"')
        line = f"M{position(power):.1f} {canvas.y + 12:.1f}v{height - 8}"
        canvas.stroke(line, GRID if power else MUTED)
    canvas.y += LINE
    for title, group in groups.items():
        canvas.text(MARGIN, title, style='font-weight="bold"')
        canvas.y += LINE
        for name, ratio in group:
            end = position(math.log10(ratio))
            canvas.text(MARGIN + 12, name)
            canvas.bar(position(0), end, AHEAD if ratio >= 1 else BEHIND)
            if ratio >= 1:
                canvas.text(end + 6, ratio_text(ratio))
            else:
                canvas.text(end - 6, ratio_text(ratio), style='text-anchor="end"')
            canvas.y += LINE
        canvas.y += 8
    return canvas.svg()
