"""Runs one test for ctest: launch.py TIMES NAME COMMAND...

The test gets its own temporary, runtime and state directories, so it finds no node of another test
or of the user. They are kept if it fails. No process outlives the test. Its wall and CPU seconds,
including those of all its descendants, are written to the file TIMES/NAME.

The exit code is that of the test. With CI=true, a skip that skips.py does not list makes it 1.
"""

import ctypes
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import skips

PR_SET_CHILD_SUBREAPER = 36
MEMORY = "/dev/shm"
MEMORY_NEEDED = 4 << 30  # bytes


def scratch_parent() -> str:
    """Prefers memory: on a shared disk, the syncs of one test stall the nodes of all others."""
    if chosen := os.environ.get("TMPDIR"):
        return chosen
    with suppress(OSError):
        found = os.statvfs(MEMORY)
        if found.f_bavail * found.f_frsize >= MEMORY_NEEDED and not found.f_flag & os.ST_NOEXEC:
            return MEMORY
    return "/tmp"


def environment_in(scratch: str) -> dict[str, str]:
    environment = os.environ | dict.fromkeys(
        ("TMPDIR", "XDG_RUNTIME_DIR", "XDG_STATE_HOME"), scratch
    )
    # Without cached bytecode, each of hundreds of processes would compile its imports again.
    for name in ("PYTHONDONTWRITEBYTECODE", "STARLING_NODE", "STARLING_DEV"):
        environment.pop(name, None)
    return environment


def relay(lines: Iterable[bytes], copy: bytearray) -> None:
    """Prints at once, so that ctest has the output of a test that it must kill."""
    for line in lines:
        copy += line
        sys.stdout.buffer.write(line)
        sys.stdout.flush()


def children() -> list[int]:
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError, IndexError):
            parent = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1]
            if int(parent) == os.getpid():
                found.append(int(pid))
    return found


def run(command: list[str], scratch: str) -> tuple[int, str]:
    """Returns the exit code and the output. Orphans of the test become children of this process."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    test = subprocess.Popen(
        command,
        env=environment_in(scratch),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        # Linux gives each session an equal share of the processors, so a test with many busy
        # processes cannot starve another. A new session would undo a low priority.
        start_new_session=os.nice(0) <= 0,
    )
    output = bytearray()
    reader = threading.Thread(target=relay, args=(test.stdout, output), daemon=True)
    reader.start()
    try:
        while (ended := os.wait())[0] != test.pid:
            pass
    finally:
        while remaining := children():
            for pid in remaining:
                os.kill(pid, signal.SIGKILL)
            os.wait()
    reader.join()
    return os.waitstatus_to_exitcode(ended[1]), output.decode(errors="replace")


def main(times: str, name: str, *command: str) -> int:
    # The name is short because the path of a socket has at most 100 bytes.
    scratch = tempfile.mkdtemp(prefix="st", dir=scratch_parent())
    began = time.monotonic()
    try:
        code, output = run(list(command), scratch)
    except (OSError, KeyboardInterrupt):
        shutil.rmtree(scratch, ignore_errors=True)
        raise
    cpu = os.times().children_user + os.times().children_system
    os.makedirs(times, exist_ok=True)
    Path(times, name).write_text(f"{time.monotonic() - began:.1f} {cpu:.1f}\n")
    if code not in (0, skips.EXIT_CODE):
        ending = signal.strsignal(-code) if code < 0 else f"exit code {code}"
        print(f"{name} failed ({ending}); its temporary files are in {scratch}")
        return max(code, 1)
    shutil.rmtree(scratch, ignore_errors=True)
    if os.environ.get("CI") == "true" and (unlisted := skips.unlisted(name, code, output)):
        print(f"{name} has skips that tests/support/skips.py does not list:", *unlisted, sep="\n  ")
        return 1
    return code


if __name__ == "__main__":
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    sys.exit(main(*sys.argv[1:]))
