"""The process of `starling sim serve`, whose help describes the lines that it reads and prints."""

from __future__ import annotations

import os
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from .errors import SimulationError

# Error messages contain a socket's path, and agents store them. So every run reaches its own
# folder by the same path.
_SOCKETS_DESCRIPTOR = 999
SOCKETS = f"/proc/self/fd/{_SOCKETS_DESCRIPTOR}"


class Tools(NamedTuple):
    program: str
    library: int  # a descriptor of the preloaded library
    folder: Path


def address_of(node: int) -> str:
    return f"unix:{SOCKETS}/node-{node}"


def open_sockets(folder: Path) -> None:
    """Makes SOCKETS lead to this folder, in this process and those that it forks."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    os.dup2(descriptor, _SOCKETS_DESCRIPTOR, inheritable=False)
    os.close(descriptor)


class ServedMesh:
    """The process ends with its input, so it never outlives this one."""

    def __init__(self, tools: Tools, scenario: str) -> None:
        (tools.folder / "mesh.plan").write_text(scenario)
        environment = {key: os.environ[key] for key in ("LD_LIBRARY_PATH",) if key in os.environ}
        environment["LD_PRELOAD"] = f"/proc/self/fd/{tools.library}"
        environment["ASAN_OPTIONS"] = "verify_asan_link_order=0"  # for a sanitized program
        self._process = subprocess.Popen(
            [tools.program, "sim", "serve", "mesh.plan", "."],
            cwd=tools.folder,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=[tools.library],
        )
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._orders, self._stops = self._process.stdin, self._process.stdout
        # A node and its clients share the clock by which locks expire.
        self.boot_clocks = [int(word) for word in self._stops.readline().split()[1:]]
        self._stops.readline()  # the stop at time 0
        self._injected = 0

    def aim(self, node: int, responses: int, until: int) -> None:
        self._orders.write(b"crash %d %d %d\n" % (node, responses, until))

    def inject(self, fault: str) -> int:
        """Begins a fault of a scenario file, and returns its number for lift()."""
        self._orders.write(b"inject %s\n" % fault.encode())
        self._injected += 1
        return self._injected

    def lift(self, fault: int) -> None:
        self._orders.write(b"lift %d\n" % fault)

    def restore(self, node: int) -> None:
        self._orders.write(b"restore %d\n" % node)

    def run(self, limit: int) -> tuple[int, list[int]]:
        """Returns the time, and the nodes that aimed crashes struck. Raises SimulationError."""
        with suppress(BrokenPipeError):
            self._orders.write(b"run %d\n" % limit)
            self._orders.flush()
        words = self._stops.readline().split()
        if not words:
            raise SimulationError(
                f"starling sim serve ended with the code {self._process.wait()}; "
                "the captured output has its message"
            )
        return int(words[0]), [int(word) for word in words[1:]]

    def close(self) -> str:
        """Returns the trace hash."""
        with suppress(BrokenPipeError):
            self._orders.close()
        last = self._stops.read().decode()
        self._process.wait()
        return last
