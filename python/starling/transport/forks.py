"""Keeps a forked child from sharing its parent's connections to the node.

The node releases a client's leases and tasks when its connections close. A child that kept copies
of them would keep those alive after the parent's death, so the child drops them during the fork.
A server that forks in C, as uWSGI does, runs none of Python's hooks. Its child notices the fork by
its process id, when it first uses a client.
"""

from __future__ import annotations

import os
import socket
import threading
import weakref
from collections.abc import Callable
from typing import TypeVar

from ..errors import Invalid

S = TypeVar("S", bound=socket.socket)

_count = 0
_pid = os.getpid()
_noticing: dict[int, threading.RLock] = {}  # by process id, because an inherited lock may be held
_resets: list[Callable[[], object]] = []

_sockets: weakref.WeakKeyDictionary[socket.socket, int] = weakref.WeakKeyDictionary()  # inodes
_lock = threading.RLock()  # no fork between the creation of a socket and its registration


def generation() -> int:
    """The number of forks between the first process and this one."""
    if os.getpid() != _pid:
        with _noticing.setdefault(os.getpid(), threading.RLock()):
            if os.getpid() != _pid:
                _enter_child()
    return _count


def inherited() -> Invalid:
    """The error of a child that uses what only its parent can."""
    return Invalid(
        "this lock, task, message or stream belongs to the process before the fork",
        "use the mesh in the child to get one of its own",
    )


def on_new_process(reset: Callable[[], object]) -> None:
    """`reset` runs in a forked child, as soon as that notices the fork."""
    _resets.append(reset)


def guarded(make: Callable[[], S]) -> S:
    """Returns the socket of `make`, which forked children do not share."""
    generation()
    with _lock:
        made = make()
        _sockets[made] = _inode_of(made)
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


def _inode_of(connection: socket.socket) -> int:
    try:
        return os.fstat(connection.fileno()).st_ino
    except OSError:
        return -1


def _enter_child() -> None:
    global _count, _lock, _pid
    _lock = threading.RLock()
    # The descriptors are replaced, not closed: the objects that own them still close them later,
    # and must not hit a reused number or remove the parent's sockets from the shared epoll set.
    # A child that notices the fork late may have closed one, and reused its number.
    if numbers := [x.fileno() for x, inode in _sockets.items() if _inode_of(x) == inode >= 0]:
        nothing = os.open(os.devnull, os.O_RDONLY)
        for number in numbers:
            os.dup2(nothing, number, inheritable=False)
        os.close(nothing)
    _sockets.clear()
    for reset in _resets:
        reset()
    _count += 1
    _pid = os.getpid()


def on_fork(**hooks: Callable[[], object]) -> None:
    """os.register_at_fork(), which Windows lacks."""
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(**hooks)


def _before_fork() -> None:
    generation()
    _lock.acquire()


on_fork(before=_before_fork, after_in_parent=lambda: _lock.release(), after_in_child=_enter_child)
