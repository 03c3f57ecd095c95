"""The concurrent writes that make_tasks stores with a release, and what the nodes must show."""
import json
from collections.abc import Sequence
from typing import Any

from stored_tasks import run  # it sets the path for mesh

# isort: split
from mesh import Mesh, Node, await_true

RELEASES = ("ac2cbd52",)
# The release has exchanged the writes under the first prefix. The others meet when the mesh opens.
PREFIXES = ("met/", "apart/")
BASES = {
    "yard": {"robots": {"r1": {"x": 1, "y": 1}, "r2": {"x": 2}}, "note": "wet"},
    "form": {"a": 0, "b": 0, "c": 0},
    "badge": "valid",
}
ROBOTS = {"r1": {"x": 4, "y": 5}, "r2": {"x": 2}, "r3": {"x": 9}}
VALUES = {"yard": {"robots": ROBOTS}, "form": {"a": 1, "b": 2, "c": 2}, "badge": "renewed"}
CONFLICTS = {  # the agent and value of each concurrent write, the winner first
    "form": [["bob", {"a": 1, "b": 2, "c": 2}], ["ann", {"a": 1, "b": 1, "c": 2}]],
    "badge": [["bob", "renewed"], ["ann", {"deleted": True}]],
}


def write_concurrently(mesh: Mesh, prefix: str) -> None:
    """Two nodes write while the other is down. All nodes are down afterwards."""
    first, second, third = mesh.nodes

    def write(node: Node, agent: str, command: str, key: str, *values: Any) -> None:
        run(node, command, prefix + key, *map(json.dumps, values), f"--as={agent}")

    for key, value in BASES.items():
        run(first, "set", prefix + key, json.dumps(value), "--copies=3")
    assert first.leave() == 0
    write(second, "ann", "update", "yard", {"robots": {"r1": {"x": 4}}, "note": None})
    write(second, "ann", "update", "form", {"a": 1, "b": 1})
    write(second, "ann", "del", "badge")
    second.kill()
    third.kill()
    first.start().wait_ready()
    write(first, "bob", "update", "yard", {"robots": {"r1": {"y": 5}, "r3": {"x": 9}}})
    write(first, "bob", "update", "form", {"b": 2, "c": 2})
    write(first, "bob", "set", "badge", "renewed")
    assert first.leave() == 0


def await_shown(nodes: Sequence[Node], prefix: str, *wanted: dict[str, Any]) -> None:
    """`wanted` are the values and the conflicts, by their keys without the prefix."""
    shown: list[Any] = []

    def is_shown(node: Node) -> bool:
        values, conflicts = (run(node, *each, prefix)["items"]
                             for each in (["ls"], ["conflict", "ls"]))
        shown[:] = (
            {each["key"].removeprefix(prefix): each["value"] for each in values},
            {each["key"].removeprefix(prefix): [[x["agent"], x["value"]] for x in each["values"]]
             for each in conflicts})
        return tuple(shown) == wanted

    try:
        await_true(lambda: all(map(is_shown, nodes)), f"{wanted} under {prefix}")
    except AssertionError as error:
        raise AssertionError(f"{error}, but a node shows {shown}") from None


def check(nodes: Sequence[Node], *prefixes: str) -> None:
    for prefix in prefixes:
        await_shown(nodes, prefix, VALUES, CONFLICTS)


def check_further_writes(nodes: Sequence[Node]) -> None:
    """A patch builds on the merged value, and each conflict can end with the write that lost."""
    node = nodes[-1]
    for prefix in PREFIXES:
        run(node, "update", f"{prefix}yard", json.dumps({"robots": {"r2": {"y": 7}}}))
        for each in run(node, "conflict", "ls", prefix)["items"]:
            run(node, "conflict", "resolve", each["key"], "--take", each["values"][1]["version"])
        yard = {"robots": ROBOTS | {"r2": {"x": 2, "y": 7}}}
        await_shown(nodes, prefix, {"yard": yard, "form": CONFLICTS["form"][1][1]}, {})
