"""The tasks that a release left half done finish with this version, and repeat no effect.

The concurrent writes of stored_keys.py are in the same archive, so it checks them too.

    tasks_test.py [--apart SECONDS] [RELEASE...]

It needs the Python of build/python, and the TypeScript package that scripts/python compiles.
"""
import argparse
from pathlib import Path

import stored_keys
from asked import Kept
from mesh import await_true
from mesh_test import ROOT, add_apart_option, opened
from stored_tasks import TASKS, WITHOUT_BUILDS, effects, workers
from work_test import expect, starling

PATIENCE = 180  # seconds


def accept_python_tasks(node: Kept) -> None:
    """The unchanged TypeScript worker needs no acceptance, and `rename` has a stored one."""
    skills = {"fallback", "subtasks", "pack", "save", "receipt", "pydantic-ai", "openai-agents"}
    await_true(lambda: any(skills <= set(each["skills"]) for each in node.told("agents")["items"]),
               "the Python worker", PATIENCE)
    for skill in sorted(skills):
        expect(skill, node.told("task", "accept", "--skill", skill)["tasks"], 1)


def id_of(node: Kept, skill: str) -> str:
    (task,) = node.told("task", "ls", "--skill", skill)["items"]
    return task["id"]


def check(release: str, apart: float) -> None:
    tasks = TASKS[release]
    with opened(release, archive="tasks.tar.gz", apart=apart) as nodes:
        node = nodes[1]  # the release's workers used the first
        if release in stored_keys.RELEASES:
            stored_keys.check(nodes, *stored_keys.PREFIXES)
        node.told("upgrade", "finish")
        # A node drops expired ids when it gets a new one. Then only receipts prevent a repetition.
        node.told("set", "other", "1", "--id", "other")
        node.told("set", "stage", "audited")  # a repeated step must not overwrite this
        with (workers(release, node, Path(ROOT)),
              starling.connect_sync("auditor", node=f"unix:{node.socket}",
                                    timeout=PATIENCE) as mesh):
            if release not in WITHOUT_BUILDS:
                accept_python_tasks(node)
            mesh.publish("gate.opened")
            for skill, task in tasks.items():
                name = skill if task.has_key else id_of(node, skill)
                expect(skill, mesh.result(name, timeout=PATIENCE), task.result)
            if "receipt" in tasks:
                expect("counter", mesh.get("booked").value, 9)
                expect("strict key", mesh.get("books/total", latest=True).value, 9)
                expect("mail", [each["data"] for each in mesh.messages(unread=True)], [9])
                expect("shared key", mesh.get("stage").value, "audited")
        wanted = sorted(x for task in tasks.values() for x in task.before + task.after)
        assert effects(node) == wanted, f"the effects are {effects(node)}, expected {wanted}"
        if release in stored_keys.RELEASES:
            stored_keys.check(nodes, *stored_keys.PREFIXES)
            stored_keys.check_further_writes(nodes)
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
