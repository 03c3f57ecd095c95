#!/usr/bin/env python3
"""Twelve robots, two of them behind NAT, on a network that loses 5 % of its packets.

The fleet splits into three groups without a quorum, changes its addresses, and meets again. Then
it is switched off one by one, and on in another order. This takes minutes, so it runs nightly.
"""

import contextlib
import itertools
import json
import os
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
import sandbox
from fleet import FleetCase, main
from mesh import await_true, must, say
from starling import Error

PATIENCE = 180


class Robot:
    """Keeps writing, offering and locking at one host, and notes what was acknowledged."""

    def __init__(self, host):
        self.host = host
        self.written, self.results, self.holds = {}, {}, []
        self.numbers = itertools.count()

    def start(self):
        self.stopping = threading.Event()
        self.mesh = self.host.connect()
        self.mesh.skill("carry", slots=4)(lambda _: [self.host.name, next(self.numbers)])
        jobs = ((self.pose, 0.2), (self.write, 0.5), (self.offer, 0.5), (self.lock, 1))
        self.threads = [threading.Thread(target=self.repeat, args=job, daemon=True) for job in jobs]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.mesh.close()

    def repeat(self, job, pause):
        while not self.stopping.wait(pause):
            with contextlib.suppress(Error):
                job(next(self.numbers))

    def pose(self, number):
        self.mesh.set(f"pose/{self.host.name}", number)

    def write(self, number):
        key = f"log/{self.host.name}/{number}"
        self.mesh.set(key, number)
        self.written[key] = number

    def offer(self, number):
        key = f"{self.host.name}-{number}"
        task = self.mesh.offer("carry", id=key, quorum=False, wait=False)
        self.results[task.id] = self.mesh.result(task.id, timeout=5)

    def lock(self, _):
        with self.mesh.lease("door", timeout=5) as lease:
            began = time.monotonic()
            time.sleep(0.05)
            self.holds.append((began, time.monotonic(), lease.fence))

    def sees(self, robots):
        return all(self.mesh.get(f"pose/{each.host.name}") for each in robots)


class Story(FleetCase):
    def wait(self, condition, what):
        began = time.monotonic()
        await_true(condition, what, PATIENCE)
        say(check=what, seconds=time.monotonic() - began)

    def works(self, what, groups, locks):
        """Each robot finishes tasks, sees its group's poses, and locks if it has a quorum."""
        before = {each: (len(each.results), len(each.holds)) for group in groups for each in group}
        waiting = {(each, tuple(group)) for group in groups for each in group}

        def progressed():
            for robot, group in list(waiting):
                tasks, holds = before[robot]
                has_worked = len(robot.results) >= tasks + 10 and len(robot.holds) >= holds + locks
                if has_worked and robot.sees(group):
                    waiting.remove((robot, group))
            return not waiting

        self.wait(progressed, what)

    def gather(self):
        relays = [self.add_relay(), self.add_relay()]
        for _ in range(8):
            self.add()
        relays[0].shows(ready=True)
        guests = [self.add_guest(relays), self.add_guest(relays)]
        for host in self.hosts:
            host.lose(5)
        wanted = {"alive": 12, "voters_available": 5}.items()
        self.wait(lambda: all(wanted <= host.status().items() for host in self.hosts), "joined")
        policy = Path(self.folder, "policy.json")
        policy.write_text(json.dumps({"records": {"pose/": {"volatile": True, "ttl": "2s"}}}))
        must("apply", str(policy), "--node", relays[0].name, "--timeout", "30s")
        return relays, guests

    def split(self, relays, guests):
        """Gives no group more than two voters, and each guest one of its relays."""
        groups = [[relays[0], guests[0]], [relays[1], guests[1]], []]
        votes = {host: host.status()["voter"] for host in self.hosts}
        for host in sorted(self.hosts[2:10], key=votes.get, reverse=True):
            weight = votes.get if votes[host] else bool
            min(groups, key=lambda group: sum(map(weight, group))).append(host)
        for bridge, group in enumerate(groups):
            self.assertLessEqual(sum(map(votes.get, group)), 2)
            for host in group:
                sandbox.Networks.move(host.number, bridge)
        return groups

    def test_the_fleet_loses_nothing(self):
        relays, guests = self.gather()
        robots = {host: Robot(host) for host in self.hosts}
        fleet = list(robots.values())
        for robot in fleet:
            robot.start()
        self.works("together", [fleet], locks=1)

        groups = [[robots[host] for host in group] for group in self.split(relays, guests)]
        self.wait(lambda: all(host.status()["alive"] < 7 for host in self.hosts), "split")
        self.works("apart", groups, locks=0)
        for host in self.hosts[2:]:
            host.renumber(f"10.77.0.{100 + host.number}")
        time.sleep(3)  # longer than the old poses live
        self.works("renumbered", groups, locks=0)
        for host in self.hosts:
            sandbox.Networks.move(host.number, 0)
        self.works("reunited", [fleet], locks=1)

        seed = random.randrange(1 << 32)
        say(check="order", seed=seed)
        order = random.Random(seed)
        for robot in order.sample(fleet, 12):
            robot.stop()
            self.assertEqual(robot.host.stop(), 0)
        for robot in order.sample(fleet, 12):
            robot.host.start(self.secret, *robot.host.options)
            await_true(robot.host.status)
            robot.start()
        self.works("switched on", [fleet], locks=1)
        for robot in fleet:
            robot.stop()
        self.judge(fleet)

    def judge(self, fleet):
        written = {key: value for robot in fleet for key, value in robot.written.items()}
        for robot in fleet:
            with robot.host.connect() as mesh:
                for key, value in written.items():
                    await_true(lambda: mesh.get(key).value == value, key, PATIENCE)  # noqa: B023
                with ThreadPoolExecutor(16) as pool:
                    results = list(pool.map(mesh.result, robot.results))
                self.assertEqual(results, list(robot.results.values()))
        holds = sorted(hold for robot in fleet for hold in robot.holds)
        for earlier, later in itertools.pairwise(holds):
            self.assertLess(earlier[1], later[0])
            self.assertLess(earlier[2], later[2])
        tasks = sum(len(robot.results) for robot in fleet)
        say(check="story", writes=len(written), tasks=tasks, locks=len(holds))


if __name__ == "__main__":
    main()
