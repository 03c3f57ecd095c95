"""Replaces the standard library's ways to wait with ones that hand over the baton.

install() must run before other packages are imported, because they keep the locks and names that
they find. Each replacement behaves like the original in a thread that is not simulated.
"""

from __future__ import annotations

import _thread
import concurrent.futures.thread
import queue
import select
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from .baton import Seat, baton

_SEAT = "_starling_seat"  # an attribute of a simulated Thread

_real_sleep = time.sleep
_real_select = selectors.EpollSelector.select
_real_start = threading.Thread.start
_real_join = threading.Thread.join
_real_is_alive = threading.Thread.is_alive
_real_bootstrap = vars(threading.Thread)["_bootstrap"]

on_send: Callable[[Any], None] | None = None  # sees the data before a socket sends it


class Lock:
    """threading builds its RLock, Condition, Event and Semaphore on this."""

    def __init__(self) -> None:
        self._lock = _thread.allocate_lock()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._lock.acquire(False):
            return True
        if not baton.is_mine():
            return self._lock.acquire(blocking, timeout)
        if blocking and timeout != 0:
            baton.wait(lambda: not self._lock.locked(), None if timeout < 0 else timeout)
        return self._lock.acquire(False)

    def release(self) -> None:
        self._lock.release()

    def locked(self) -> bool:
        return self._lock.locked()

    __enter__ = acquire
    _at_fork_reinit = __init__

    def __exit__(self, *_: object) -> None:
        self._lock.release()


def _sleep(seconds: float) -> None:
    if not baton.is_mine() or not seconds >= 0:  # the original raises the error
        _real_sleep(seconds)
    elif seconds == 0:
        baton.spin()
    else:
        baton.wait(seconds=seconds)


def _select(selector: selectors.EpollSelector, timeout: float | None = None) -> Any:
    if not baton.is_mine():
        return _real_select(selector, timeout)
    if timeout is not None and timeout <= 0:
        baton.spin()
    else:
        nudges = baton.nudges
        baton.wait(
            lambda: baton.nudges != nudges or _real_select(selector, 0),
            timeout,
            (selector.fileno(), select.POLLIN),
        )
    return sorted(_real_select(selector, 0), key=lambda each: each[0].fd)


# ---- threads


def _start(thread: threading.Thread) -> None:
    if not baton.is_mine() or hasattr(thread, _SEAT):
        return _real_start(thread)
    seat = baton.add_seat()
    setattr(thread, _SEAT, seat)
    try:
        return _real_start(thread)
    except RuntimeError:
        baton.remove_seat(seat)
        raise


def _bootstrap(thread: threading.Thread) -> None:
    seat: Seat | None = getattr(thread, _SEAT, None)
    if seat is None:
        _real_bootstrap(thread)
        return
    baton.enter(seat)
    try:
        _real_bootstrap(thread)
    finally:
        baton.leave(seat)


def _join(thread: threading.Thread, timeout: float | None = None) -> None:
    seat: Seat | None = getattr(thread, _SEAT, None)
    if seat is None or not baton.is_mine() or thread is threading.current_thread():
        _real_join(thread, timeout)
    elif not seat.is_done:
        baton.wait(lambda: seat.is_done, None if timeout is None else max(timeout, 0))


def _is_alive(thread: threading.Thread) -> bool:
    seat: Seat | None = getattr(thread, _SEAT, None)
    return _real_is_alive(thread) if seat is None else not seat.is_done


# ---- blocking sockets


def _await_socket(connection: socket.socket, events: int) -> None:
    timeout = connection.gettimeout()
    if timeout == 0 or not baton.is_mine() or connection.fileno() < 0:
        return
    poll = select.poll()
    poll.register(connection, events)
    if not poll.poll(0):
        baton.wait(lambda: poll.poll(0), timeout, (connection.fileno(), events))
        if not poll.poll(0):
            raise TimeoutError("timed out")


def _receiving(real: Callable[..., Any]) -> Callable[..., Any]:
    def receive(connection: socket.socket, *arguments: Any, **keywords: Any) -> Any:
        _await_socket(connection, select.POLLIN)
        return real(connection, *arguments, **keywords)

    return receive


def _sending(real: Callable[..., Any]) -> Callable[..., Any]:
    def send(connection: socket.socket, data: Any, *flags: int) -> Any:
        if on_send is not None and baton.is_mine():
            on_send(data)
        _await_socket(connection, select.POLLOUT)
        return real(connection, data, *flags)

    return send


def install() -> None:
    replacements: list[tuple[object, str, object]] = [
        (time, "sleep", _sleep),
        (selectors.EpollSelector, "select", _select),
        (threading, "Lock", Lock),
        (threading, "_allocate_lock", Lock),
        (threading, "_CRLock", None),
        (threading.Thread, "start", _start),
        (threading.Thread, "_bootstrap", _bootstrap),
        (threading.Thread, "join", _join),
        (threading.Thread, "is_alive", _is_alive),
        (queue, "SimpleQueue", vars(queue)["_PySimpleQueue"]),
        # A thread pool holds it while it starts a thread, which is a wait.
        (concurrent.futures.thread, "_global_shutdown_lock", Lock()),
        (socket.socket, "recv", _receiving(socket.socket.recv)),
        (socket.socket, "recv_into", _receiving(socket.socket.recv_into)),
        (socket.socket, "send", _sending(socket.socket.send)),
        (socket.socket, "sendall", _sending(socket.socket.sendall)),
    ]
    package = __name__.partition(".")[0]
    own = [
        vars(each)
        for name, each in sys.modules.items()
        if name.startswith(f"{package}.") and not name.startswith(f"{package}.testing.")
    ]
    for owner, name, replacement in replacements:
        original = getattr(owner, name)  # fails if another version of Python has renamed it
        setattr(owner, name, replacement)
        for names in own:  # this package is loaded already, with its `from queue import ...`
            if names.get(name) is original:
                names[name] = replacement
