"""Runs a command on fresh seeds: swarm.py PART COUNT COMMAND...

The command gets `--seeds A..B` with COUNT seeds, or STARLING_SEED_FACTOR times as many. The seeds
follow from the name PART and the simulated sources. A failure therefore repeats in every clone, and
a change to other files draws no new seeds.
"""

import hashlib
import os
import shlex
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SIMULATED = ("auction", "base", "crdt", "features", "gossip", "include", "journal", "node",
             "quorum", "sim")


def first_seed(part: str) -> int:
    digest = hashlib.sha256(part.encode())
    for folder in SIMULATED:
        for source in sorted((ROOT / folder).rglob("*.[ch]pp")):
            digest.update(source.read_bytes())
    return int(digest.hexdigest()[:12], 16)


def main(part: str, count: str, *command: str) -> None:
    first = first_seed(part)
    seeds = int(count) * int(os.environ.get("STARLING_SEED_FACTOR", "1"))
    last = first + seeds - 1
    words = [*command, "--seeds", f"{first}..{last}"]
    print(shlex.join(words), flush=True)
    os.execv(words[0], words)


if __name__ == "__main__":
    main(*sys.argv[1:])
