"""A memberlist cluster for bench/detection, with one process of member.go per member."""

import math
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack

# A member that misses the gossip about a death may need a whole cycle of probes to detect it.
PATIENCE = 180.0
# A member starts the timer of its state exchanges at a random time within this interval.
EXCHANGE_INTERVAL = 30.0
EXCHANGE_TIMEOUT = 30.0  # memberlist allows 10 s to connect, and 10 s for the exchange


def exchange_period(members: int) -> float:
    """Returns the seconds between two full state exchanges of a member (its pushPullScale)."""
    return EXCHANGE_INTERVAL * max(1, math.ceil(math.log2(members / 32)) + 1)


class Member:
    """A process, and the arrival times of the changes that it reports."""

    def __init__(self, program: str, port: int) -> None:
        self.port = port
        self.alive: set[int] = set()
        self.deaths: dict[int, float] = {}
        self.exchanged = threading.Semaphore(0)
        self.process = subprocess.Popen(
            [program, str(port)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        for state, port in map(str.split, self.process.stdout or ()):
            if state == "alive":
                self.alive.add(int(port))
            elif state == "exchanged":
                self.exchanged.release()
            else:
                self.deaths[int(port)] = time.monotonic()
                self.alive.discard(int(port))

    def join(self, other: "Member") -> None:
        """Waits for the exchange. Queued ones would overload a member, and count as idle cost."""
        print(other.port, file=self.process.stdin, flush=True)
        if not self.exchanged.acquire(timeout=EXCHANGE_TIMEOUT):
            raise TimeoutError("a member reported no exchange; rebuild it with scripts/bench_peers")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Cluster(ExitStack):
    """Leaving it kills the members."""

    def __init__(self, program: str) -> None:
        super().__init__()
        self.program = program
        self.members: list[Member] = []

    def add(self, port: int) -> None:
        member = Member(self.program, port)
        self.callback(member.kill)
        self.members.append(member)
        self._wait(lambda: port in member.alive, "a member to listen")
        if len(self.members) > 1:
            member.join(self.members[0])

    def converge(self) -> None:
        """Waits until all lists are full. Gossip can miss a member, so it forces exchanges."""

        def full() -> bool:
            behind = [each for each in self.members if len(each.alive) < len(self.members)]
            best = max(self.members, key=lambda each: len(each.alive))
            for each in behind:
                each.join(self.members[-1] if each is best else best)
            return not behind

        self._wait(full, "full member lists", pause=0.5)

    def round(self, number: int, harm: signal.Signals) -> dict[str, float]:
        """Signals a member, measures until all others report its death, and replaces it."""
        victim = self.members.pop(number % len(self.members))
        signalled = time.monotonic()
        victim.process.send_signal(harm)

        def noticed() -> list[float]:
            return [each.deaths.get(victim.port, 0.0) for each in self.members]

        self._wait(lambda: min(noticed()) > signalled, "all members to report the death")
        dead_ms = round((max(noticed()) - signalled) * 1000, 2)
        victim.kill()
        self.add(victim.port)
        self.converge()
        return {"dead_ms": dead_ms}

    def _wait(self, condition: Callable[[], bool], what: str, pause: float = 0.02) -> None:
        give_up = time.monotonic() + PATIENCE
        while not condition():
            if any(each.process.poll() is not None for each in self.members):
                raise RuntimeError(f"a member exited while waiting for {what}")
            if time.monotonic() > give_up:
                raise TimeoutError(f"waited {PATIENCE:.0f} s for {what}")
            time.sleep(pause)
