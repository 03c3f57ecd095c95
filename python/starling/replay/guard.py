"""Refuses the effects of code outside steps, in the process that replays tasks.

Python's audit hooks see what the standard library does. They do not see a connection or file that
is already open, or a C library.
"""

from __future__ import annotations

import asyncio
import os
import re
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from types import FrameType
from typing import Any, TypeAlias
from weakref import WeakKeyDictionary

from ..errors import Invalid
from ..steps.call_hooks import setting
from ..transport.wire import REQUEST_EVENT

_EFFECTS = {
    **dict.fromkeys(("socket.connect", "socket.sendto", "socket.sendmsg"), "connects to"),
    "socket.bind": "listens on",
    **dict.fromkeys(("subprocess.Popen", "os.system", "os.posix_spawn", "os.exec"), "starts"),
    **dict.fromkeys(("os.fork", "os.forkpty"), "forks"),
    **dict.fromkeys(("os.kill", "os.killpg"), "signals"),
    **dict.fromkeys(("os.remove", "os.rmdir", "shutil.rmtree"), "removes"),
    **dict.fromkeys(("os.rename", "os.truncate", "os.chmod", "os.chown", "os.utime"), "changes"),
    **dict.fromkeys(("os.mkdir", "os.link", "os.symlink"), "creates"),
    "sqlite3.connect": "opens the database",
    "open": "writes the file",
}
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_READING_POST = re.compile(
    r"/v1/(snapshot|search|sql|policy/check|contracts/[^/]+/check)"
).fullmatch
_WRITING_GET = re.compile(
    r"/v1/(serve|inbox|consultations|holds/.*|groups/[^/]+/serve|features/[^/]+/(serve|value))"
).fullmatch
_CLIENT = {f"starling.transport.{x}" for x in ("local_node", "remote_node", "remote_session")}

Refuse: TypeAlias = Callable[[str], None]  # ends the replay to which the running code belongs

on_refusal: ContextVar[Refuse | None] = ContextVar("starling_dry", default=None)
_starters: WeakKeyDictionary[threading.Thread, Refuse | None] = WeakKeyDictionary()
_trust: ContextVar[list[bool] | None] = ContextVar("starling_trust", default=None)


class EffectRefused(asyncio.CancelledError):
    """As in a stopped run, `except Exception` does not see it."""


def install(has_mesh: bool) -> None:
    """The guard covers all threads, and lasts until the process ends."""

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event != REQUEST_EVENT and event not in _EFFECTS:
            return
        if _trust.get():
            return
        is_request = event == REQUEST_EVENT
        effect = _of_request(has_mesh, *arguments) if is_request else _of_call(event, arguments)
        if effect:
            if (refuse := _refusal()) is not None:
                refuse(effect)
            raise EffectRefused(effect)

    def start(thread: threading.Thread, start: Any = threading.Thread.start) -> None:
        _starters[thread] = _refusal()
        start(thread)

    threading.Thread.start = start  # type: ignore[method-assign,assignment]
    sys.dont_write_bytecode = True  # a handler may import a module
    sys.addaudithook(audit)


def _refusal() -> Refuse | None:
    """A plain thread does not inherit the context of the code that starts it."""
    return on_refusal.get() or _starters.get(threading.current_thread())


@contextmanager
def trusted() -> Iterator[None]:
    """Allows the effects of the block, but not those of tasks and threads that outlive it."""
    trust = [True]
    try:
        with setting(_trust, trust):
            yield
    finally:
        trust.clear()


def _of_request(has_mesh: bool, method: str, target: str) -> str:
    path = target.partition("?")[0]
    if path in ("/v1/traces", "/v1/session"):  # a client goes on if these are refused
        raise Invalid("a replay records no trace, and is not listed as an agent", "")
    route = "/".join(path.split("/")[:3])
    if not (
        _READING_POST(path) if method == "POST" else method == "GET" and not _WRITING_GET(path)
    ):
        return f"writes to the mesh ({method} {route})"
    return "" if has_mesh else f"reads the mesh ({route}), which --from lacks"


def _of_call(event: str, arguments: tuple[Any, ...]) -> str:
    subject = arguments[event.startswith("socket.")] if arguments else ""
    if event == "open":
        is_harmless = not arguments[2] & _WRITING or type(subject) is int or subject == os.devnull
    elif event.startswith("socket."):
        is_harmless = subject is None or _is_in_client(sys._getframe())
    elif event == "os.mkdir":
        is_harmless = os.path.isdir(subject)
    else:
        is_harmless = event == "sqlite3.connect" and subject == ":memory:"
    return "" if is_harmless else f"{_EFFECTS[event]} {subject!s:.80}".rstrip()


def _is_in_client(frame: FrameType | None) -> bool:
    """This package may connect to a node, because each of its requests is checked."""
    while frame is not None and frame.f_globals.get("__name__") not in _CLIENT:
        frame = frame.f_back
    return frame is not None
