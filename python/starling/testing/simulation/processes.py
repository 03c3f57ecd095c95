"""Forked processes that end with their parent, and the channels between them."""

from __future__ import annotations

import ctypes
import os
import pickle
import signal
import socket
import sys
import traceback
from collections.abc import Callable
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import Any, NoReturn

_PR_SET_PDEATHSIG = 1

_prctl = ctypes.CDLL(None).prctl


class Channel:
    """Pickled messages. Its calls block for real, and keep the baton."""

    def __init__(self, descriptor: int) -> None:
        self._connection: Connection[Any, Any] = Connection(descriptor)

    @staticmethod
    def pair() -> tuple[Channel, Channel]:
        one, other = socket.socketpair()
        one.setblocking(True)  # whatever socket.setdefaulttimeout() says
        other.setblocking(True)
        return Channel(one.detach()), Channel(other.detach())

    def send(self, *message: Any) -> None:
        """A message to a process that has ended is dropped; receive() tells about the end."""
        with suppress(BrokenPipeError, ConnectionResetError):
            self._connection.send_bytes(pickle.dumps(message))

    def receive(self) -> tuple[Any, ...]:
        """Returns an empty tuple if the other process has ended."""
        try:
            return tuple(pickle.loads(self._connection.recv_bytes()))
        except (EOFError, OSError):
            return ()

    def fileno(self) -> int:
        return self._connection.fileno()

    def close(self) -> None:
        self._connection.close()


def end_with_parent(parent: int) -> None:
    _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent:
        os._exit(1)


def fork(life: Callable[[], object]) -> int:
    """Returns the id of a process that runs `life`, and never returns into the caller's stack."""
    parent = os.getpid()
    if child := os.fork():
        return child
    try:
        end_with_parent(parent)
        life()
        exit_now(0)
    except BaseException:
        traceback.print_exc()
    finally:
        exit_now(1)


def exit_now(code: int) -> NoReturn:
    for stream in sys.stdout, sys.stderr:
        with suppress(Exception):
            stream.flush()
    os._exit(code)


def kill(child: int) -> None:
    """Returns when the child has ended, and its sockets are closed."""
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
