"""Checks that relative links in Markdown files lead to existing files and headings."""

import os
import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

from .markdown import anchor

FENCE = re.compile(r"^ *```.*?^ *```", re.M | re.S)
# Matches code first, without groups, so that what looks like a link inside code is skipped.
LINK = re.compile(
    rf"{FENCE.pattern}|`[^`]*`|(?<!\\)\[(?P<text>[^\[\]]*)\]\((?P<target>[^)\s]+)\)", re.M | re.S
)


def is_relative(target: str | None) -> bool:
    return target is not None and not re.match(r"[a-z]+:", target)


def markdown_files(root: Path) -> Iterator[Path]:
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = sorted(
            each for each in subfolders if not each.startswith((".", "build", "node_modules"))
        )
        yield from (Path(folder, name) for name in sorted(names) if name.endswith(".md"))


def anchors(path: Path) -> set[str]:
    text = FENCE.sub("", path.read_text(encoding="utf-8"))
    counts = Counter(anchor(heading) for heading in re.findall(r"^#+ (.*)$", text, re.M))
    return {f"{name}-{n}" if n else name for name, count in counts.items() for n in range(count)}


def problem_with(page: Path, target: str) -> str | None:
    name, _, fragment = unquote(target).partition("#")
    file = page.parent / name if name else page
    if not file.exists():
        return f"{name} does not exist"
    if fragment and file.suffix == ".md" and fragment not in anchors(file):
        return f"{file.name} has no heading #{fragment}"
    return None


def broken_links(root: Path) -> list[str]:
    complaints = []
    for page in markdown_files(root):
        text = page.read_text(encoding="utf-8")
        for link in LINK.finditer(text):
            if is_relative(link["target"]) and (problem := problem_with(page, link["target"])):
                line = text.count("\n", 0, link.start()) + 1
                complaints.append(f"{page.relative_to(root)}:{line}: {problem}")
    return complaints


def unlisted_pages(root: Path) -> list[str]:
    """Pages of the manual that the site's navigation would not show."""
    listed = re.findall(r"\S+\.md$", (root / "mkdocs.yml").read_text(encoding="utf-8"), re.M)
    names = (page.relative_to(root / "docs").as_posix() for page in markdown_files(root / "docs"))
    return [f"docs/{name}: add it to nav in mkdocs.yml" for name in names if name not in listed]
