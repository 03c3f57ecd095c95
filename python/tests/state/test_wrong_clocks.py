"""Messages and expiring keys on a real node whose wall clock is wrong."""

from __future__ import annotations

import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from mesh import await_true
from recovery_nodes import Node, make_mesh

SHIFTED_CLOCK = """
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *time) {
    int failed = syscall(SYS_clock_gettime, id, time);
    if (!failed && id == CLOCK_REALTIME) time->tv_sec += atoll(getenv("CLOCK_LEAD"));
    return failed;
}
"""
TTL = 1800


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[list[Node]]:
    made = make_mesh(tmp_path, 3)
    yield made
    for node in made:
        node.kill()


def start_with_lead(node: Node, lead: int) -> None:
    library = node.directory.parent / "clock.so"
    build = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", str(library)]
    subprocess.run(build, input=SHIFTED_CLOCK, text=True, check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LD_PRELOAD", str(library))
        patch.setenv("CLOCK_LEAD", str(lead))
        node.start()


@pytest.mark.skipif(not shutil.which("cc"), reason="needs a C compiler")
@pytest.mark.parametrize("clock", ["in 1970", "an hour ahead"])
def test_a_node_with_a_wrong_clock_agrees_on_what_expires(nodes: list[Node], clock: str) -> None:
    first, second, board = nodes
    lead = 60 - int(time.time()) if clock == "in 1970" else 3600
    first.start()
    second.start()
    start_with_lead(board, lead)
    for node in nodes:
        node.wait_for(ready=True)
    with first.connect() as right, board.connect() as wrong:
        wrong.set("from/wrong", 1, ttl=TTL, copies=3)
        right.set("from/right", 1, ttl=TTL, copies=3)
        early, late = (record.expires_at for record in wrong.ls("from/"))
        assert early
        assert late
        assert abs((late - early).total_seconds()) < TTL / 2
        assert len(right.ls("from/")) == 2
    board.must("send", "warden", "smoke", "--as", "sensor")

    def states() -> list[str]:
        return [each["state"] for each in first.must("mail", "ls", "--as", "warden")["items"]]

    await_true(lambda: states() == ["kept"])

    for node in nodes:
        node.kill()
    start_with_lead(board, lead)
    board.wait_for(name="n3")
    with board.connect() as alone:
        alone.set("alone", 1, ttl=TTL)
        expires_at = alone.get("alone").expires_at
        assert expires_at
        assert abs((expires_at - late).total_seconds()) < TTL / 2
