"""The wheel with the program: all that a stranger needs, without the checkout."""

from __future__ import annotations

import json
import os
import platform
import re
import signal
import subprocess
import zipfile
from pathlib import Path

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

ROOT = Path(__file__).parents[3]


@pytest.fixture(scope="module")
def wheel() -> Path:
    words = [ROOT / "scripts" / "wheel"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return Path(done.stdout.strip())


def test_the_wheel_has_each_licence_and_nothing_of_this_machine(wheel: Path) -> None:
    assert re.search(r"-py3-none-manylinux_2_\d\d_x86_64\.whl$", wheel.name)
    with zipfile.ZipFile(wheel) as files:
        names = files.namelist()
        metadata = next(name for name in names if name.endswith("/METADATA"))
        told = re.findall(r"^License-File: (.*)$", files.read(metadata).decode(), re.M)
        assert {"LICENSE", "LICENSE-libzmq5", "LICENSE-common-LGPL-3"} <= set(told)
        assert all(f"{Path(metadata).parent}/licenses/{name}" in names for name in told)
        for name in names:
            assert os.fsencode(ROOT) not in files.read(name), name


def test_the_wheel_is_stripped_and_needs_no_newer_libraries_than_its_tag(
    wheel: Path, tmp_path: Path
) -> None:
    if platform.freedesktop_os_release().get("VERSION_CODENAME") != "bookworm":
        pytest.skip("the tag depends on the system's libraries, and is known for Debian 12")
    assert wheel.name.endswith("-manylinux_2_34_x86_64.whl")
    with zipfile.ZipFile(wheel) as files:
        files.extractall(tmp_path)
    binaries = [*tmp_path.glob("*/data/bin/*"), *tmp_path.rglob("*.so*")]
    assert len(binaries) > 2
    for path in binaries:
        words = ["readelf", "--wide", "--sections", "--version-info", path]
        shown = subprocess.check_output(words, text=True)
        assert not re.search(r"\.symtab|\.debug_|GLIBCXX_3\.4\.3\d|GLIBC_2\.3[5-9]", shown), path


def test_each_bundled_library_has_its_licence(wheel: Path) -> None:
    with zipfile.ZipFile(wheel) as files:
        names = files.namelist()
        bill = json.loads(files.read(next(name for name in names if "/sboms/audit" in name)))
    packages = {each["name"] for each in bill["components"] if each["purl"].startswith("pkg:deb")}
    assert "libzmq5" in packages
    assert {f"LICENSE-{package}" for package in packages} <= {Path(name).name for name in names}


def test_a_stranger_has_a_mesh_and_an_agent(
    wheel: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In an empty folder, with a new venv first on a PATH without the checkout."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{tmp_path}/venv/bin:/usr/bin:/bin")
    monkeypatch.setenv("STARLING_PROGRAM", "starling")

    def run(*words: str | Path) -> str:
        done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stdout

    run("python3", "-m", "venv", "venv")
    run("pip", "install", "--quiet", "--no-index", wheel)
    mesh = PrivateMesh(3)
    try:
        told = mesh.run("new", "agent.py")
        assert "then python3 agent.py" in told.stderr
        with subprocess.Popen(["python3", "agent.py"], env=mesh.environment) as agent:
            offer = mesh.run("task", "offer", "greet", '"Ann"', "--wait", "--timeout", "1m")
            agent.send_signal(signal.SIGINT)
    finally:
        exit_code = mesh.close()
    assert offer.stdout == "Hello, Ann!\n", offer.stderr
    assert (agent.returncode, exit_code) == (0, 0)
