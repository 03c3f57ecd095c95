"""Writes the generated pages and TypeScript code, then checks every link of every Markdown file.

STARLING_PROGRAM names the program to document; the default is the release build.
"""

import argparse
import difflib
import os
import sys
from pathlib import Path

from . import (
    cli_page,
    errors_page,
    http_page,
    links,
    metrics_page,
    python_page,
    typescript_errors,
    typescript_methods,
    typescript_page,
    typescript_routes,
)
from .sources import ROOT, Program, SourceError

PAGES = {
    "cli": cli_page.render,
    "errors": errors_page.render,
    "http": http_page.render,
    "http-responses": http_page.render_responses,
    "metrics": metrics_page.render,
    "python": python_page.render,
    "typescript": typescript_page.render,
}
MODULES = {
    "errors": typescript_errors.render,
    "operations": typescript_methods.render,
    "routes": typescript_routes.render,
}


def generate(program: Program) -> dict[Path, str]:
    files = {f"docs/reference/{name}.md": page for name, page in PAGES.items()}
    files |= {f"typescript/src/generated/{name}.ts": module for name, module in MODULES.items()}
    return {ROOT / name: render(program) for name, render in files.items()}


def stale_pages(root: Path, pages: dict[Path, str]) -> list[str]:
    """A complaint, with a diff, for each file that differs from its generated text."""
    complaints = []
    for path, text in pages.items():
        stored = path.read_text(encoding="utf-8") if path.exists() else ""
        if stored != text:
            diff = difflib.unified_diff(stored.splitlines(), text.splitlines(), n=0, lineterm="")
            heading = f"{path.relative_to(root)} is stale; run scripts/docs"
            complaints.append("\n".join([heading, *list(diff)[2:22]]))
    return complaints


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/docs", description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--check", action="store_true", help="write nothing; fail on a stale page")
    mode.add_argument("--links", action="store_true", help="only check links; needs no build")
    options = parser.parse_args()

    program = Path(os.environ.get("STARLING_PROGRAM", ROOT / "build/release/starling"))
    try:
        pages = {} if options.links else generate(Program(program))
    except SourceError as error:
        print(f"docs: {error}", file=sys.stderr)
        return 1
    if not options.check:
        for path, text in pages.items():
            path.write_text(text, encoding="utf-8")
    complaints = stale_pages(ROOT, pages) + links.broken_links(ROOT) + links.unlisted_pages(ROOT)
    for complaint in complaints:
        print(complaint, file=sys.stderr)
    return 1 if complaints else 0
