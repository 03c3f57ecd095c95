"""Fills page.md.in with the results, and puts it between two marks of the handwritten page.

The same results always give the same files.
"""

import textwrap
from pathlib import Path
from string import Template

from .catalogue import COMPARISONS, Comparison
from .charts import comparison_chart, overview_chart
from .figures import ComparisonError, Result, Row, ratio_text, rows_of

PAGE = "benchmarks.md"
BEGIN = "<!-- bench/compare writes this section from bench/comparisons/page.md.in. -->\n"
END = "<!-- The section of bench/compare ends here. -->\n"
FOLDER = "comparisons"  # beside the page, for its charts and figures
FIGURES = f"{FOLDER}/figures.json"


def table(comparison: Comparison, rows: list[Row]) -> str:
    head = ["Measurement", "Starling"]
    for peer in comparison.systems[1:]:
        head += [peer.name, "Ratio"]
    lines = [head, ["---"] + ["---:"] * (len(head) - 1)]
    for row in rows:
        cells = [row.measurement.name, row.text(0)]
        for index in range(1, len(comparison.systems)):
            ratio = f"**{ratio_text(row.ratio(index))}**" if row.measurement.comparable else ""
            cells += [row.text(index), ratio]
        lines.append(cells)
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def conditions(result: Result) -> str:
    sentences = (
        f"Measured with {result['build']} of {result['commit']} on {result['date']}, on"
        f" {result['machine']}. Other work used {result['other_load_percent']}% of the cores just"
        f" before. The comparison took {result['seconds']} s and ran:"
    )
    return "\n".join([textwrap.fill(sentences, 100), "", "```text", *result["commands"], "```"])


def render(results: dict[str, Result], present: str) -> dict[str, str]:
    """Returns the page and its charts by file name. `present` is the text of the page."""
    before, _, rest = present.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        raise ComparisonError(f"docs/{PAGE} lacks the two lines around the section:\n{BEGIN}{END}")
    if missing := [name for name in COMPARISONS if name not in results]:
        options = " ".join(f"--only {name}" for name in missing)
        raise ComparisonError(f"the page needs more figures; run bench/compare {options}")
    tables = [(each, rows_of(each, results[name])) for name, each in COMPARISONS.items()]
    files = {f"{FOLDER}/overview.svg": overview_chart(tables)}
    fields = {}
    for comparison, rows in tables:
        name = comparison.name
        chart = f"{FOLDER}/{name}.svg"
        files[chart] = comparison_chart(comparison, rows)
        image = f"![{comparison.title}: a chart of the table above]({chart})"
        fields[f"{name}_figures"] = f"{table(comparison, rows)}\n\n{image}"
        fields[f"{name}_version"] = results[name]["peer_version"]
        fields[f"{name}_conditions"] = conditions(results[name])
    template = Template(Path(__file__).with_name("page.md.in").read_text(encoding="utf-8"))
    return files | {PAGE: f"{before}{BEGIN}\n{template.substitute(fields)}\n{END}{after}"}
