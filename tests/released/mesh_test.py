"""The stored meshes of the releases without levels show everything, at once and a minute later.

    mesh_test.py [--kills N] [--seed N] [--later SECONDS] [--apart SECONDS]

Each mesh has three data directories, two of them from nodes that were killed. While the minute
passes, each opens N more times from fresh copies: every node's first start is killed within 300 ms,
and the second start shows everything.
"""
import argparse
import contextlib
import json
import os
import random
import shutil
import sys
import tarfile
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path.insert(0, HERE)

from asked import Kept, lacking  # noqa: E402  (the path above)
from fixed_date import DATE, on_fixed_date  # noqa: E402
from mesh import await_true, free_ports, must, say  # noqa: E402  (asked knows where it is)

FIRST_START = 0.3                    # seconds in which a kill comes
# By release: the file that holds what a command printed then. The first one lists the keys.
QUESTIONS = {
    "f58e42e": {"ls1.json": ["ls", ""], "tasks.json": ["task", "ls"], "dlq.json": ["dead", "ls"],
                "ship.json": ["decide", "show", "ship"],
                "leader.json": ["register", "get", "leader"],
                "conf.json": ["register", "get", "conf"]},
    "6ab1d7b": {"ls.json": ["ls", ""], "tasks.json": ["task", "ls"], "dead.json": ["dead", "ls"],
                "contracts.json": ["contract", "ls"], "groups.json": ["group", "ls"],
                "history.json": ["history", "plan/0"], "policy.json": ["policy", "show"],
                "mail.json": ["mail", "ls", "--as", "reviewer"],
                "register.json": ["register", "get", "conf"],
                "events.jsonl": ["event", "tail", "--from", "start", "--once"]},
}


def stored(release, name):
    return os.path.join(HERE, f"mesh-{release}", name)


def events_in(text):
    return {event["id"]: event for event in map(json.loads, text.splitlines())}


def document(release, name):
    with open(stored(release, name), encoding="utf-8") as file:
        return events_in(file.read()) if name.endswith(".jsonl") else json.load(file)


def moved_mesh(root):
    """The mesh file with addresses that are free now."""
    path = os.path.join(root, "mesh.json")
    with open(path, encoding="utf-8") as file:
        mesh = json.load(file)
    for member, port in zip(mesh["members"], free_ports(len(mesh["members"])), strict=True):
        member["addresses"] = [f"127.0.0.1:{port}"]
    with open(path, "w", encoding="utf-8") as file:
        json.dump(mesh, file)
    return path


def lacks_answer(release, node, name, words):
    """What the node does not show of one stored answer, a line each."""
    before = document(release, name)
    if name.endswith(".jsonl"):
        now = events_in(must(*words, "--node", f"unix:{node.socket}", "-o", "jsonl"))
    else:
        now = node.told(*words)
    if name == "tasks.json" and release == "6ab1d7b":  # a task that is done expires after a day
        shown = {task["id"] for task in now["items"]}
        before["items"] = [task for task in before["items"]
                           if task["state"] != "done" or task["id"] in shown]
    # The answers are those of n1, and each node gives events offsets of its own.
    return [f"{release} {node.name} {name}{line}" for line in lacking(before, now)
            if node.name == "n1" or ".place: " not in line]


def lacks_history(release, node):
    """Keys whose newest change is not in their history."""
    entries = document(release, next(iter(QUESTIONS[release])))["items"]
    return [f"{release} {node.name} history {entry['key']}" for entry in entries
            if entry["version"] not in [change["version"] for change in
                                        node.get("/v1/history/" + entry["key"])["items"]]]


def check_whole(release, nodes):
    last = []

    def whole():
        last[:] = [line for node in nodes for name, words in QUESTIONS[release].items()
                   for line in lacks_answer(release, node, name, words)]
        return not last
    try:
        await_true(whole, "the same answers of all nodes")
        last[:] = [line for node in nodes for line in lacks_history(release, node)]
        assert not last, "changes are missing"
    finally:
        print(*last, sep="\n", end="\n" if last else "")


def kill_first_start(nodes, moments):
    """Starts all, and kills each at its moment."""
    began = time.monotonic()
    for node in nodes:
        node.start()
    for moment, node in sorted(zip(moments, nodes), key=lambda each: each[0]):
        time.sleep(max(0.0, began + moment - time.monotonic()))
        node.kill()


@contextlib.contextmanager
def opened(release, moments=(), date=DATE, archive="nodes.tar.gz", apart=0):
    """Running nodes on fresh copies, after a first start that was killed at these moments."""
    root = tempfile.mkdtemp(prefix="starling-released-")
    nodes = [Kept(root, name) for name in ("n1", "n2", "n3")]
    try:
        with tarfile.open(stored(release, archive)) as file:
            file.extractall(root)
        if os.path.exists(stored(release, "mesh.json")):  # later archives include it
            shutil.copyfile(stored(release, "mesh.json"), os.path.join(root, "mesh.json"))
        mesh = moved_mesh(root)
        prefix = on_fixed_date(root, date) if date else []
        for node in nodes:
            node.mesh_file, node.prefix = mesh, prefix
        if moments:
            kill_first_start(nodes, moments)
        for node in nodes:
            time.sleep(0 if node is nodes[0] else apart)
            node.start()
        for node in nodes:
            node.wait_ready()
        yield nodes
    finally:
        for node in nodes:
            if node.process is not None:
                node.kill()
        shutil.rmtree(root)


def add_apart_option(parser):
    parser.add_argument("--apart", type=float, default=0, metavar="SECONDS",
                        help="wait this long between the starts of two nodes")


def main():
    words = argparse.ArgumentParser(description=__doc__,
                                    formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("--kills", type=int, default=5)
    words.add_argument("--seed", type=int, default=1)
    words.add_argument("--later", type=float, default=60)
    add_apart_option(words)
    args = words.parse_args()
    releases = list(QUESTIONS)
    draw = random.Random(args.seed)
    with contextlib.ExitStack() as stack:
        meshes = {release: stack.enter_context(opened(release, apart=args.apart))
                  for release in releases}
        later = time.monotonic() + args.later
        for release, nodes in meshes.items():
            check_whole(release, nodes)
        for release in releases * args.kills:
            moments = [draw.uniform(0, FIRST_START) for _ in range(3)]
            say(check="killed_first_start", release=release,
                moments_ms=[round(each * 1000) for each in moments])
            with opened(release, moments, apart=args.apart) as nodes:
                check_whole(release, nodes)
        time.sleep(max(0.0, later - time.monotonic()))
        for release, nodes in meshes.items():
            say(check="still_whole", release=release)
            check_whole(release, nodes)
    return 0


if __name__ == "__main__":
    sys.exit(main())
