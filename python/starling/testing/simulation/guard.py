"""Ends a run that reaches outside the simulation: the network, or another process.

It does not raise an exception in the caller, which an agent's retries would hide.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

from . import sources

_REMEDY = "replace the function that does it with sim.fake() or sim.recorded()"

# Audit events, with the position of the argument that says where to.
_NETWORK = {
    "socket.connect": 1,
    "socket.sendto": 1,
    "socket.getaddrinfo": 0,
    "socket.gethostbyname": 0,
    "socket.gethostbyaddr": 0,
}
_PROCESSES = {"subprocess.Popen", "os.system", "os.exec", "os.posix_spawn", "os.fork", "os.forkpty"}
_WATCHED = frozenset({*_NETWORK, *_PROCESSES})


class Guard:
    def __init__(self, sockets: str, refuse: Callable[[str], object]) -> None:
        """`sockets` is the folder of the nodes' sockets. `refuse` gets the rest of a sentence."""
        self._sockets = sockets
        self._refuse = refuse

        def hook(event: str, arguments: tuple[Any, ...]) -> None:
            if event in _WATCHED:
                self._check(event, arguments)

        sys.addaudithook(hook)

    def _check(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in _NETWORK:
            address = arguments[_NETWORK[event]]
            if isinstance(address, str) and address.startswith(self._sockets):
                return
            address = address.decode(errors="replace") if isinstance(address, bytes) else address
            what = f"makes a real network call to {address!r}"
        elif sources.is_importing_package():  # some ask a program such as uname about the machine
            return
        else:
            what = f"starts a subprocess ({event})"
        # Libraries connect in tasks and threads of their own, whose stacks lack the user's line.
        where = sources.caller() or " or ".join(sources.waiting_places())
        self._refuse(
            f"{what}{' at ' if where else ''}{where}, which cannot be simulated; {_REMEDY}"
        )
