"""The tasks that a release left half done finish with this version, and repeat no effect.

    tasks_test.py [--apart SECONDS] [RELEASE...]

It needs the Python of build/python, and the TypeScript package that scripts/python compiles.
"""
import argparse
from pathlib import Path

from mesh_test import ROOT, add_apart_option, opened
from stored_tasks import TASKS, effects, workers
from work_test import expect, starling

PATIENCE = 180  # seconds


def check(release: str, apart: float) -> None:
    tasks = TASKS[release]
    with opened(release, archive="tasks.tar.gz", apart=apart) as nodes:
        node = nodes[1]  # the release's workers used the first
        node.told("upgrade", "finish")  # today's workers wait for it
        # A node drops expired ids when it gets a new one. Then only receipts prevent a repetition.
        node.told("set", "other", "1", "--id", "other")
        with (workers(release, node, Path(ROOT)),
              starling.connect_sync("auditor", node=f"unix:{node.socket}",
                                    timeout=PATIENCE) as mesh):
            mesh.publish("gate.opened")
            for key, task in tasks.items():
                expect(key, mesh.result(key, timeout=PATIENCE), task.result)
            if "receipt" in tasks:
                expect("counter", mesh.get("booked").value, 9)
                expect("strict key", mesh.get("books/total", latest=True).value, 9)
                expect("mail", [each["data"] for each in mesh.messages(unread=True)], [9])
        wanted = sorted(x for task in tasks.values() for x in task.before + task.after)
        assert effects(node) == wanted, f"the effects are {effects(node)}, expected {wanted}"
    print(f"{release}: {len(tasks)} tasks finished, with {len(wanted)} effects")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("releases", nargs="*", metavar="RELEASE", default=list(TASKS))
    add_apart_option(parser)
    options = parser.parse_args()
    for release in options.releases:
        if release not in TASKS:
            parser.error(f"unknown release {release}; expected {' or '.join(TASKS)}")
        check(release, options.apart)


if __name__ == "__main__":
    main()
