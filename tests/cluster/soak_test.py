"""Five nodes write ten times what their logs may take, under harm, and lose nothing.

    soak_test.py [--budget MIB] [--times N] [--rounds N] [--seed N]

    every round:  each node's writer ── its part of the batches, each until it is acknowledged
                  meanwhile ── kill -9 of a node, or a cut between two; ann is cut off throughout
    at the end:   ann comes back, and is killed while it takes its snapshot

The long form is --budget 16 --rounds 40; without options it takes some twenty seconds.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import sys
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from mesh import Mesh, UnixConnection, ask, await_true, say

MIB = 1024 * 1024
SPARE = 64 * MIB                     # what files may take beside live values and log
SLOTS = 300                          # keys that each writer overwrites, for each MiB of the budget
LEGACY = 250                         # keys that were there before, each for one writer to delete
LONG_VALUE = 20_000
WITHIN = 60                          # seconds for a write to be answered, and for nodes to agree


class Writer:
    """Writes through one node and knows what must be there in the end."""

    def __init__(self, node, number, args):
        self.node, self.slots = node, range(SLOTS * args.budget)
        self.random = random.Random(f"{args.seed}/{node.name}")
        self.sent = self.batches = 0
        self.values = {}             # key -> value, None: deleted; nobody else writes these keys
        self.counted = collections.Counter()
        self.elements = collections.defaultdict(set)
        self.legacy = [f"legacy/{i}" for i in range(LEGACY) if i % 5 == number]
        self.deaths = 0              # odd while the node is dead or starts
        self.slowest = 0.0

    def write_bytes(self, count):
        """Batches of so many bytes of keys and values together."""
        end = self.sent + count
        while self.sent < end:
            self.batches += 1
            steps = self.steps()
            self.write(steps)
            self.sent += sum(len(step["key"]) + len(str(step.get("value", ""))) for step in steps)

    def steps(self):
        draw = self.random
        steps = []
        for slot in draw.sample(self.slots, 60):
            key = f"{self.node.name}/{slot}"
            dropped = self.values.get(key) is not None and draw.random() < 0.3
            value = None if dropped else f"{self.batches}/" + "x" * draw.randrange(200)
            steps.append(self.gives(key, value))
        if draw.random() < 0.2:
            text = f"{self.batches}/".ljust(LONG_VALUE, "y")
            steps.append(self.gives(f"{self.node.name}/long/{draw.randrange(5)}", text))
        if self.legacy:
            steps.append(self.gives(self.legacy.pop(), None))
        counter, amount = f"count/{draw.randrange(5)}", draw.randint(-3, 9)
        self.counted[counter] += amount
        steps.append({"action": "add", "key": counter, "amount": amount})
        tags = f"tags/{draw.randrange(3)}"
        element = f"{self.node.name}-{draw.randrange(20)}"
        action = "remove" if element in self.elements[tags] else "insert"
        (self.elements[tags].discard if action == "remove" else self.elements[tags].add)(element)
        steps.append({"action": action, "key": tags, "value": element})
        steps.append({"action": "set", "key": f"shared/{draw.randrange(50)}",
                      "value": f"{self.node.name}/{self.batches}"})
        return steps

    def gives(self, key, value):
        self.values[key] = value
        return {"action": "del", "key": key} if value is None else {
            "action": "set", "key": key, "value": value}

    def write(self, steps):
        """Repeats the batch until it is acknowledged; only a dead node may leave it unanswered."""
        body = json.dumps({"steps": steps, "agent": self.node.name, "reason": "soak",
                           "id": f"{self.node.name}-{self.batches}"})
        began = time.monotonic()
        while True:
            deaths = self.deaths
            try:
                status, text = self.post(body)
                assert status == 200, f"{self.node.name} refused a write: {status} {text}"
                break
            except (OSError, http.client.HTTPException) as failure:
                dead = deaths % 2 or self.deaths != deaths
                assert dead, f"{self.node.name} lives and did not answer: {failure!r}"
                time.sleep(0.01)
        if deaths == self.deaths and deaths % 2 == 0:
            self.slowest = max(self.slowest, time.monotonic() - began)

    def post(self, body):
        connection = UnixConnection(self.node.socket, timeout=WITHIN)
        with contextlib.closing(connection):
            connection.request("POST", "/v1/state", body=body)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()


# ---------------------------------------------------------------- what a node holds
def listed(node):
    """(key, type) -> (value, version) of everything."""
    found, after = {}, ""
    while True:
        page = node.get("/v1/state?after=" + urllib.parse.quote(after, safe=""))
        for entry in page["items"]:
            value = entry["value"]
            found[entry["key"], entry["type"]] = (
                sorted(value) if entry["type"] == "set" else value, entry["version"])
        if not page["more"]:
            return found
        after = page["items"][-1]["key"]


def expected(writers):
    """(key, type) -> value, None: absent; of the keys with only one possible value."""
    wanted = {(key, "lww"): value for writer in writers for key, value in writer.values.items()}
    counted, elements = collections.Counter(), collections.defaultdict(set)
    for writer in writers:
        counted.update(writer.counted)
        for key, own in writer.elements.items():
            elements[key] |= own
    wanted.update({(key, "counter"): total for key, total in counted.items()})
    wanted.update({(key, "set"): sorted(own) or None for key, own in elements.items()})
    return wanted


def differences(one, other):
    """Some of the keys that two mappings hold differently, in short."""
    differing = [key for key in sorted(one.keys() | other.keys()) if one.get(key) != other.get(key)]
    return len(differing), [f"{key}: {str(one.get(key))[:80]} and {str(other.get(key))[:80]}"
                            for key in differing[:5]]


def await_agreement(mesh, writers):
    """Until all nodes hold the same, which must be what was acknowledged; gives it."""
    last = []

    def equal():
        held = [listed(node) for node in mesh.nodes]
        last[:] = [f"{mesh.nodes[0].name} and {node.name}: {differences(held[0], each)}"
                   for node, each in zip(mesh.nodes[1:], held[1:]) if each != held[0]]
        return not last and held[0]
    try:
        held = await_true(equal, "the same state everywhere", WITHIN)
    except AssertionError:
        print(*last, sep="\n", flush=True)
        raise
    wanted = expected(writers)
    found = {key: held[key][0] if key in held else None for key in wanted}
    assert found == wanted, f"acknowledged and held: {differences(wanted, found)}"
    return held


def file_bytes(node):
    total = 0
    for folder, _, names in os.walk(node.directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(folder, name))
    return total


# ---------------------------------------------------------------- harm
def cut(node, peer, on=True):
    """Nothing passes between the two while one of them says so."""
    body = json.dumps({"peer": peer.id, "cut": on})
    status, text = ask(node.socket, "/v1/disturb", "POST", body)
    assert status == 200, text


class Soak:
    """The mesh, its writers and what is measured."""

    def __init__(self, mesh, args):
        self.mesh, self.args = mesh, args
        self.random = random.Random(args.seed)
        self.writers = [Writer(node, i, args) for i, node in enumerate(mesh.nodes)]
        self.most_bytes = self.most_history = self.kills = self.cuts = 0

    def restart(self, writer):
        writer.deaths += 1
        writer.node.kill()
        time.sleep(self.random.uniform(0, 0.5))
        writer.node.start().wait_ready(WITHIN)
        writer.deaths += 1
        self.kills += 1

    def harm(self):
        """Something that two of the others get over; ann stays cut off."""
        one, other = self.random.sample(self.writers[1:], 2)
        if self.random.random() < 0.5:
            self.restart(one)
        else:
            cut(one.node, other.node)
            time.sleep(self.random.uniform(0.5, 1.5))
            cut(one.node, other.node, False)
            self.cuts += 1

    def round(self, pool):
        part = self.args.times * self.args.budget * MIB // self.args.rounds // len(self.writers)
        writing = [pool.submit(writer.write_bytes, part) for writer in self.writers]
        self.harm()
        for each in writing:
            each.result()
        self.measure()

    def measure(self):
        self.most_bytes = max(self.most_bytes, *map(file_bytes, self.mesh.nodes))
        self.most_history = max(self.most_history, *(node.status()["history_bytes"]
                                                     for node in self.mesh.nodes))

    def run(self):
        ann = self.mesh.nodes[0]
        steps = [{"action": "set", "key": f"legacy/{i}", "value": i} for i in range(LEGACY)]
        self.writers[0].write(steps)
        await_true(lambda: all(len(listed(node)) == LEGACY for node in self.mesh.nodes),
                   "what was there before")
        for peer in self.mesh.nodes[1:]:
            cut(ann, peer)
        with concurrent.futures.ThreadPoolExecutor(len(self.writers)) as pool:
            for _ in range(self.args.rounds):
                self.round(pool)
        for peer in self.mesh.nodes[1:]:
            cut(ann, peer, False)
        await_true(lambda: ann.lines("crdt.snapshot_begun"), "ann to get a snapshot", WITHIN)
        self.restart(self.writers[0])
        held = await_agreement(self.mesh, self.writers)
        self.measure()
        self.check(held)
        for writer in self.writers:
            self.restart(writer)
        assert await_agreement(self.mesh, self.writers) == held, "a start changed something"

    def check(self, held):
        live = sum(len(key) + len(json.dumps(value)) for (key, _), (value, _) in held.items())
        say(check="soak", keys=len(held), live_bytes=live, budget=self.args.budget * MIB,
            written=sum(writer.sent for writer in self.writers), kills=self.kills, cuts=self.cuts,
            most_file_bytes=self.most_bytes, most_history_bytes=self.most_history,
            snapshots=sum(len(node.lines("crdt.snapshot_came")) for node in self.mesh.nodes),
            slowest_write_ms=round(max(writer.slowest for writer in self.writers) * 1000))
        assert self.most_bytes <= live + self.args.budget * MIB + SPARE, "the files are too large"


def main():
    words = argparse.ArgumentParser(description=__doc__,
                                    formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("--budget", type=int, default=1)
    words.add_argument("--times", type=int, default=10)
    words.add_argument("--rounds", type=int, default=5)
    words.add_argument("--seed", type=int, default=1)
    args = words.parse_args()
    mesh = Mesh(5, started=False)
    for node in mesh.nodes:
        node.words = ["--trials", "--history-size", f"{args.budget}M"]
        node.log_level = "info"
    with mesh:
        mesh.start(mesh.nodes)
        Soak(mesh, args).run()
    return 0


if __name__ == "__main__":
    sys.exit(main())
