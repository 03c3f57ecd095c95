"""What lies between hosts that are far from each other: every packet takes its time.

    distance.py MICROSECONDS HOST...

Each host is a named network namespace. It gets a device `far0` whose packets come here and go on
to the host that has their address, in order, so many microseconds later. Says "ready" once all
have theirs, or why the system does not permit it. Who starts it is sandbox.Distance. It obeys
lines on its input, in which hosts have numbers from 1:

    cut A B          drops all packets between the two
    narrow A RATE    all packets from the host share so many bytes a second, and so do those to it
"""
import contextlib
import ctypes
import fcntl
import heapq
import itertools
import os
import select
import socket
import struct
import sys
import time

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
PR_SET_TIMERSLACK = 29
SOURCE, TARGET = slice(12, 16), slice(16, 20)    # of an IPv4 header
PACKET_MAX = 65536

_libc = ctypes.CDLL(None, use_errno=True)


def address_of(number):
    """Of the host with this number, from 1."""
    return f"10.78.0.{number}"


def _enter(network):
    if _libc.setns(network.fileno(), CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), f"setns {network.name}")


@contextlib.contextmanager
def inside(host):
    """What this thread opens meanwhile belongs to the host's network."""
    with open("/proc/thread-self/ns/net", "rb") as own, open(f"/run/netns/{host}", "rb") as there:
        _enter(there)
        try:
            yield
        finally:
            _enter(own)


def device_in(host):
    """A device in this host's network, which nobody had there before."""
    with inside(host):
        device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"far0", IFF_TUN | IFF_NO_PI))
        return device


def packets(device):
    """Those that wait."""
    while True:
        try:
            yield os.read(device, PACKET_MAX)
        except BlockingIOError:
            return


class Wires:
    """The cuts and rates that were ordered."""

    def __init__(self):
        self.cuts, self.rates, self.free_at = set(), {}, {}

    def obey(self, line):
        order, one, other = line.split()
        host = socket.inet_aton(address_of(one))
        if order == "cut":
            self.cuts.add(frozenset((host, socket.inet_aton(address_of(other)))))
        else:
            self.rates[host] = int(other)

    def passed_at(self, packet, now):
        """When the packet has passed the rates on its way; None if it is dropped."""
        ends = packet[SOURCE], packet[TARGET]
        if self.cuts and frozenset(ends) in self.cuts:
            return None
        for wire in enumerate(ends):
            if rate := self.rates.get(wire[1]):
                now = self.free_at[wire] = max(now, self.free_at.get(wire, 0)) + len(packet) / rate
        return now


def carry(devices, delay):
    """`devices` by address. Returns at the end of the input."""
    under_way, order, wires = [], itertools.count(), Wires()  # (when it arrives, order, packet)
    while True:
        rest = max(0.0, under_way[0][0] - time.monotonic()) if under_way else None
        ready, _, _ = select.select([0, *devices.values()], [], [], rest)
        now = time.monotonic()
        if 0 in ready:
            ready.remove(0)
            if not (lines := os.read(0, PACKET_MAX).decode()):
                return
            for line in lines.splitlines():
                wires.obey(line)
        for packet in itertools.chain.from_iterable(map(packets, ready)):
            if passed := wires.passed_at(packet, now):
                heapq.heappush(under_way, (passed + delay, next(order), packet))
        while under_way and under_way[0][0] <= time.monotonic():
            packet = heapq.heappop(under_way)[2]
            if packet[TARGET] in devices:
                os.write(devices[packet[TARGET]], packet)


def main():
    delay, hosts = int(sys.argv[1]) / 1e6, sys.argv[2:]
    _libc.prctl(PR_SET_TIMERSLACK, 1)
    with contextlib.suppress(PermissionError):   # no wire waits for a processor
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    try:
        devices = {socket.inet_aton(address_of(number)): device_in(host)
                   for number, host in enumerate(hosts, 1)}
    except OSError as error:
        print(error, flush=True)
        return
    print("ready", flush=True)
    carry(devices, delay)


if __name__ == "__main__":
    main()
