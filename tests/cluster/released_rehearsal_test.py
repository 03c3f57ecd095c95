"""The stored nodes of each release can be rehearsed: they show their data, and complete their work.

    released_rehearsal_test.py [RELEASE...]

A journal is restored as a disk snapshot is, so no released program is needed to write a backup.
"""
import asyncio
import os
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import datetime

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../released"))
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../python"))

import starling
import work_test
from asked import Kept
from fixed_date import DATE, on_fixed_date
from mesh import must
from mesh_test import QUESTIONS, document, stored


@contextmanager
def rehearsed(release: str, date: datetime, index: int = 0) -> Iterator[Kept]:
    with tempfile.TemporaryDirectory(prefix="starling-released-") as root:
        with tarfile.open(stored(release, "nodes.tar.gz")) as archive:
            archive.extractall(root)
        node = Kept(root, "copy")
        journal = os.path.join(root, f"n{index + 1}", "journal.db")
        must("restore", journal, "--dir", node.directory, "--rehearse")
        node.prefix = on_fixed_date(root, date)
        node.start()
        try:
            node.wait_ready()
            yield node
        finally:
            node.kill()


def check_keys(release: str) -> None:
    before = document(release, next(iter(QUESTIONS[release])))["items"]
    with rehearsed(release, DATE) as node:
        now = {each["key"]: each.get("value") for each in node.told("ls", "")["items"]}
        for each in before:
            work_test.expect(each["key"], now[each["key"]], each.get("value"))


async def complete_work_of_level_14(node: Kept, mesh: starling.Mesh,
                                    release: work_test.Release) -> None:
    """The key of a task without a quorum is valid only at its own node, so its id is used."""
    with suppress(starling.TaskNotFound):
        await work_test.complete_work_of_level_14(mesh, release)
    (task,) = node.told("task", "ls", "--skill", "mow")["items"]
    work_test.expect("task without a quorum", await mesh.result(task["id"]), "LAWN")
    work_test.expect("last task of the queue", await mesh.result("bulk-1499"), -1499)


async def check_work(name: str) -> None:
    release = work_test.RELEASES[name]
    with rehearsed(name, release.date, release.worker_node) as node:
        async with work_test.client_of(node) as mesh:
            work_test.expect("level", (await mesh.upgrade_status()).level, work_test.LOWEST_LEVEL)
            (share,) = node.told("limit", "show", "credit")["shares"]
            node.told("limit", "reconcile", "credit", share["node"], "380")
            await work_test.read_lasting(mesh, release)
            await work_test.read_retained(mesh, release)
            await work_test.read_results(mesh, release)
        node.told("upgrade", "finish")
        async with work_test.client_of(node, work_test.WORKER) as mesh:
            if release.level >= 14:
                await complete_work_of_level_14(node, mesh, release)
            await work_test.complete_work(mesh, release)
            if release.level >= 15:
                await work_test.complete_work_of_level_15(mesh)


def main() -> None:
    for release in sys.argv[1:] or [*QUESTIONS, *work_test.RELEASES]:
        if release in QUESTIONS:
            check_keys(release)
        else:
            asyncio.run(check_work(release))
        print(f"{release}: passed")


if __name__ == "__main__":
    main()
