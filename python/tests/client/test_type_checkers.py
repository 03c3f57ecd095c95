"""mypy and pyright each find the mistakes in a user's program, and accept the examples."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
MISTAKES = ROOT / "python" / "tests" / "client" / "typed_programs" / "mistakes.py"
PROGRAMS = [str(each) for each in (MISTAKES, *sorted(ROOT.glob("examples/python/*.py")))]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "starling", "mypy-users")

Errors = dict[tuple[str, int], str]  # messages by file name and line


def run(folder: Path, *words: str, **environment: str) -> str:
    command = [sys.executable, "-m", *words, *PROGRAMS]
    ran = subprocess.run(
        command, cwd=folder, env=os.environ | environment, capture_output=True, text=True
    )
    assert ran.returncode == 1, ran.stdout + ran.stderr
    assert ran.stdout, ran.stderr
    return ran.stdout


def mypy(folder: Path) -> Errors:
    output = run(folder, "mypy", "--strict", f"--cache-dir={CACHE}", MYPYPATH=str(ROOT / "python"))
    errors = re.findall(r"^(.+?):(\d+): error: (.*)", output, re.M)
    return {(Path(file).name, int(line)): message for file, line, message in errors}


def pyright(folder: Path) -> Errors:
    paths = [str(ROOT / "python"), str(ROOT / "examples" / "python")]
    settings = {"extraPaths": paths, "typeCheckingMode": "standard"}
    (folder / "pyrightconfig.json").write_text(json.dumps(settings))
    # With --outputjson, the wrapper does not look for a newer version on the internet.
    output = run(folder, "pyright", "--outputjson", "--pythonpath", sys.executable)
    return {
        (Path(each["file"]).name, each["range"]["start"]["line"] + 1): each["message"]
        for each in json.loads(output)["generalDiagnostics"]
    }


@pytest.mark.parametrize("checker", [mypy, pyright])
def test_checker_reports_exactly_the_marked_lines(
    checker: Callable[[Path], Errors], tmp_path: Path
) -> None:
    lines = enumerate(MISTAKES.read_text().splitlines(), 1)
    marked = {(MISTAKES.name, number): line for number, line in lines if line.endswith("# wrong")}
    found = checker(tmp_path)
    missed = [line for place, line in marked.items() if place not in found]
    unexpected = [f"{place}: {message}" for place, message in found.items() if place not in marked]
    assert not missed + unexpected, "\n".join(missed + unexpected)
