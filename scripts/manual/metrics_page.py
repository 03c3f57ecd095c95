"""The metrics reference, from what a running node exports."""

import re

from . import markdown as md
from .sources import TIMEOUT, Program, python_package

INTRODUCTION = """A node exports these metrics in the Prometheus text format, through
`starling metrics` and `GET /metrics`. The `starling_group_` metrics appear once a consumer group
exists. [Monitoring](../operations/monitoring.md) explains how to collect metrics and which ones to
alert on."""


def scrape(program: Program) -> str:
    """The metrics of a node on which a consumer group has handled an event and a task has run."""
    with (
        program.node() as node,
        python_package().connect_sync("docs", node=node, timeout=TIMEOUT) as mesh,
    ):
        mesh.on("sample", group="sample")(lambda event: None)
        mesh.skill("sample")(lambda data: None)
        mesh.ready()
        mesh.offer("sample", within=TIMEOUT)
        mesh.publish("sample", seen_by=["sample"], timeout=TIMEOUT)
        return program.text("metrics", "--node", node, "--timeout", f"{TIMEOUT}s")


def render(program: Program) -> str:
    text = scrape(program)
    rows = []
    for name, meaning, kind in sorted(re.findall(r"# HELP (\S+) (.*)\n# TYPE \S+ (\w+)", text)):
        sample = re.search(rf"^{name}(?:_count)?\{{(.*)", text, re.M)
        labels = re.findall(r'(\w+)="', sample[1]) if sample else []
        rows.append((f"`{name}`", kind, ", ".join(f"`{x}`" for x in labels), md.escape(meaning)))
    table = md.table(("Metric", "Type", "Label", "Description"), rows)
    return md.page("Metrics", "`starling metrics`", [md.wrap(INTRODUCTION), table])
