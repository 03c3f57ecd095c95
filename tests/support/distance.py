"""What lies between hosts that are far from each other: every packet takes its time.

    distance.py MICROSECONDS HOST...

Each host is a named network namespace. It gets a device `far0` whose packets come here and go on
to the host that has their address, in order, so many microseconds later. Says "ready" once all
have theirs, or why the system does not permit it. Who starts it is sandbox.Distance.
"""
import collections
import contextlib
import ctypes
import fcntl
import os
import select
import socket
import struct
import sys
import time

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
PR_SET_TIMERSLACK = 29
TARGET = slice(16, 20)               # of an IPv4 header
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


def carry(devices, delay):
    """`devices` by address. Never returns."""
    under_way = collections.deque()  # (when it arrives, packet)
    while True:
        rest = max(0.0, under_way[0][0] - time.monotonic()) if under_way else None
        ready, _, _ = select.select(devices.values(), [], [], rest)
        arrives = time.monotonic() + delay
        for device in ready:
            under_way.extend((arrives, packet) for packet in packets(device))
        while under_way and under_way[0][0] <= time.monotonic():
            packet = under_way.popleft()[1]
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
