"""One mesh of three nodes for all tests; async tests run in a loop of their own."""

from __future__ import annotations

import asyncio
import importlib.util
import inspect
import os
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from starling.testing import PrivateMesh

sys.path.append(str(Path(__file__).parents[2] / "tests/support"))

PATIENCE = 60.0  # seconds for something that must happen, however slow the machine is
NIGHTLY = os.environ.get("STARLING_NIGHTLY") == "1"  # slow tests run at their full size

# The tests and guides that need a framework, and its module. scripts/python installs them all.
FRAMEWORKS = {
    "langgraph": "langgraph",
    "pydantic_ai": "pydantic_ai",
    "openai_agents": "agents",
    "a2a": "a2a",
}
MISSING = [name for name, module in FRAMEWORKS.items() if not importlib.util.find_spec(module)]
collect_ignore_glob = [f"integrations/test_{name}*.py" for name in MISSING]

os.environ.update(
    LANGSMITH_TRACING="false",
    LANGSMITH_TRACING_V2="false",
    LANGCHAIN_TRACING_V2="false",
    OPENAI_AGENTS_DISABLE_TRACING="1",
    OTEL_INSTRUMENTATION_A2A_SDK_ENABLED="false",
)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "nightly: runs only with STARLING_NIGHTLY=1")


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("nightly") and not NIGHTLY:
        pytest.skip("it runs with STARLING_NIGHTLY=1")
    for name in MISSING:
        guides = name, "frameworks", "testing", "web"
        if any(f"docs/guides/{each}.md" in item.name for each in guides):
            pytest.skip(f"{FRAMEWORKS[name]} is not installed")


def open_files() -> Counter[str]:
    return Counter(os.path.realpath(each) for each in os.scandir("/proc/self/fd"))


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

    before = open_files()
    asyncio.run(run())
    assert not open_files() - before  # the garbage collector may close those of earlier tests
    return True


@pytest.fixture(scope="session")
def dev() -> Iterator[PrivateMesh]:
    """The mesh; the package finds it by the environment."""
    with PrivateMesh() as mesh, mesh.as_default():
        yield mesh


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--backups", type=int, default=2, help="how many to take under load")
