"""The pytest plugin. Only pytest imports this module, through the package's entry point."""

from __future__ import annotations

import dataclasses
import functools
import re
import sys
import zlib
from collections import Counter
from collections.abc import Iterator
from typing import Any

import pytest

from .private_mesh import PrivateMesh
from .simulation import api
from .simulation.options import HANG_SECONDS, Options

NAME_CHARACTERS = 100  # of the files that a failed simulation writes


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("starling", "simulated tests of Starling").addoption
    add("--sim-seeds", type=int, metavar="N", help="try N seeds in each simulated test")
    add("--sim-seed", type=int, metavar="N", help="replay this seed; 0 is the run without faults")
    add("--sim-plan", metavar="FILE", help="replay the plan that a failed test wrote")
    switch: dict[str, Any] = {"action": "store_true", "default": None}
    add("--sim-real", **switch, help="run once on a private mesh of real nodes, without faults")
    add("--sim-record", **switch, help="like --sim-real, and record the calls of sim.recorded()")
    add("--sim-jobs", type=int, metavar="N", help="run N seeds at once (default: one per core)")
    add(
        "--sim-hang",
        type=float,
        metavar="SECONDS",
        help=f"report a hang after this long at one virtual time (default {HANG_SECONDS:g})",
    )


def _simulation_options(config: pytest.Config) -> Options:
    names = [field.name for field in dataclasses.fields(Options)]
    return Options(**{name: config.getoption(f"sim_{name}") for name in names})


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "starling_mesh(nodes=3): the size of the mesh of the starling_mesh fixture"
    )
    if complaint := _simulation_options(config).complaint():
        raise pytest.UsageError(complaint)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Hands each simulated test to a second pytest process, which alone sets up its fixtures."""
    if api.explore is not None:  # this is that process
        return
    simulated: list[Any] = [
        item for item in items if getattr(getattr(item, "obj", None), api.MARK, None) is True
    ]
    counts = Counter(item.name for item in simulated)
    for item in simulated:
        name = re.sub(r"[^\w.-]+", "-", item.name).strip("-")[:NAME_CHARACTERS]
        if name != item.name or counts[name] > 1:
            name += f"-{zlib.crc32(item.nodeid.encode(errors='replace')):08x}"
        item.setup = lambda: None
        item.runtest = functools.partial(_run_simulated, item, _simulation_options(config), name)
        item.repr_failure = functools.partial(_failure_text, item.repr_failure)


def _run_simulated(item: pytest.Item, options: Options, name: str) -> None:
    if sys.platform != "linux":
        raise api.SimulationError("simulated tests need Linux")
    from .simulation import launch  # sessions without simulated tests do not pay for it

    launch.run(item, options, name)


def _failure_text(usual: Any, failure: pytest.ExceptionInfo[BaseException], **options: Any) -> Any:
    """The traceback would show only this plugin."""
    if isinstance(failure.value, api.SimulationFailed | api.SimulationError):
        return f"{failure.typename}: {failure.value}"
    return usual(failure, **options)


@pytest.fixture
def starling_mesh(request: pytest.FixtureRequest) -> Iterator[PrivateMesh]:
    """A new, empty mesh of three nodes. `starling.connect()` finds it, and no other mesh.

    Set its size with `@pytest.mark.starling_mesh(nodes=1)`.
    """
    marker = request.node.get_closest_marker("starling_mesh")
    mesh = PrivateMesh(*marker.args, **marker.kwargs) if marker else PrivateMesh()
    # The mesh closes first, so that an agent's shutdown hooks still see its environment.
    with mesh.as_default(), mesh:
        yield mesh
