"""Backups that are taken while large values are written restore whole. --backups sets how many."""

from __future__ import annotations

import asyncio
import itertools
import json
import os
import shutil
from pathlib import Path

import pytest
from recovery_nodes import Node, must

from starling.testing import PrivateMesh

KEYS = [f"doc/{number}" for number in range(4)]
TEXT = os.urandom(1_000_000).hex()
PATIENCE = 120


async def back_up_under_writes(nodes: PrivateMesh, file: Path, number: int) -> None:
    """Node 2 writes, so the values reach the node of the backup after their records."""
    versions, stop = itertools.count(), asyncio.Event()
    async with nodes.connect("writer", node=2, timeout=PATIENCE) as mesh:

        async def write(key: str, copies: int = 1) -> None:
            value = f"{key} {number} {next(versions)} {TEXT}"
            await mesh.set(key, value, copies=copies, timeout=PATIENCE)

        async def overwrite(key: str) -> None:
            while not stop.is_set():
                await write(key)
                await asyncio.sleep(0.05)

        await asyncio.gather(*(write(key, 3) for key in KEYS))
        writers = asyncio.gather(*map(overwrite, KEYS))
        await asyncio.sleep(0.2)
        node = nodes.address((1, 3)[number % 2])
        done = await asyncio.to_thread(nodes.run, "backup", str(file), "--json", "--node", node)
        stop.set()
        await writers
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["complete"]


def check_restored(file: Path, number: int) -> None:
    node = Node(file.with_suffix(".d"))
    must("restore", file, "--dir", node.directory, "--rehearse")
    node.start()
    try:
        node.wait_for(ready=True)
        with node.connect() as mesh:
            for key in KEYS:
                name, written, _, text = mesh.get(key).value.split()
                assert (name, int(written), text == TEXT) == (key, number, True)
    finally:
        node.kill()
    shutil.rmtree(node.directory)
    file.unlink()


def test_each_backup_is_complete_and_restores_whole(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> None:
    count, place = request.config.getoption("--backups"), tmp_path_factory.mktemp("b")
    # A backup also holds the values of the last minute that were overwritten, so meshes are short.
    for first in range(0, count, 2):
        numbers = range(first, min(first + 2, count))
        with PrivateMesh(3) as nodes:
            for number in numbers:
                asyncio.run(back_up_under_writes(nodes, place / f"{number}.db", number))
        for number in numbers:
            check_restored(place / f"{number}.db", number)
