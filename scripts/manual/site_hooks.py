"""MkDocs hooks for links that leave docs/.

The manual is written to be read in the repository. For the site, the project pages at the root are
added to it, and a link to any other file of the repository becomes plain text.
"""

import posixpath
import re
import sys
from pathlib import Path
from typing import Any

# MkDocs loads this file by its path, so the package is not importable yet.
sys.path.insert(0, str(Path(__file__).parents[1]))

from manual.links import LINK, is_relative
from manual.sources import ROOT

PROJECT_PAGES = ("CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md")


def on_files(files: Any, config: Any) -> None:
    file_class = type(next(iter(files)))
    for name in PROJECT_PAGES:
        files.append(file_class.generated(config, name, abs_src_path=str(ROOT / name)))


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    in_site = page.file.src_uri
    in_repository = in_site if in_site in PROJECT_PAGES else f"docs/{in_site}"

    def rewrite(link: re.Match[str]) -> str:
        if not is_relative(link["target"]) or link["target"].startswith("#"):
            return link[0]
        name, mark, fragment = link["target"].partition("#")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(in_repository), name))
        if not path.startswith("docs/") and path not in PROJECT_PAGES:
            return link["text"]
        target = posixpath.relpath(path.removeprefix("docs/"), posixpath.dirname(in_site) or ".")
        return f"[{link['text']}]({target}{mark}{fragment})"

    return LINK.sub(rewrite, markdown)
