#!/usr/bin/env python3
"""Each kind of handler, times each way in which it can end, times each client, on one node.

    handlers_test.py CPP_WORKER [WORD...]    runs the cells whose names contain all the words

Every item has a single attempt. An ending that costs an attempt therefore makes a dead
letter, and one that is free makes a second run. After each item comes an ordinary one for the same
slot or subject, which shows that the worker goes on, and that the two runs do not overlap.
"""

import asyncio
import compileall
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import sys

HERE = pathlib.Path(__file__).parent
PACKAGE = HERE.parents[1] / "python"
sys.path.insert(0, str(PACKAGE))
import starling  # noqa: E402
from starling.testing import PrivateMesh  # noqa: E402
from starling.testing.private_mesh import PATIENCE  # noqa: E402

CLIENTS = ("cpp", "asyncio", "blocking", "run")
KINDS = ("skill", "group", "mail", "subscriber")

# done: one run succeeds. again: a later run succeeds. dead: a dead letter, or an undeliverable
# message. A subscriber has no results: each item runs once, and the next one follows.
EXPECTED = {
    "returns":   "done",
    "wrapped":   "done",   # it returns a coroutine
    "forks":     "done",   # its child calls sys.exit()
    "raises":    "dead",   # a program dies of a signal
    "cancelled": "dead",
    "exits":     "dead",
    "unfit":     "dead",   # its result cannot be stored
    "retry":     "again",
    "reject":    "dead",
    "timeout":   "dead",   # it takes a while to stop
    "stuck":     "dead",   # it times out, and never stops
    "sigterm":   "done",
    "grace":     "again",  # SIGTERM, and it outlasts the grace period
    "twice":     "again",  # a second SIGTERM
    "close":     "again",  # Ctrl-C, in more workers than crashes are forgiven
    "killed":    "again",
}
SHARING = tuple(EXPECTED)[:9]  # these ways need no worker of their own
CLOSES = 4

IMPOSSIBLE = (
    # clients, kinds, ways, reason
    (("run",), ("subscriber",), EXPECTED, "starling run --on needs a group"),
    (("cpp", "run"), KINDS, ("wrapped", "cancelled"), "only Python has coroutines"),
    (("cpp", "run"), KINDS, ("forks",), "only the Python runner outlives a fork in a handler"),
    (("cpp",), KINDS, ("exits",), "exit() ends the process, which is the way `killed`"),
    (("cpp",), KINDS, ("sigterm", "grace", "twice"), "the library handles no signals"),
    (("cpp",), KINDS, ("stuck",), "the handler runs on the program's own thread"),
    (("run",), KINDS, ("reject",), "an exit code rejects, which is the way `exits`"),
    (("cpp",), ("subscriber",), ("unfit", "retry", "reject"), "the handler returns nothing"),
    (CLIENTS, ("subscriber",), ("timeout", "stuck"), "a subscriber has no timeout"),
    (("cpp", "asyncio", "blocking"), ("mail",), ("timeout", "stuck"), "on_mail has no timeout"),
)


def why_impossible(client, kind, way):
    return next((reason for clients, kinds, ways, reason in IMPOSSIBLE
                 if client in clients and kind in kinds and way in ways), None)


async def until(what, probe):
    """Returns the first true value of `probe`, which may be a coroutine function."""
    try:
        async with asyncio.timeout(PATIENCE):
            while True:
                found = probe()
                if found := await found if asyncio.iscoroutine(found) else found:
                    return found
                await asyncio.sleep(0.05)
    except TimeoutError:
        raise AssertionError(f"waited in vain for {what}") from None


