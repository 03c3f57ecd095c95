#!/usr/bin/env python3
"""Runs `python -m starling replay` over each kind of change of deploys.py, on a real node.

    build/python/bin/python tests/replay/dry_runs.py

It prints the verdicts. The old code must be safe, and the new code must get a verdict that exits
with 1 wherever a worker would stop. No harmful change may be `same`, unless a worker is silent too.
"""

import asyncio
import json
import logging
import os
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "python"))

import shop
import starling
from deploys import HERE, Deploy, read_kinds
from starling.replay.verdicts import FINDINGS
from starling.testing import PrivateMesh

PACKAGE = Path(starling.__file__).parents[1]
FOUND_MIN = 44  # harmful kinds
UNSTEADY = ("loop-over-outside-state", "handed-names-by-attempt")  # their runs differ
KINDS = list(read_kinds())
AGENT = """
import shop, starling
from deploys import read_kinds
shop.bot()
shop.effect = lambda *_: open({folder!r} + "/ledger", "a").close()
shop.ledger.update({ledger})
agent = starling.Agent("shop")
for kind in read_kinds():
    shop.deployed.add(kind.name)
    agent.skill(kind.name)(kind.handler({folder!r}, {is_new}))
"""


async def leave_unfinished(node, folder):
    async def begin(kind):
        order = {"id": kind.name, "kind": kind.name, "euros": 50}
        await client.offer(kind.name, order, id=kind.name, wait=False)
        await client.publish("early", subject=kind.name)
        deploy = Deploy(kind, client, None, folder)
        await deploy.serve(False, deploy.rests)

    async with starling.connect("test", node=node, timeout=60) as client, asyncio.timeout(300):
        shop.serve_subtasks(client)
        for start in range(0, len(KINDS), 16):
            await asyncio.gather(*map(begin, KINDS[start:start + 16]))


def verdicts_of(folder, is_new):
    target = Path(folder, "release.py")
    target.write_text(AGENT.format(ledger=dict(shop.ledger), folder=folder, is_new=is_new))
    done = subprocess.run([sys.executable, "-B", "-m", "starling", "replay", str(target), "--json"],
                          env=os.environ | {"PYTHONPATH": f"{PACKAGE}:{HERE}"},
                          stdout=subprocess.PIPE, timeout=300, check=False)
    report = json.loads(done.stdout)
    assert report["checked"] == len(KINDS), report
    listed = {task["key"]: task for skill in report["skills"] for task in skill["tasks"]}
    return {x.name: listed.get(x.name, {"verdict": "same", "detail": ""}) for x in KINDS}


def main():
    logging.disable(logging.ERROR)
    with tempfile.TemporaryDirectory() as folder, PrivateMesh(1) as mesh:
        os.environ.update(mesh.environment)
        asyncio.run(leave_unfinished(mesh.address(1), folder))
        old, new = verdicts_of(folder, False), verdicts_of(folder, True)
        assert not Path(folder, "ledger").exists(), "a replay has had an effect"
    faults, kinds, found = [], Counter(), Counter()
    for kind in KINDS:
        verdict, is_harmful = new[kind.name]["verdict"], kind.harm in ("repeats", "skips")
        print(f"{kind.name:36} {kind.harm:9} {verdict:9} {new[kind.name]['detail']:.100}")
        group = "harmful" if is_harmful else kind.harm
        kinds[group] += 1
        found[group] += verdict in FINDINGS
        if old[kind.name]["verdict"] in FINDINGS and kind.name not in UNSTEADY:
            faults.append(f"{kind.name}: the old code gets {old[kind.name]}")
        if kind.verdict == "stops" and verdict not in FINDINGS:
            faults.append(f"{kind.name}: a worker stops, but the verdict is {verdict}")
        if is_harmful and verdict == "same" and kind.verdict != "silent":
            faults.append(f"{kind.name}: a worker reports it, but the verdict is same")
    print(*faults, *(f"{x}: exit code 1 for {found[x]} of {n}" for x, n in kinds.items()), sep="\n")
    return int(bool(faults) or found["harmful"] < FOUND_MIN)


if __name__ == "__main__":
    sys.exit(main())
