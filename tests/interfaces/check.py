"""Compares the interfaces with the expected files in this folder.

A help sentence may change, and a client may gain a method or a class. Any other difference fails.
After an intended change, --accept rewrites the files, so that the commit shows it.

STARLING_PROGRAM names the program; the default is the release build.
"""

import argparse
import os
import sys
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
FOLDER = Path(__file__).resolve().parent
sys.path.insert(0, str(FOLDER.parents[1] / "scripts"))

import facts  # noqa: E402
from manual.sources import ROOT, Program  # noqa: E402

SERVED = (facts.http, facts.commands, facts.tools)
CLIENTS = (facts.python, facts.typescript)
SEPARATOR = " = "

Table = dict[str, str]


def stored_table(path: Path) -> Table:
    lines = path.read_text(encoding="utf-8").splitlines()
    return {place: text for place, _, text in (line.partition(SEPARATOR) for line in lines)}


def changes(expected: Table, found: Table, *, may_grow: bool) -> Iterator[str]:
    for place in sorted(expected.keys() | found.keys()):
        if place not in found:
            yield f"removed {place}"
        elif place not in expected:
            if not may_grow:
                yield f"added {place}{SEPARATOR}{found[place]}"
        elif found[place] != expected[place]:
            yield f"changed {place}\n  from {expected[place]}\n  to   {found[place]}"


def check_that_changes_are_told_apart() -> None:
    def differs(before: object, after: object) -> bool:
        tables = dict([facts.fact("a", before)]), dict([facts.fact("a", after)])
        return any(changes(*tables, may_grow=True))

    assert not differs({"help": "old", "default": "1h"}, {"help": "new", "default": "1h"})
    assert differs({"help": "old", "default": "1h"}, {"help": "old", "default": "2h"})
    assert differs({"description": {"type": "string"}}, {"description": {"type": "integer"}})
    assert not any(changes({}, {"Mesh.new": "()"}, may_grow=True))
    assert any(changes({}, {"set --new": "{}"}, may_grow=False))
    assert any(changes({"Mesh.old": "()"}, {}, may_grow=True))
    body = "  async get(\n    key: string, options = {},\n  ): Promise<void> {\n    go();\n  }\n"
    signature = "async get( key: string, options = {}, ): Promise<void>"
    assert facts.typescript_members(body + "  readonly #x = 1;\n") == {"get": signature}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--accept", action="store_true", help="rewrite the expected files")
    accepts = parser.parse_args().accept
    check_that_changes_are_told_apart()
    program = Program(Path(os.environ.get("STARLING_PROGRAM", ROOT / "build/release/starling")))
    complaints = []
    for interface in SERVED + CLIENTS:
        path, found = FOLDER / f"{interface.__name__}.txt", dict(interface(program))
        if accepts:
            lines = (f"{place}{SEPARATOR}{text}\n" for place, text in sorted(found.items()))
            path.write_text("".join(lines), encoding="utf-8")
        expected, may_grow = stored_table(path), interface in CLIENTS
        complaints += [f"{path.name}: {x}" for x in changes(expected, found, may_grow=may_grow)]
        if may_grow and (added := sorted(found.keys() - expected.keys())):
            print(f"{path.name} does not protect these additions yet: {', '.join(added)}")
    if complaints:
        advice = "if this is intended, run python3 tests/interfaces/check.py --accept"
        print(*complaints, advice, sep="\n", file=sys.stderr)
    return 1 if complaints else 0


if __name__ == "__main__":
    sys.exit(main())