class Stage:
    """One handler with a name of its own, the processes that serve it, and the items sent to it."""

    def __init__(self, dev, mesh, client, kind, ways):
        self.dev, self.mesh, self.client, self.kind, self.ways = dev, mesh, client, kind, ways
        self.name = f"{client}-{kind}-{ways[0]}"
        self.log = dev.directory / self.name
        self.log.touch()
        self.limit = 2 if ways[0] in ("timeout", "stuck") else 0
        self.grace = 0.5 if ways[0] in ("grace", "stuck") else 3600
        self.process = None

    def words(self):
        common = [self.kind, self.name, self.log, str(self.limit)]
        if self.client == "cpp":
            return [sys.argv[1], *common]
        if self.client != "run":
            return [sys.executable, "-B", HERE / "worker.py", self.client, *common, str(self.grace)]
        options = {"skill": ["--skill", self.name],
                   "mail": ["--on-mail", "--as", self.name, "--attempts", "1"],
                   "group": ["--on", self.name, "--group", self.name, "--out", self.name + ".out",
                             "--attempts", "1", "--slots", "2"]}[self.kind]
        if self.limit:
            options += ["--run-limit", f"{self.limit}s"]
        return [self.dev.program, "run", *options, "--grace", f"{int(self.grace * 1000)}ms", "--",
                "sh", HERE / "worker.sh", self.log]

    async def start(self):
        with open(f"{self.log}.err", "a", encoding="utf-8") as errors:
            self.process = await asyncio.create_subprocess_exec(
                *self.words(), env={**self.dev.environment, "PYTHONPATH": str(self.dev.directory)},
                stdout=errors, stderr=errors)

        async def has_joined():
            return self.name in [each.group for each in await self.mesh.groups()]

        if self.kind == "group":  # starling run begins with the next event
            await until("the group", has_joined)

    async def ended(self):
        await until("the worker to exit", lambda: self.process.returncode is not None)
        return self.process.returncode

    def lines(self):
        return self.log.read_text().splitlines()

    async def begun(self, way, runs=1):
        await until(f"run {runs} of {way}", lambda: self.lines().count(f"begin {way}") >= runs)

    async def submit(self, way, subject):
        """Returns a probe that gives "ok" or "dead", once the item has ended."""
        mesh, data = self.mesh, f"way:{way}"
        if self.kind == "skill":
            more = {"run_limit": self.limit} if self.limit and way == subject else {}
            task = await mesh.offer(self.name, data, wait=False, attempts=1, **more)

            async def probe():
                info = await mesh.task(task.id)
                outcomes = [each["outcome"] for each in info.document["attempts"]]
                assert way == "killed" or "left" not in outcomes, f"counted as a crash: {outcomes}"
                return {"done": info.result, "dead": "dead"}.get(info.state)
        elif self.kind == "mail":  # a failed message delays only those of its sender
            id = f"{self.name}-{way}"
            await mesh.send(self.name, data, id=id, agent=subject)

            async def probe():
                message = await mesh.message(id, to=self.name)
                assert bool(message["failure"]) == (message["state"] == "undeliverable"), message
                return {"answered": "ok", "read": "none", "undeliverable": "dead"}.get(
                    message["state"])
        else:
            id = await mesh.publish(self.name, data, subject=subject)

            async def probe():
                if self.kind == "subscriber":
                    return f"begin {way}" in self.lines() and "ok"
                if id in [each.event.id for each in await mesh.dead_events(self.name)]:
                    return "dead"
                page = await mesh.request("GET", f"/v1/events/list?type={self.name}.out&from=start")
                return next((each["data"] for each in page["items"]
                             if each.get("causationid") == id), None)
        return probe

    async def disturb(self, way):
        """Does to the worker what the way needs, and replaces the worker if that ends it."""
        if way in SHARING or way == "timeout" or (way == "stuck" and self.client == "run"):
            return
        for round_ in range(1, CLOSES + 1 if way == "close" else 2):
            if round_ > 1:
                await self.start()
            await self.begun(way, round_)
            if way != "stuck":
                self.process.send_signal({"close": signal.SIGINT, "killed": signal.SIGKILL}
                                         .get(way, signal.SIGTERM))
            if way in ("sigterm", "twice"):
                await asyncio.sleep(0.01)  # two signals that are pending together count as one
                self.process.send_signal(signal.SIGTERM)  # as a parent forwards it
                await asyncio.sleep(1)
                assert self.process.returncode is None, "the worker did not drain"
            if way == "twice":
                self.process.send_signal(signal.SIGTERM)
            pathlib.Path(f"{self.log}.go").touch()
            code = await self.ended()
            assert way != "stuck" or code == 1, f"a stuck worker exited with {code}"
        if way == "sigterm":
            assert self.lines() == ["begin sigterm", "end sigterm"], "it took new work in a drain"
        pathlib.Path(f"{self.log}.healed").touch()
        await self.start()

    async def check(self, way):
        following = "after-" + way
        probes = [await self.submit(way, way)]
        await self.begun(way)
        probes.append(await self.submit(following, way))
        await self.disturb(way)
        results = [await until(f"the end of {way}", probe) for probe in probes]
        runs = self.lines().count(f"begin {way}")
        assert results[1] == "ok", f"the next item ended with {results[1]}"
        assert self.process.returncode is None, "the worker has exited"
        if way in SHARING or way == "timeout":
            own = [line for line in self.lines() if line.split()[1] in (way, following)]
            assert all(line.startswith("end") for line in own[1::2]), f"runs overlap: {own}"
        if self.kind == "subscriber":
            assert runs == 1 or way not in SHARING, f"{runs} runs"
            return
        found = {"dead": "dead", "ok": "done" if runs == 1 else "again"}
        # A crash uses a message's only attempt. In `starling run`, the program is the handler.
        is_spent = way == "killed" and self.kind == "mail" and self.client != "run"
        expected = "dead" if is_spent else EXPECTED[way]
        assert found.get(results[0]) == expected, f"{results[0]} after {runs} runs, not {expected}"

    async def play(self, places):
        """Returns the failures."""
        async with places:
            await self.start()
            try:
                ends = await asyncio.gather(*map(self.check, self.ways), return_exceptions=True)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    self.process.kill()
                await self.process.wait()
        said = pathlib.Path(f"{self.log}.err").read_text(errors="replace")[-600:]
        return [f"{self.client} {self.kind} {way}: {end!r}\n{said}"
                for way, end in zip(self.ways, ends, strict=True) if end is not None]


async def play_all(dev):
    cells = [cell for cell in itertools.product(CLIENTS, KINDS, EXPECTED)
             if set(sys.argv[2:]) <= set(cell)]
    possible = [cell for cell in cells if not why_impossible(*cell)]
    stages = {}
    for client, kind, way in possible:
        stages.setdefault((client, kind, way in SHARING or way), []).append(way)
    places = asyncio.Semaphore(16)  # most of them wait
    async with starling.connect("test", timeout=PATIENCE) as mesh:
        played = await asyncio.gather(*(Stage(dev, mesh, client, kind, ways).play(places)
                                        for (client, kind, _), ways in stages.items()))
    failures = list(itertools.chain(*played))
    print(*failures, sep="\n")
    print(f"handlers: {len(possible) - len(failures)} cells passed, {len(failures)} failed, "
          f"{len(cells) - len(possible)} cannot exist")
    return bool(failures) or not possible


if __name__ == "__main__":
    with contextlib.closing(PrivateMesh(nodes=1)) as one:
        os.environ.update(one.environment)
        # Compiled once, instead of by each of more than a hundred workers.
        compileall.compile_dir(shutil.copytree(PACKAGE / "starling", one.directory / "starling"),
                               quiet=1)
        sys.exit(asyncio.run(play_all(one)))
