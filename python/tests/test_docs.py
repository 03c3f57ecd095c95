"""Every code block of these pages runs, and prints what stands behind `# ->`."""

from __future__ import annotations

import ast
import asyncio
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from dev_mesh import PATIENCE, DevMesh

import starling

ROOT = Path(__file__).parents[2]
PAGES = ("docs/PYTHON.md", "docs/HTTP.md", "docs/MCP.md", "docs/POLICY.md", "python/README.md")
BLOCKS = [
    pytest.param(kind, text, id=f"{page}:{kind}{number}")
    for page in PAGES
    for number, (kind, text) in enumerate(
        re.findall(r"^```(\w*)\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S), 1
    )
]


@pytest.mark.parametrize(("kind", "text"), BLOCKS)
def test_a_block_runs(
    dev: DevMesh, tmp_path: Path, capsys: pytest.CaptureFixture[str], kind: str, text: str
) -> None:
    if kind == "sh":
        shown = run_shell(text, tmp_path)
    elif "starling.connect" in text:
        exec(compile(text, "block", "exec"), {"__name__": "__main__"})
        shown = capsys.readouterr().out
    else:
        assert kind == "python"
        asyncio.run(run_inside(text))
        shown = capsys.readouterr().out
    for promised in re.findall(r"# -> (.+)", text):
        assert promised.removesuffix("..") in shown


async def run_inside(text: str) -> None:
    """With `mesh`, as the page says."""
    async with starling.connect("ann") as mesh:
        names = {"mesh": mesh, "starling": starling}
        code = compile(text, "block", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        if coroutine := eval(code, names):
            await coroutine


def run_shell(text: str, folder: Path) -> str:
    """In a folder that looks like a checkout, without an index of packages."""
    (folder / "python").symlink_to(ROOT / "python")
    (folder / "starling").symlink_to(os.environ["STARLING_PROGRAM"])
    environment = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}:{folder}:{os.environ['PATH']}",
        "PIP_NO_INDEX": "1",
        "PIP_NO_BUILD_ISOLATION": "0",  # pip reads it as "no isolation"
    }
    done = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", text],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout
