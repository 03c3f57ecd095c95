"""The second pytest process, which collects one test, sets up its fixtures and explores it.

It exists because the library with the virtual clocks and PYTHONHASHSEED must be in place when an
interpreter starts. Its own clocks are real. It sends ("progress", text) and then ("end", Verdict)
to the first process.
"""

from __future__ import annotations

import os
from typing import Any

from . import api, hashes, processes, waits
from .api import SimulationError, Test
from .baton import baton
from .options import Assignment
from .processes import Channel

_OTHER_ID = (
    "the test has another id in the second pytest process; "
    "give its parameters ids= that are the same in every process"
)


def main(descriptor: int, parent: int) -> None:
    processes.end_with_parent(parent)
    channel = Channel(descriptor)
    (assignment,) = channel.receive()
    os.environ.pop("LD_PRELOAD", None)
    if assignment.preload is not None:
        os.environ["LD_PRELOAD"] = assignment.preload
    if not assignment.options.is_real:
        baton.attach_library()
        baton.seed(assignment.node_id)  # for what the test's modules draw when they are imported
        waits.install()
        hashes.install()
    _run_pytest(assignment, channel)


def _run_pytest(assignment: Assignment, channel: Channel) -> None:
    import pytest  # only now, so that it and its plugins get the replaced locks

    from .search import Search, Verdict

    verdicts: list[Verdict] = []

    def explore(test: Test) -> None:
        try:
            search = Search(test, assignment, lambda text: channel.send("progress", text))
            verdicts.append(search.verdict())
        except SimulationError as error:
            verdicts.append(Verdict("error", str(error)))

    class OneTest:
        @pytest.hookimpl(tryfirst=True)
        def pytest_collection(self, session: pytest.Session) -> None:
            session.config.args = [assignment.selector]

        @pytest.hookimpl(trylast=True)
        def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
            if items and all(item.nodeid != assignment.node_id for item in items):
                verdicts.append(Verdict("error", _OTHER_ID))
            items[:] = [item for item in items if item.nodeid == assignment.node_id][:1]

        @pytest.hookimpl(tryfirst=True)
        def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[Any]) -> None:
            if call.excinfo is None or any(each.kind != "passed" for each in verdicts):
                return
            if call.excinfo.errisinstance(pytest.skip.Exception):
                verdicts.append(Verdict("skipped", str(call.excinfo.value)))
            else:
                text = f"the test's {call.when} failed\n{item.repr_failure(call.excinfo)}"
                verdicts.append(Verdict("error", text))

    api.explore = explore
    pytest.main(assignment.arguments, plugins=[OneTest()])
    if verdicts:
        channel.send("end", *verdicts[-1])
