"""An agent's end of the channel to the test's process, and what the test's own client shares.

A message is the name of a method of Stage without its prefix `on_`, and its arguments. A reply is
the virtual time and a value.
"""

from __future__ import annotations

import _thread
import hashlib
import os
import re
from typing import Any, NoReturn
from urllib.parse import unquote

from . import sources
from .baton import baton
from .processes import Channel, exit_now

WHERE = ("where",)  # instead of a reply: the test wants to know where the agent waits

_REQUEST = re.compile(rb"([A-Z]{3,6} /v1/[^ ?]*)\S* HTTP/1\.1\r\n").match


class Link:
    def __init__(self, channel: Channel, is_simulated: bool) -> None:
        self._channel = channel
        self._is_simulated = is_simulated
        self._lock = _thread.RLock()  # on a real mesh, threads run at the same time

    def tell(self, *message: Any) -> None:
        with self._lock:
            self._channel.send(*message)

    def ask(self, *message: Any) -> Any:
        """A fault may kill the process in this call, or let time pass."""
        with self._lock:
            self._channel.send(*message)
            while (reply := self._channel.receive()) == WHERE:
                self._channel.send(sources.waiting_places())
        if not reply:
            os._exit(1)
        if self._is_simulated:
            baton.set_now(reply[0])
        return reply[1]

    def refuse(self, complaint: str, details: str = "") -> NoReturn:
        """Ends the run with a SimulationError. The agent's name goes before the complaint."""
        self.ask("refusal", complaint, details)
        exit_now(1)


def request_in(data: Any) -> tuple[str, str, bytes] | None:
    """The text, the user's line and the digest of a request; None for other data."""
    found = _REQUEST(data) if len(data) > 1 else None
    if found is None:
        return None
    return unquote(found[1].decode("latin-1")), sources.caller(), digest_of(data)


def digest_of(data: bytes | str) -> bytes:
    data = data.encode(errors="replace") if isinstance(data, str) else data
    return hashlib.blake2b(data, digest_size=8).digest()
