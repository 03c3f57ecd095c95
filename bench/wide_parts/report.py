"""The tables: the cells by their gap, the costs at two sizes, and the goals."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from operator import itemgetter

from .catalogue import CELLS, FLAT, OURS, PEERS, READS, Cell
from .growth import ROWS
from .servers import Cost, Setup

RELEASE_GOAL = 1.1  # the highest CPU time, relative to release ac2cbd52
# It applies to the longer suspended task, and to this figure of each of these cells.
CELL_GOALS = {
    "py get doc": "nodes",
    "py set doc": "nodes",
    "py ls many": "nodes",
    "py update doc": "client",
    "py 10-steps doc": "client",
    "ts ls many": "client",
    "ts get doc+fractions": "client",
    "sync get small": "client",
}
GROWTH_GOAL = 1.5  # for each item at ten times the size
BACKLOG, BACKLOG_GOAL = 30_000, 2.0  # idle nodes with that many waiting tasks, relative to none


@dataclass
class Results:
    """The figures of one version."""

    cells: dict[str, Cost] = field(default_factory=dict)
    growth: dict[tuple[str, int], Cost] = field(default_factory=dict)  # by row and size


def print_table(title: str, header: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    """Prints Markdown, and aligns the columns whose header ends with a colon to the right."""
    if not (rows := list(rows)):
        return
    lines = [[name.removesuffix(":") for name in header], *rows]
    widths = [max(3, *map(len, column)) for column in zip(*lines, strict=True)]
    columns = [(width, name.endswith(":")) for width, name in zip(widths, header, strict=True)]
    lines.insert(1, ["-" * (width - 1) + "-:"[is_right] for width, is_right in columns])
    print(f"\n{title}\n")
    for line in lines:
        texts = zip(line, columns, strict=True)
        padded = (f"{text:{'<>'[is_right]}{width}}" for text, (width, is_right) in texts)
        print(f"| {' | '.join(padded)} |")


def rounded(number: float) -> str:
    return f"{number:,.0f}" if number >= 100 else f"{number:#.3g}"


def shown(cost: Cost | None, figure: str, per_second: float = 1e3) -> str:
    if cost is None:
        return "-"
    return rounded(getattr(cost, figure) * (1 if figure == "written" else per_second))


def ratio(cost: Cost | None, base: Cost | None, figure: str) -> float | None:
    if cost is None or base is None or not getattr(base, figure):
        return None
    return float(getattr(cost, figure) / getattr(base, figure))


def ratio_text(number: float | None) -> str:
    return "-" if number is None else f"{number:.2f}"


def gaps(cell: Cell, costs: dict[str, Cost]) -> Iterator[tuple[float, str]]:
    """Yields the ratios of a cell's CPU time to that of comparable cells, with their names."""
    own, work = costs[cell.name], cell.name.partition(" ")[2]
    yield 1, ""
    for peer in PEERS.get(cell.interface, ()):
        if other := costs.get(f"{peer} {work}"):
            replicas = 1 if peer == "nats-py" or cell.feature.name in READS else 3
            yield (own.client + own.nodes) / (other.client + replicas * other.nodes), peer
    for interface in OURS.split():
        if work != "version" and (other := costs.get(f"{interface} {work}")):
            yield own.nodes / other.nodes, f"{interface}, nodes only"
    plain = "few" if cell.feature.name in FLAT else cell.argument.partition("+")[0]
    if other := costs.get(f"{cell.interface} {cell.feature.name} {plain}"):
        yield (own.client + own.nodes) / (other.client + other.nodes), plain


def print_cells(own: Results, other: Results) -> None:
    measured = [cell for cell in CELLS if cell.name in own.cells]
    ours = [cell for cell in measured if cell.interface in OURS.split()]
    figures = "client", "nodes", "elapsed"
    largest = [(max(gaps(cell, own.cells), key=itemgetter(0)), cell.name) for cell in ours]
    worst = sorted(largest, key=lambda each: -each[0][0])
    print_table(
        "Milliseconds for each call, the worst gaps first",
        ["Cell", "Client:", "Nodes:", "Elapsed:", "Gap:", "Relative to"],
        (
            [name, *(shown(own.cells[name], each) for each in figures), f"{gap:.1f}", base]
            for (gap, base), name in worst
        ),
    )
    print_table(
        "The peers",
        ["Cell", "Client:", "Servers:", "Elapsed:"],
        (
            [cell.name, *(shown(own.cells[cell.name], each) for each in figures)]
            for cell in measured
            if cell not in ours
        ),
    )
    print_table(
        "The other version, and this one relative to it",
        ["Cell", "Client:", "Nodes:", "Elapsed:", "Client ratio:", "Nodes ratio:"],
        (
            [name, *(shown(cost, each) for each in figures)]
            + [ratio_text(ratio(own.cells.get(name), cost, each)) for each in figures[:2]]
            for name, cost in other.cells.items()
        ),
    )


def print_growth(title: str, results: Results, setup: Setup) -> None:
    print_table(
        f"{title}: microseconds and bytes for each item",
        ["Row", "Size:", "Client:", "Nodes:", "Elapsed:", "Written:"],
        (
            [f"growth {name}", f"{setup.scaled(size):,}"]
            + [shown(cost, each, 1e6) for each in Cost._fields]
            for (name, size), cost in sorted(results.growth.items())
        ),
    )


def goals(own: Results, other: Results, setup: Setup) -> Iterator[tuple[str, float, float | None]]:
    for name, figure in CELL_GOALS.items():
        measured = ratio(own.cells.get(name), other.cells.get(name), figure)
        yield f"{name}: the {figure}, relative to the other version", RELEASE_GOAL, measured
    for name, row in ROWS.items():
        usual, large = (own.growth.get((name, size)) for size in row.sizes)
        if name == "suspended":
            measured = ratio(large, other.growth.get((name, row.sizes[1])), row.figure)
            yield f"{row.title}, relative to the other version", RELEASE_GOAL, measured
        else:
            sizes = " relative to ".join(f"{setup.scaled(size):,}" for size in reversed(row.sizes))
            yield f"{row.title}, {sizes}", GROWTH_GOAL, ratio(large, usual, row.figure)
    measured = ratio(own.growth.get(("idle", BACKLOG)), own.growth.get(("idle", 0)), "nodes")
    title = f"idle nodes with {setup.scaled(BACKLOG):,} waiting tasks, relative to none"
    yield title, BACKLOG_GOAL, measured


def print_report(own: Results, other: Results, setup: Setup) -> None:
    print_cells(own, other)
    print_growth("Growth", own, setup)
    print_growth("Growth of the other version", other, setup)
    print_table(
        "Goals",
        ["Work", "Goal:", "Measured:", "Met"],
        (
            [work, f"{goal:.1f}", ratio_text(measured), "yes" if measured <= goal else "no"]
            for work, goal, measured in goals(own, other, setup)
            if measured is not None
        ),
    )
