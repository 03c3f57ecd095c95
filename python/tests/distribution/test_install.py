"""The package installs from its folder, a wheel or a repository, and runs outside the checkout."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from starling.testing import PrivateMesh

ROOT = Path(__file__).parents[3]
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
    dev: PrivateMesh, tmp_path: Path, source: str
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


def test_the_version_is_that_of_the_program(dev: PrivateMesh) -> None:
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
    assert 'starling.Agent("ann")' in texts.pop()


def test_a_new_agent_is_never_written_over_a_file(tmp_path: Path) -> None:
    words = (sys.executable, "-m", "starling", "new", "agent.py")
    assert "wrote agent.py" in run(*words, folder=tmp_path)
    text = (tmp_path / "agent.py").read_text()
    assert len(text.splitlines()) <= 15
    again = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True)
    assert (again.returncode, "agent.py: File exists" in again.stderr) == (1, True)
    assert (tmp_path / "agent.py").read_text() == text


def test_both_distributions_have_the_same_metadata() -> None:
    whole, client = (
        tomllib.loads((folder / "pyproject.toml").read_text())["project"]
        for folder in (ROOT, ROOT / "python")
    )
    assert client["dynamic"] == ["version"]
    assert whole == {**client, "readme": "python/README.md"}


def packages_in(text: str) -> set[str]:
    """The arguments of the only apt-get command in a text."""
    (command,) = re.findall(r"sudo apt-get install (.*)", text.replace("\\\n", ""))
    return set(command.split())


def test_one_message_names_the_missing_compiler_or_libraries(tmp_path: Path) -> None:
    """CMake as pip runs it, on a system where it finds no program, or no library."""

    def missing(build: str, *hidden: str) -> set[str]:
        settings = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["scikit-build"]
        words = ["cmake", "-S", ROOT, "-B", tmp_path / build, "-DSKBUILD=2"]
        words += [f"-D{name}={value}" for name, value in settings["cmake"]["define"].items()]
        words += ["-GNinja", f"-DCMAKE_MAKE_PROGRAM={shutil.which('ninja')}"]
        words += [f"-DCMAKE_FIND_ROOT_PATH={tmp_path}/empty"]
        words += [f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY" for kind in hidden]
        environment = {**os.environ, "CXX": "", "PKG_CONFIG_LIBDIR": str(tmp_path)}
        done = subprocess.run(words, env=environment, capture_output=True, text=True)
        assert done.stderr.count("CMake Error") == 1, done.stderr
        return packages_in(done.stderr)

    everything = missing("compiler", "PROGRAM")
    libraries = missing("libraries", "PACKAGE", "LIBRARY", "INCLUDE")
    assert libraries | {"g++", "pkg-config", "esbuild"} == everything
    documented = packages_in((ROOT / "docs/operations/install.md").read_text())
    assert documented == everything | {"python3-venv"}


def test_without_the_program_the_error_says_how_to_install_it(tmp_path: Path) -> None:
    def hint() -> str:
        code = "import starling\ntry: starling.connect_sync('a').__enter__()\n"
        code += "except starling.NoNode as error: print(error.hint)"
        folders = {"PATH": str(tmp_path), "XDG_RUNTIME_DIR": str(tmp_path)}
        return run(sys.executable, "-c", code, folder=tmp_path, STARLING_PROGRAM="", **folders)

    assert "`pip install .` at the root" in hint()
    (tmp_path / "starling").symlink_to(os.environ["STARLING_PROGRAM"])
    assert hint() == "run starling dev in another terminal\n"
