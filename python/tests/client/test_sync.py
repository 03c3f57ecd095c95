"""The blocking twin: the same names, and nothing left behind."""

from __future__ import annotations

import signal
import subprocess
import sys
import threading
import time

import pytest
from conftest import PATIENCE

import starling
from starling.testing import PrivateMesh


def test_it_does_everything_and_leaves_no_thread(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh:
        mesh.set("sync/a", 1)
        assert [record.value for record in mesh.ls("sync/")] == [1]

        @mesh.skill("sync-read")
        def read(key: str) -> object:
            return mesh.get(key).value

        assert mesh.offer("sync-read", "sync/a") == 1
        for change in mesh.watch("sync/"):
            assert change.value == 1
            break
        with mesh.lease("sync") as lease:
            lease.check()
        with mesh.trace("because"):
            mesh.set("sync/b", 2)
        assert mesh.get("sync/b").reason == "because"
        with pytest.raises(starling.KeyMissing):
            mesh.delete("sync/missing")
    assert "starling" not in [thread.name for thread in threading.enumerate()]
    with pytest.raises(starling.Failed, match="closed"):
        mesh.get("sync/a")


def test_a_lost_lease_is_told(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh, pytest.raises(starling.Lost):
        with mesh.lease("sync-lost", term=0.3) as lease:
            mesh.request("POST", "/v1/leases/sync-lost/release", {"fence": lease.fence})
            while True:
                lease.check()
                time.sleep(0.01)


# Each says "ready" once Ctrl-C meets the call that waits.
PROGRAMS = {
    "async": """
import asyncio, starling
async def main():
    async with starling.connect("ann") as mesh:
        mesh.skill("ctrl-c")(str.upper)
        await mesh.ready()
        asyncio.get_running_loop().call_soon(lambda: print("ready", flush=True))
        await mesh.run()
    print("end", len(asyncio.all_tasks()))
asyncio.run(main())
""",
    "sync": """
import starling, threading
with starling.connect_sync("ann") as mesh:
    mesh.skill("ctrl-c")(str.upper)
    mesh.ready()
    teller = threading.Thread(target=tell, args=["run"])
    teller.start()
    mesh.run()
teller.join()
print("end", threading.active_count())
""",
    "sync, not closed": """
import starling
mesh = starling.connect_sync("ann")
threading.Thread(target=tell, args=["follow"]).start()
try:
    for _ in mesh.watch("nothing/"): pass
except KeyboardInterrupt:
    print("end 1")
""",
}
TELL = """
import sys, threading, time, traceback
def tell(call):
    names = []
    while call not in names or names[-1] != "wait":
        time.sleep(0.001)
        frame = sys._current_frames()[threading.main_thread().ident]
        names = [each.name for each in traceback.extract_stack(frame)]
    print("ready", flush=True)
"""
# In debug mode, asyncio times each callback by the wall clock, which also runs while a busy machine
# does not schedule the process. This applies its limit to the callback's own processor time.
SLOW_CALLBACKS = """
import asyncio, logging, sys, time
def run_timed(handle, run=asyncio.Handle._run):
    began = time.thread_time()
    run(handle)
    if time.thread_time() - began >= handle._loop.slow_callback_duration:
        print("slow callback:", handle, file=sys.stderr)
asyncio.Handle._run = run_timed
logging.getLogger("asyncio").addFilter(lambda line: line.msg != "Executing %s took %.3f seconds")
"""


@pytest.mark.parametrize("form", PROGRAMS)
def test_ctrl_c_ends_an_agent_quietly(dev: PrivateMesh, form: str) -> None:
    with subprocess.Popen(
        [sys.executable, "-X", "dev", "-c", SLOW_CALLBACKS + TELL + PROGRAMS[form]],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as agent:
        try:
            assert agent.stdout
            assert agent.stdout.readline() == "ready\n"
            agent.send_signal(signal.SIGINT)
            out, err = agent.communicate(timeout=PATIENCE)
        finally:
            agent.kill()
    assert (agent.returncode, out, err) == (0, "end 1\n", "")


def test_ctrl_c_ends_a_call_that_the_signal_did_not_wake(dev: PrivateMesh) -> None:
    interrupt = "    time.sleep(0.2); import signal; signal.raise_signal(signal.SIGINT)\n"
    program = TELL + interrupt + PROGRAMS["sync, not closed"]
    words = [sys.executable, "-c", program]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (0, "ready\nend 1\n")
