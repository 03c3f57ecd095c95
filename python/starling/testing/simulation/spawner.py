"""The parent of a run's agents. It is forked before the test begins, so they inherit none of the
test's state. It ends, with its children, when the test's process does.
"""

from __future__ import annotations

import functools
import os
import pickle
import select
import socket

from . import processes
from .agent_life import AgentLife, Birth
from .processes import Channel

_MESSAGE_BYTES = 200_000


class Spawner:
    def __init__(self, unshared: Channel) -> None:
        """`unshared` is closed in the new process."""
        self._socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._socket.setblocking(True)
        theirs.setblocking(True)

        def live() -> None:
            unshared.close()
            self._socket.close()
            _serve(theirs)

        self._pid = processes.fork(live)
        theirs.close()

    def spawn(self, birth: Birth) -> tuple[int, Channel, select.epoll]:
        """Returns the process's id, its channel, and a poller that shows when it has input."""
        ours, theirs = Channel.pair()
        poller = select.epoll()
        socket.send_fds(self._socket, [pickle.dumps(birth)], [theirs.fileno(), poller.fileno()])
        pid = int(os.read(self._socket.fileno(), 32))
        theirs.close()
        return pid, ours, poller

    def kill(self, pid: int) -> None:
        """Returns when the process has ended, and its sockets are closed."""
        os.write(self._socket.fileno(), pickle.dumps(pid))
        os.read(self._socket.fileno(), 32)

    def close(self) -> None:
        self._socket.close()
        os.waitpid(self._pid, 0)


def _serve(requests: socket.socket) -> None:
    children: list[int] = []
    while True:
        data, descriptors, _, _ = socket.recv_fds(requests, _MESSAGE_BYTES, 2)
        if not data:
            break
        request = pickle.loads(data)
        if isinstance(request, Birth):
            pid = processes.fork(functools.partial(_live, request, requests, *descriptors))
            children.append(pid)
            for descriptor in descriptors:
                os.close(descriptor)
        else:
            children.remove(pid := request)
            processes.kill(pid)
        os.write(requests.fileno(), b"%d" % pid)
    for pid in children:
        processes.kill(pid)


def _live(birth: Birth, requests: socket.socket, channel: int, poller: int) -> None:
    requests.close()
    AgentLife(birth, Channel(channel), select.epoll.fromfd(poller)).live()
