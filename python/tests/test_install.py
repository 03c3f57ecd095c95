"""The package installs from its folder, a wheel or a repository, and runs outside the checkout."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from dev_mesh import DevMesh

ROOT = Path(__file__).parents[2]
FIRST = (ROOT / "docs/guides/python.md").read_text().split("```python\n")[1].split("```")[0]
PIP = (sys.executable, "-m", "pip", "--quiet")
LOCAL = ("--no-index", "--no-deps", "--no-build-isolation")


def run(*words: str | Path, folder: Path, **environment: str) -> str:
    done = subprocess.run(
        words, cwd=folder, env={**os.environ, **environment}, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("source", ["folder", "wheel", "repository"])
def test_the_first_example_runs_where_it_is_installed(
    dev: DevMesh, tmp_path: Path, source: str
) -> None:
    if source == "folder":
        what = str(ROOT / "python")
    elif source == "wheel":
        build = f"from flit_core import buildapi; print(buildapi.build_wheel({str(tmp_path)!r}))"
        what = run(sys.executable, "-c", build, folder=ROOT / "python").strip()
        assert what.endswith("-py3-none-any.whl")
    else:
        shutil.copytree(ROOT / "python", tmp_path / "checkout" / "python")
        git = ("git", "-c", "user.name=x", "-c", "user.email=x")
        for words in (("init", "-q"), ("add", "."), ("commit", "-q", "-m", "x")):
            run(*git, *words, folder=tmp_path / "checkout")
        what = f"git+file://{tmp_path}/checkout#subdirectory=python"
    run(*PIP, "install", *LOCAL, "--target", "here", what, folder=tmp_path)
    first = f"{FIRST}\nprint(starling.__file__)"
    shown = run(sys.executable, "-c", first, folder=tmp_path, PYTHONPATH=str(tmp_path / "here"))
    assert "<price/sku-1 = 100, by ann (list price), " in shown
    assert str(tmp_path / "here") in shown
    installed = {path.name for path in (tmp_path / "here" / "starling").iterdir()}
    assert "py.typed" in installed
    assert not list((ROOT / "python").glob("*.egg-info")), "the checkout stays as it was"


def test_the_version_is_that_of_the_program(dev: DevMesh) -> None:
    import starling

    assert dev.run("version").stdout.startswith(f"starling {starling.__version__},")


def test_the_program_and_the_package_write_the_same_agent(tmp_path: Path) -> None:
    texts = set()
    for name, words in (
        ("program", (os.environ["STARLING_PROGRAM"],)),
        ("package", (sys.executable, "-m", "starling")),
    ):
        (tmp_path / name).mkdir()
        run(*words, "new", "ann.py", folder=tmp_path / name)
        texts.add((tmp_path / name / "ann.py").read_text())
    assert len(texts) == 1
    assert 'starling.connect("ann")' in texts.pop()


def test_a_new_agent_is_never_written_over_a_file(tmp_path: Path) -> None:
    words = (sys.executable, "-m", "starling", "new", "agent.py")
    assert "wrote agent.py" in run(*words, folder=tmp_path)
    text = (tmp_path / "agent.py").read_text()
    assert len(text.splitlines()) <= 15
    again = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True)
    assert (again.returncode, "agent.py: File exists" in again.stderr) == (1, True)
    assert (tmp_path / "agent.py").read_text() == text
