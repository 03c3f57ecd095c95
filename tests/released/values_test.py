"""A journal from before value files gives a new large value a file, and keeps its old ones."""

from pathlib import Path
from typing import Any

from mesh_test import opened
from work_test import expect, starling

PATIENCE = 120  # seconds
VALUES = {"long": "abc" * 400_000, "new": "n" * 700_000}  # the first is in the stored mesh


def stored_form(node: Any) -> tuple[int, bool]:
    """The format of the journal after a stop, and whether it has value files."""
    expect("exit code", node.leave(PATIENCE), 0)
    directory = Path(node.directory)
    user_version = int.from_bytes((directory / "journal.db").read_bytes()[60:64], "big")
    node.start().wait_ready()
    return user_version, (directory / "journal.db-values").exists()


def connect(node: Any) -> Any:
    return starling.connect_sync("test", node=f"unix:{node.socket}", timeout=PATIENCE)


def check(node: Any) -> None:
    with connect(node) as mesh:
        mesh.set("new", VALUES["new"])
    expect("stored form", stored_form(node), (10, True))
    with connect(node) as mesh:
        expect("values", {key: mesh.get(key).value for key in VALUES} == VALUES, True)


if __name__ == "__main__":
    with opened("9372c7f2") as nodes:
        check(nodes[0])
