"""Runs the examples of the README, the tutorial and the guides.

Each page gets a new three-node mesh, an empty directory and one shell. Its blocks run in order:

- A `sh` block runs in that shell, so variables and background jobs carry over.
- A `python` block whose first line is `# ./NAME.py` is saved as that file for later blocks.
- Any other `python` block runs as a program. One without imports is a fragment, which runs inside
  `async with starling.connect("ann") as mesh:`.
- Blocks in other languages, such as `console` and `cpp`, are not run.

The text after each `# ->` must occur in the block's standard output. A final `..` means "and more".
"""

from __future__ import annotations

import os
import re
import select
import signal
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

ROOT = Path(__file__).parents[3]
GUIDES = sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("docs/guides/*.md"))
GUIDES = [page for page in GUIDES if "typescript" not in page]  # test_typescript.py runs those
PAGES = ["README.md", "python/README.md", "docs/start.md", "docs/reference/policy.md", *GUIDES]
FRAGMENT = """import asyncio, starling
async def main():
    async with starling.connect("ann") as mesh:
{}
asyncio.run(main())
"""


def blocks_of(page: str) -> list[tuple[int, str, str]]:
    """The line, language and text of each block that is run."""
    text = (ROOT / page).read_text()
    return [
        (text.count("\n", 0, block.start()) + 1, block[1], block[2])
        for block in re.finditer(r"^```(sh|python)\n(.*?)^```$", text, re.M | re.S)
    ]


class Shell:
    """A reader's terminal, with `starling` and `python` on the path."""

    def __init__(self, folder: Path, mesh: PrivateMesh) -> None:
        self.folder = folder
        (folder / "bin").mkdir()
        (folder / "bin" / "starling").symlink_to(mesh.program)
        path = f"{folder / 'bin'}:{Path(sys.executable).parent}:{os.environ['PATH']}"
        self._bash = subprocess.Popen(
            ["bash", "-euo", "pipefail"],
            cwd=folder,
            # No example uses the plugin of LangSmith, which is slow to import.
            env={**mesh.environment, "PATH": path, "PYTEST_ADDOPTS": "-p no:langsmith_plugin"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
            start_new_session=True,
        )

    def run(self, name: str, script: str) -> str:
        """Returns the standard output of a script; fails if the script fails or hangs."""
        (self.folder / f"{name}.sh").write_text(script)
        command = f"source ./{name}.sh < /dev/null > {name}.out 2> {name}.err; echo\n"
        self._bash.stdin.write(command.encode())
        ended, _, _ = select.select([self._bash.stdout], [], [], PATIENCE)
        out, err = ((self.folder / f"{name}.{end}").read_text() for end in ("out", "err"))
        assert ended, f"{name} timed out:\n{out}{err}"
        assert self._bash.stdout.read(1), f"{name} failed:\n{out}{err}"
        return out

    def close(self) -> None:
        """Ends the shell and its background jobs."""
        with suppress(ProcessLookupError):
            os.killpg(self._bash.pid, signal.SIGKILL)
        self._bash.communicate()


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    with closing(PrivateMesh()) as mesh, closing(Shell(tmp_path, mesh)) as shell:
        yield shell


def run_block(shell: Shell, name: str, language: str, text: str) -> str:
    if language == "sh":
        return shell.run(name, text)
    if saved := re.match(r"# \./(\w+\.py)\n", text):
        (shell.folder / saved[1]).write_text(text)
        return ""
    if not re.search(r"^import ", text, re.M):
        text = FRAGMENT.format(textwrap.indent(text, " " * 8))
    (shell.folder / f"{name}.py").write_text(text)
    return shell.run(name, f"python {name}.py")


@pytest.mark.parametrize("page", [page for page in PAGES if blocks_of(page)])
def test_examples_run_and_print_the_documented_output(shell: Shell, page: str) -> None:
    for line, language, text in blocks_of(page):
        output = run_block(shell, f"line{line}", language, text)
        for expected in re.findall(r"# -> (.+)", text):
            assert expected.removesuffix("..") in output, f"{page}:{line}"
