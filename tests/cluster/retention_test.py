"""Five nodes take ten times the events that they may keep: disk and memory stay within the budget.

    retention_test.py [--budget MIB] [--times N] [--size BYTES]

    five publishers ──> all nodes keep the latest events, and drop the oldest
    a group whose only member left ──> holds events up to twice the budget, then is told of the rest

The budget is that of events: a quarter of --history-size. The long form is --budget 4 --size 2000;
without options it takes some ten seconds.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from mesh import Mesh, UnixConnection, ask, await_true, say

MIB = 1024 * 1024
PART = 4                             # of the history's bytes, for events
HOLDS = 3                            # times its budget, with what a group holds and the last volume
SPARE = 64 * MIB                     # what files may take beside the logs
GROWS = 16 * MIB                     # memory of a node, from the third retention on
AT_ONCE = 8                          # requests of each publisher
GROUP = "/v1/groups/late/serve?type=soak.*&agent=late&from=start"


def publish(node, number, size):
    """Until two nodes have it; who gets no answer says it again."""
    body = json.dumps({"type": "soak.event", "id": f"{node.name}-{number}", "subject": node.name,
                       "data": f"{number}/".ljust(size, "x"), "agent": node.name})
    status, text = ask(node.socket, "/v1/events", "POST", body)
    assert status == 200, f"{node.name}: {status} {text}"


def metric(node, name):
    _, text = ask(node.socket, "/metrics")
    lines = (line.split() for line in text.splitlines())
    return int(next(float(words[1]) for words in lines if words and words[0] == name))


def memory_bytes(node):
    with open(f"/proc/{node.process.pid}/statm", encoding="utf-8") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def keeps_freed_memory(node):
    """The address sanitizer does, to find who uses it: then its size says nothing of the node."""
    with open(f"/proc/{node.process.pid}/maps", encoding="utf-8") as file:
        return "libasan" in file.read()


def file_bytes(node):
    total = 0
    for folder, _, names in os.walk(node.directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(folder, name))
    return total


class Stream:
    """What a node tells a client for as long as it listens: (name, document)."""

    def __init__(self, node, target):
        self.connection = UnixConnection(node.socket, timeout=None)
        self.connection.request("GET", target)
        self.answer = self.connection.getresponse()

    def __iter__(self):
        name = ""
        for line in self.answer:
            if line.startswith(b"event: "):
                name = line[7:].strip().decode()
            elif line.startswith(b"data: "):
                yield name, json.loads(line[6:])

    def close(self):
        self.connection.close()


def latest(node, count):
    """The numbers of the last events of each publisher that this node has."""
    stream, found = Stream(node, "/v1/events/stream?type=soak.*&from=start"), {}
    for name, document in stream:
        if name == "caught_up":
            break
        if name == "event":
            found.setdefault(document["subject"], []).append(int(document["data"].split("/")[0]))
    stream.close()
    return {subject: sorted(numbers)[-count:] for subject, numbers in found.items()}


def join_once(node):
    """The group exists from here on, and nobody handles its events."""
    stream = Stream(node, GROUP)
    assert next(iter(stream))[0] == "member"
    stream.close()


class Soak:
    def __init__(self, mesh, args):
        self.mesh, self.args = mesh, args
        self.each = args.times * args.budget * MIB // args.size // len(mesh.nodes)
        self.most = {"kept": 0, "files": 0, "memory": 0}
        self.early = 0               # memory when three retentions were published

    def look(self):
        for node in self.mesh.nodes:
            for name, value in (("kept", metric(node, "starling_events_kept_bytes")),
                                ("files", file_bytes(node)), ("memory", memory_bytes(node))):
                self.most[name] = max(self.most[name], value)

    def part(self, pool, begin, end):
        jobs = [pool.submit(publish, node, number, self.args.size)
                for number in range(begin, end) for node in self.mesh.nodes]
        for job in jobs:
            job.result()
        self.look()

    def run(self):
        join_once(self.mesh.nodes[0])
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE * len(self.mesh.nodes)) as pool:
            for step in range(self.args.times):
                if step == 3:
                    self.early = self.most["memory"]
                self.part(pool, self.each * step // self.args.times,
                          self.each * (step + 1) // self.args.times)
        took = time.monotonic() - began
        self.check(took)

    def check(self, took):
        wanted = list(range(self.each))[-10:]
        for node in self.mesh.nodes:
            await_true(lambda node=node: latest(node, 10) == {
                each.name: wanted for each in self.mesh.nodes}, f"the latest events at {node.name}")
        budget = self.args.budget * MIB
        say(check="retention", events=self.each * len(self.mesh.nodes), budget=budget,
            published=self.args.times * budget, most_kept=self.most["kept"],
            most_file_bytes=self.most["files"], memory_early=self.early,
            memory_most=self.most["memory"], took_s=round(took))
        assert self.most["kept"] <= HOLDS * budget, "too many events are kept"
        assert self.most["files"] <= (PART + HOLDS) * budget + SPARE, "the files are too large"
        assert (self.most["memory"] <= self.early + GROWS
                or keeps_freed_memory(self.mesh.nodes[0])), "memory grows with what was published"


def main():
    words = argparse.ArgumentParser(description=__doc__,
                                    formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("--budget", type=int, default=1)
    words.add_argument("--times", type=int, default=10)
    words.add_argument("--size", type=int, default=8000)
    args = words.parse_args()
    mesh = Mesh(5, started=False)
    for node in mesh.nodes:
        node.words = ["--history-size", f"{PART * args.budget}M"]
        node.log_level = "info"
    with mesh:
        mesh.start(mesh.nodes)
        Soak(mesh, args).run()
    return 0


if __name__ == "__main__":
    sys.exit(main())
