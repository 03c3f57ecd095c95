"""Keeps a forked child from sharing its parent's connections to the node.

The node releases a client's leases and tasks when its connections close. A child that kept copies
of them would keep those alive after the parent's death, so the child drops them during the fork.
"""

from __future__ import annotations

import os
import socket
import threading
import weakref
from collections.abc import Callable
from typing import TypeVar

S = TypeVar("S", bound=socket.socket)

count = 0  # forks between the first process and this one

_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
_lock = threading.RLock()  # no fork between the creation of a socket and its registration


def guarded(make: Callable[[], S]) -> S:
    """Returns the socket of `make`, which forked children do not share."""
    with _lock:
        made = make()
        _sockets.add(made)
    return made


def new_socket(family: int) -> socket.socket:
    return guarded(lambda: socket.socket(family))


def connect(path: str) -> socket.socket:
    """Returns a non-blocking connection to a Unix socket that forked children do not share."""
    connection = new_socket(socket.AF_UNIX)
    try:
        connection.setblocking(False)
        connection.connect(path)
    except BaseException:
        connection.close()
        raise
    return connection


def _drop_connections() -> None:
    global count
    count += 1
    # The descriptors are replaced, not closed: the objects that own them still close them later,
    # and must not hit a reused number or remove the parent's sockets from the shared epoll set.
    if numbers := [each.fileno() for each in _sockets if each.fileno() >= 0]:
        nothing = os.open(os.devnull, os.O_RDONLY)
        for number in numbers:
            os.dup2(nothing, number, inheritable=False)
        os.close(nothing)
    _sockets.clear()
    _lock.release()


def on_fork(**hooks: Callable[[], object]) -> None:
    """os.register_at_fork(), which Windows lacks."""
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(**hooks)


on_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_drop_connections)
