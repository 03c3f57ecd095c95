"""Fixtures for tests that need root, several hosts or other programs. scripts/nightly runs them.

STARLING_PROGRAM names the program; the default is the release build. A test is skipped if it or a
fixture raises Unsupported, as `require("sshd")` does when that program is absent.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from hosts import Network
from network import Unsupported

ROOT = Path(__file__).resolve().parents[2]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup() -> Generator[None, None, None]:
    try:
        return (yield)
    except Unsupported as reason:
        pytest.skip(str(reason))


pytest_runtest_call = pytest_runtest_setup


@pytest.fixture(scope="session")
def program() -> Path:
    path = Path(os.environ.get("STARLING_PROGRAM", ROOT / "build/release/starling")).resolve()
    assert path.is_file(), f"there is no program {path}; scripts/build makes it"
    return path


@pytest.fixture
def network(program: Path, request: pytest.FixtureRequest) -> Iterator[Network]:
    """An empty network. The homes of its hosts, with their logs, remain if the test fails."""
    folder = Path(tempfile.mkdtemp(prefix="hosts-"))  # short enough for Unix sockets
    folder.chmod(0o755)
    failures = request.session.testsfailed
    try:
        with contextlib.closing(Network(folder, program)) as made:
            yield made
    finally:
        if request.session.testsfailed == failures:
            shutil.rmtree(folder)
        else:
            print(f"the files of the hosts are in {folder}")
