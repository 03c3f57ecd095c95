"""Random histories of nested patches under partitions, beside the maps of Yjs (pycrdt).

Each seed runs ten histories, one for each key. `--sim-seeds 100` runs 1,000 of each kind.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from itertools import combinations, permutations
from typing import Any

import pycrdt

import starling
from starling.testing import Simulation, simulate

KEYS = [f"doc/{number}" for number in range(10)]
NODES = range(3)
LINKS = list(combinations(NODES, 2))
Path = tuple[str, ...]


def parent_maps(depth: int = 3) -> dict[str, Any]:
    return {name: parent_maps(depth - 1) for name in "ab" if depth and random.random() < 0.7}


def paths_of(maps: dict[str, Any]) -> list[Path]:
    return [(), *((name, *rest) for name in maps for rest in paths_of(maps[name]))]


def random_change(names: str, depth: int = 2) -> Any:
    """A part of a merge patch, in which None removes a field."""
    number = random.randrange(100)
    if depth and random.random() < 0.4:
        chosen = random.sample(names, random.randint(0, 2))
        return {name: random_change(names, depth - 1) for name in chosen}
    return random.choice([None, number, f"text {number}", [number, number], number % 2 == 0])


def nested(path: Path, change: Any) -> Any:
    return {path[0]: nested(path[1:], change)} if path else change


def patch_yjs(target: Any, patch: dict[str, Any]) -> None:
    for name, change in patch.items():
        if isinstance(change, dict):
            if not isinstance(target.get(name), pycrdt.Map):
                target[name] = pycrdt.Map()
            patch_yjs(target[name], change)
        elif change is not None:
            target[name] = change
        elif name in target:
            del target[name]


class YjsReplicas:
    """One document for each node, with a map for each key."""

    def __init__(self) -> None:
        self._docs = [pycrdt.Doc(client_id=node + 1) for node in NODES]

    def map_at(self, node: int, key: str) -> Any:
        return self._docs[node].get(key, type=pycrdt.Map)

    def exchange(self, cut: list[tuple[int, int]]) -> None:
        for source, target in permutations(NODES, 2):
            if (source, target) not in cut and (target, source) not in cut:
                missing = self._docs[source].get_update(self._docs[target].get_state())
                self._docs[target].apply_update(missing)


async def connect_all(sim: Simulation, stack: AsyncExitStack) -> list[starling.Mesh]:
    return [
        await stack.enter_async_context(starling.connect(f"n{node}", node=sim.address(node + 1)))
        for node in NODES
    ]


async def write_under_partitions(
    sim: Simulation,
    write: Callable[[int, str], Awaitable[None]],
    after_phase: Callable[[list[tuple[int, int]]], None] = lambda cut: None,
) -> None:
    """Each node receives the others' writes in another order, through cut and slow links."""
    for _ in range(random.randint(2, 5)):
        cut = random.sample(LINKS, random.randint(0, 3))
        for one, other in LINKS:
            if (one, other) in cut:
                sim.cut(one + 1, other + 1)
            elif random.random() < 0.5:
                sim.slow(one + 1, other + 1, random.uniform(0.01, 0.3))
        for _ in range(random.randint(2, 6) * len(KEYS)):
            await write(random.choice(NODES), random.choice(KEYS))
            await asyncio.sleep(random.choice([0, 0, 0.01, 0.1]))
        after_phase(cut)
        sim.heal()
        await asyncio.sleep(random.choice([0, 0.5, 5]))
    await sim.settle(20)


@simulate(seeds=3, faults=())
async def test_patches_of_disjoint_paths_merge_as_in_yjs(sim: Simulation) -> None:
    async with AsyncExitStack() as stack:
        meshes, yjs = await connect_all(sim, stack), YjsReplicas()
        maps = {key: parent_maps() for key in KEYS}
        for key in KEYS:
            await meshes[0].set(key, maps[key], copies=len(NODES))
            patch_yjs(yjs.map_at(0, key), maps[key])
        yjs.exchange([])

        async def patch_own_path(node: int, key: str) -> None:
            path = (*random.choice(paths_of(maps[key])), f"{random.choice('pq')}{node}")
            patch = nested(path, random_change("xyz"))
            await meshes[node].patch(key, patch)
            patch_yjs(yjs.map_at(node, key), patch)

        await write_under_partitions(sim, patch_own_path, yjs.exchange)
        yjs.exchange([])
        for node, mesh in enumerate(meshes):
            for key in KEYS:
                assert (await mesh.get(key)).value == yjs.map_at(node, key).to_py(), key
            assert await mesh.conflicts() == {}


async def contents_at(mesh: starling.Mesh) -> Any:
    conflicts = await mesh.conflicts()
    return (
        [(each.key, each.value, each.version, each.conflicted) for each in await mesh.ls()],
        {key: [(each.version, each.value) for each in conflicts[key]] for key in conflicts},
    )


@simulate(seeds=3, faults=())
async def test_patches_of_the_same_paths_and_deletes_converge(sim: Simulation) -> None:
    async with AsyncExitStack() as stack:
        meshes = await connect_all(sim, stack)

        async def write_anything(node: int, key: str) -> None:
            kind = random.random()
            if kind < 0.15:
                with suppress(starling.KeyMissing):
                    await meshes[node].delete(key)
            elif kind < 0.2:
                await meshes[node].set(key, parent_maps())
            else:
                await meshes[node].patch(key, {random.choice("ab"): random_change("ab", 3)})

        await write_under_partitions(sim, write_anything)
        first, *others = [await contents_at(mesh) for mesh in meshes]
        assert others == [first, first]
