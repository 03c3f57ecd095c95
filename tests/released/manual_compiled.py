"""The C++ and TypeScript examples of a release compile with this version.

scripts/release/released_manual copies this file among the Python tests of that release.
"""
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PROGRAMS = sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("examples/**/*.cpp"))


def run(*command: str) -> None:
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_typescript_examples_compile() -> None:
    run("typescript/node_modules/.bin/tsc", "-p", "typescript/examples")


def test_the_cpp_snippets_compile() -> None:
    run(sys.executable, "tests/snippets.py", "c++")


@pytest.mark.parametrize("program", PROGRAMS)
def test_the_cpp_examples_compile(program: str) -> None:
    run("c++", "-std=c++20", "-fsyntax-only", "-Iinclude", "-I.", program)
