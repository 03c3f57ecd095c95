"""A large value gets a file, and its journal format 10, only after the upgrade is finished."""

from pathlib import Path
from typing import Any

from mesh_test import opened
from work_test import expect, starling

PATIENCE = 120  # seconds
VALUES = {"before": "b" * 700_000, "after": "a" * 700_000}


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
        mesh.set("before", VALUES["before"])
    expect("at level 14", stored_form(node), (9, False))
    with connect(node) as mesh:
        expect("level", mesh.finish_upgrade().level, 15)
        mesh.set("after", VALUES["after"])
    expect("at level 15", stored_form(node), (10, True))
    with connect(node) as mesh:
        expect("values", {key: mesh.get(key).value for key in VALUES} == VALUES, True)


if __name__ == "__main__":
    with opened("9372c7f2") as nodes:
        check(nodes[0])
