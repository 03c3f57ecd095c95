#!/usr/bin/env python3
"""A mesh of ac2cbd52 upgrades while that release's workers run refunds under kills.

    scripts/release/released ac2cbd52
    python3 tests/released/refunds_test.py [--refunds N] [--seed N]

Today's workers then take over a refund at every point of the pipeline, and the books must be exact
(tests/replay/refunds.py). They need no acceptance while the pipeline's code is that of the release.
This process uses the released package too, because it serves a skill.
STARLING_PROGRAM names the new program, else it is the release build.
"""
import argparse
import asyncio
import json
import logging
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RELEASE = ROOT / "build/released-ac2cbd52"
sys.dont_write_bytecode = True
sys.path[:0] = map(str, (RELEASE / "source/python", ROOT / "tests/replay", ROOT / "tests/support"))

import starling  # noqa: E402, I001 - before refunds, which would import today's package
import refunds  # noqa: E402
from mesh import Mesh, end  # noqa: E402

NEW = os.environ["STARLING_PROGRAM"]


class UpgradingMesh:
    """The part of PrivateMesh that refunds.py uses, with a program for each node."""

    def __init__(self, mesh):
        self.mesh, self.directory, self.environment = mesh, Path(mesh.root), dict(os.environ)
        self.upgraded = set()

    def address(self, node):
        return f"unix:{self.mesh.nodes[node - 1].socket}"

    def connect(self, agent, timeout):
        return starling.connect(agent, node=self.address(1), timeout=timeout)

    def nodes(self):
        return [{"pid": node.pid} for node in self.mesh.nodes]

    def kill(self, node):
        end(self.mesh.nodes[node - 1].process)

    def heal(self):
        for number, node in enumerate(self.mesh.nodes, 1):
            if node.process.poll() is not None:
                is_new = number in self.upgraded
                os.environ["STARLING_PROGRAM"] = NEW if is_new else str(RELEASE / "starling")
                node.start()
        for node in self.mesh.nodes:
            node.wait_ready()
        self.mesh.wait_alive()

    def upgrade(self, node):
        self.mesh.nodes[node - 1].leave()
        self.upgraded.add(node)
        self.heal()

    def run(self, *words):
        return subprocess.run([NEW, *words, f"--node={self.address(1)}", "--timeout=60s"],
                              capture_output=True, text=True, check=False)


async def upgrade(shop, count):
    mesh = shop.mesh
    shop.source = RELEASE / "source"
    for node in (2, 1, 3):
        print(await refunds.kill_at_random(shop, count), flush=True)
        await asyncio.to_thread(mesh.upgrade, node)
        shop.kill_workers()
    print(await refunds.kill_at_random(shop, count), flush=True)
    finished = await asyncio.to_thread(mesh.run, "upgrade", "finish", "--json")
    assert json.loads(finished.stdout)["level"] == 17, finished
    shop.kill_workers()
    print(await refunds.kill_at_random(shop, count), flush=True)
    shop.kill_workers()
    shop.successor = ROOT
    print(await refunds.kill_at_each_point(shop, "worker"), flush=True)
    shop.kill_workers()
    print(await refunds.kill_at_random(shop, count), flush=True)
    return f"an upgrade with {len(shop.claims)} refunds"


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--refunds", type=int, default=10, help="in each of six phases")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    logging.getLogger("starling").setLevel(logging.ERROR)
    os.environ["STARLING_PROGRAM"] = str(RELEASE / "starling")
    with Mesh(3) as mesh:
        asyncio.run(refunds.run(UpgradingMesh(mesh), [(upgrade, options.refunds)], options.seed))


if __name__ == "__main__":
    main()
