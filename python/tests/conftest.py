"""One mesh of three nodes for all tests; async tests run in a loop of their own."""

from __future__ import annotations

import asyncio
import inspect
import os
from collections.abc import Iterator

import pytest

from starling.testing import PrivateMesh

PATIENCE = 60.0  # seconds for something that must happen, however slow the machine is


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Runs a coroutine, and sees that it left no task and no socket behind."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj):
        return None
    names = inspect.signature(pyfuncitem.obj).parameters
    arguments = {name: pyfuncitem.funcargs[name] for name in names}

    async def run() -> None:
        async with asyncio.timeout(PATIENCE):
            await pyfuncitem.obj(**arguments)
            while len(asyncio.all_tasks()) > 1:  # what was left must end by itself
                await asyncio.sleep(0)

    before = os.listdir("/proc/self/fd")
    asyncio.run(run())
    assert os.listdir("/proc/self/fd") == before
    return True


@pytest.fixture(scope="session")
def dev() -> Iterator[PrivateMesh]:
    """The mesh; the package finds it by the environment."""
    with PrivateMesh() as mesh, mesh.as_default():
        yield mesh
