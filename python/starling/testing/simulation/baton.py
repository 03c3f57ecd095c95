"""Virtual time and the turns of one process's threads.

Invariants:
  I1  Only the thread that holds the baton runs. It hands over only when it waits or ends.
  I2  The seed picks among the threads that can continue.
  I3  Time passes only in `idle`, when no thread can continue.

Before begin(), and in threads that native code has started, nothing is simulated.
"""

from __future__ import annotations

import _thread
import ctypes
import hashlib
import math
import random
import sys
from collections.abc import Callable
from typing import TypeAlias

NEVER = 2**62
MILLISECOND = 10**6
SECOND = 10**9
SPINS_PER_MILLISECOND = 1000

Watched: TypeAlias = tuple[int, int]  # a descriptor and its poll events
Idle: TypeAlias = Callable[[int, list[Watched]], None]


def _never() -> bool:
    return False


def _reseed_packages(label: str) -> None:
    """These packages seed a generator at their import, which all simulated processes inherit."""
    if numpy := sys.modules.get("numpy.random"):
        numpy.seed(list(hashlib.sha256(f"numpy of {label}".encode()).digest()))
    if faker := sys.modules.get("faker.generator"):
        faker.random.seed(f"Faker of {label}")
    if reseed := getattr(sys.modules.get("uuid_utils"), "reseed_rng", None):
        reseed()


class Seat:
    """One thread, and what it waits for."""

    def __init__(self) -> None:
        self.gate = _thread.allocate_lock()
        self.gate.acquire()
        self.ident = 0
        self.ready: Callable[[], object] = _never
        self.until = 0
        self.watched: Watched | None = None
        self.is_done = False


class Baton:
    def __init__(self) -> None:
        self.now = 0
        self.nudges = 0  # each one ends the current wait of every event loop
        self.on_nested_wait: Callable[[], object] = _never  # called if `idle` itself waits
        self._seats: list[Seat] = []
        self._holder: Seat | None = None
        self._is_idle = False
        self._spins = 0

    def attach_library(self) -> None:
        """Raises ValueError if the library is not preloaded."""
        process = ctypes.CDLL(None)
        self._clock = ctypes.c_int64.in_dll(process, "starling_sim_now")
        self._boot = ctypes.c_int64.in_dll(process, "starling_sim_boot")
        self._entropy = ctypes.c_uint64.in_dll(process, "starling_sim_random")

    def seed(self, label: str) -> None:
        """Gives the process the random stream of this label."""
        self._entropy.value = int.from_bytes(hashlib.sha256(label.encode()).digest()[:8]) | 1
        random.seed(label)
        _reseed_packages(label)
        self._draws = random.Random(f"threads of {label}")

    def begin(self, label: str, now: int, idle: Idle) -> None:
        """`idle` returns when the time has come, or earlier if a descriptor may be ready."""
        self.seed(label)
        self.set_now(now)
        self._idle = idle
        self._holder = self.add_seat()
        self._holder.ident = _thread.get_ident()

    def set_boot_clock(self, at_start: int) -> None:
        self._boot.value = at_start

    def set_now(self, now: int) -> None:
        self.now = self._clock.value = now

    def is_mine(self) -> bool:
        return self._holder is not None and self._holder.ident == _thread.get_ident()

    def wait(
        self,
        ready: Callable[[], object] = _never,
        seconds: float | None = None,
        watched: Watched | None = None,
    ) -> None:
        """Returns when `ready()` is true, or after `seconds`."""
        if self._is_idle:
            self.on_nested_wait()
        seat = self._holder
        assert seat is not None
        seat.ready, seat.watched, seat.until = ready, watched, NEVER
        if seconds is not None and seconds < NEVER / SECOND:
            # The extra microsecond keeps a rounded float clock from showing too little.
            seat.until = self.now + (math.ceil(seconds * 1e6) + 1) * 1000
        if (chosen := self._pick()) is not seat:
            chosen.gate.release()
            seat.gate.acquire()

    def spin(self) -> None:
        """A wait of zero seconds. Polling with such waits must not stop time."""
        self._spins += 1
        if self._spins % SPINS_PER_MILLISECOND == 0:
            self.wait(seconds=0.001)

    def add_seat(self) -> Seat:
        self._seats.append(Seat())
        return self._seats[-1]

    def remove_seat(self, seat: Seat) -> None:
        seat.is_done = True
        self._seats.remove(seat)

    def enter(self, seat: Seat) -> None:
        """The first call of a new thread."""
        seat.gate.acquire()
        seat.ident = _thread.get_ident()

    def leave(self, seat: Seat) -> None:
        """The last call of a thread."""
        self.remove_seat(seat)
        self._pick().gate.release()

    def _pick(self) -> Seat:
        seats = self._seats
        while not (able := [each for each in seats if each.until <= self.now or each.ready()]):
            self._is_idle = True
            watched = [each.watched for each in seats if each.watched]
            self._idle(min(each.until for each in seats), watched)
            self._is_idle = False
        self._holder = able[0] if len(able) == 1 else self._draws.choice(able)
        return self._holder


baton = Baton()  # of this process
