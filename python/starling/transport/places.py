"""Finding the local node, in the way of the program `starling`.

    node= or STARLING_NODE ──unix:PATH, a path, ann, the beginning of an id, dev-2, 2──┐
    neither: the first node of `starling dev`, else the one that runs ─────────────────┴──> a socket

Each node leaves a file in the runtime directory that says its name, id and socket, and so does
`starling dev` for its own. A named dev mesh has the subdirectory mesh-NAME, which STARLING_DEV or
NODE@NAME selects.
"""

from __future__ import annotations

import json
import os
import re
import socket
import stat
from pathlib import Path
from typing import Any, NamedTuple

from ..errors import Invalid
from ..named_errors import (
    AddressUnsupported,
    DevNotRunning,
    NodeNotFound,
    NoNode,
    SeveralNodes,
)
from . import program

DEFAULT_DEV = "dev"
SERVICE_DIR = Path("/run/starling")  # exists while the system service runs


class Place(NamedTuple):
    """The socket at which a node listens."""

    path: str
    is_dev: bool = False  # `starling dev` starts this node again when it ends


def node_place(node: str | int | None = None) -> Place:
    """Where the wanted node listens."""
    wanted = ("" if node is None else str(node)) or os.environ.get("STARLING_NODE") or ""
    if not hasattr(socket, "AF_UNIX"):
        raise NoNode(
            "this operating system cannot run a local node",
            "set STARLING_URL to the connection string that starling token create printed",
            code="E201",
        )
    if wanted.startswith("unix:"):
        return Place(wanted[5:])
    if "/" in wanted:
        return Place(wanted)
    if ":" in wanted:
        raise AddressUnsupported(
            f"node {wanted!r}: expected the Unix socket of a node",
            "node='unix:PATH', with the path that starling node printed",
            code="E205",
        )
    dev = _checked_name(os.environ.get("STARLING_DEV") or DEFAULT_DEV, "STARLING_DEV")
    nodes = _running_nodes(dev)
    if "@" in wanted and all(each.name != wanted for each in nodes):
        wanted, _, dev = wanted.rpartition("@")
        nodes = _running_nodes(_checked_name(dev, "node"))
        if not nodes or not nodes[0].is_dev:
            raise _not_running(dev)
    if not nodes and dev != DEFAULT_DEV:
        raise _not_running(dev)
    if wanted:
        return _named(wanted, nodes)
    if not nodes and _service_is_running():
        return _service_place()
    if not nodes:
        raise NoNode(
            "none of your nodes is running on this machine",
            program.hint("run starling dev in another terminal") + _other_devs_hint(),
            code="E201",
        )
    if len(nodes) > 1 and not nodes[0].is_dev:
        raise _several("are running on this machine", nodes)
    return nodes[0].place


class _LocalNode(NamedTuple):
    name: str
    id: str
    socket: str
    is_dev: bool = False

    @property
    def place(self) -> Place:
        return Place(self.socket, self.is_dev)

    def __str__(self) -> str:
        return f"{self.name} ({self.id[:8]})" if self.name and self.id else self.name or self.id[:8]


def _named(wanted: str, nodes: list[_LocalNode]) -> Place:
    name = f"dev-{wanted}" if wanted.isdigit() else wanted
    found = [node for node in nodes if node.name == name]
    if found and found[0].is_dev:
        return found[0].place
    # One or two digits are a node number even if an id starts with them.
    if not found and (not wanted.isdigit() or len(wanted) > 2):
        found = [node for node in nodes if node.id.startswith(wanted)]
    if len(found) == 1:
        return found[0].place
    if found:
        raise _several(f"match {wanted}", found)
    means_dev = name.startswith("dev-")
    if not nodes or (means_dev and not nodes[0].is_dev):
        whose = "starling dev" if means_dev else "yours"
        raise DevNotRunning(
            f"node {wanted!r} selects a node of {whose} on this machine, but none is running",
            program.hint("run starling dev in another terminal, or pass node='unix:PATH'"),
            code="E211",
        )
    raise NodeNotFound(
        f"no node here is called {wanted!r}; there are {', '.join(map(str, nodes))}",
        "pass one of these; for a node on another machine, use STARLING_URL",
        code="E213",
    )


def _service_is_running() -> bool:
    """A runtime directory that the user chose is used alone."""
    of_login = f"/run/user/{os.geteuid()}"
    return (os.environ.get("XDG_RUNTIME_DIR") or of_login) == of_login and SERVICE_DIR.exists()


def _service_place() -> Place:
    if not os.access(SERVICE_DIR, os.X_OK):
        raise NoNode(
            f"the starling service is running, but you may not open {SERVICE_DIR}",
            "run sudo adduser $USER starling, and log in again",
            code="E201",
        )
    return Place(str(SERVICE_DIR / "node.sock"))


def _checked_name(dev: str, source: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9_-]{1,32}", dev):
        raise Invalid(
            f"{source}: {dev!r} is not a valid name for a dev mesh",
            "use 1 to 32 letters, digits, - or _",
        )
    return dev


def _not_running(dev: str) -> DevNotRunning:
    return DevNotRunning(
        f"no dev mesh called {dev} is running",
        program.hint(f"run starling dev --name {dev} in another terminal") + _other_devs_hint(),
        code="E211",
    )


def _other_devs_hint() -> str:
    names = {DEFAULT_DEV}
    for place in _runtime_dirs(DEFAULT_DEV):
        names.update(each.name.removeprefix("mesh-") for each in place.glob("mesh-*"))
    running = ", ".join(name for name in sorted(names) if any(map(_dev_nodes, _runtime_dirs(name))))
    return f"; or set STARLING_DEV to a running dev mesh: {running}" if running else ""


def _several(what: str, nodes: list[_LocalNode]) -> SeveralNodes:
    return SeveralNodes(
        f"{len(nodes)} nodes {what}: {', '.join(map(str, nodes))}",
        f"select one with node={nodes[0].id[:8]!r}, or STARLING_NODE",
        code="E219",
    )


def _runtime_dirs(dev: str) -> list[Path]:
    """A directory of somebody's own choice stands alone; what logins and services have does not."""
    of_login = f"/run/user/{os.geteuid()}"
    chosen = os.environ.get("XDG_RUNTIME_DIR")
    temporary = Path(os.environ.get("TMPDIR") or "/tmp") / f"starling-{os.geteuid()}"
    places = [Path(chosen) / "starling" if chosen else temporary]
    if not chosen:
        places.append(Path(of_login) / "starling")
    if chosen == of_login:
        places.append(temporary)
    folder = "" if dev == DEFAULT_DEV else f"mesh-{dev}"
    return [each / folder for each in places if _is_private(each) and _is_private(each / folder)]


def _running_nodes(dev: str) -> list[_LocalNode]:
    """Those of the running dev mesh first, then others by themselves."""
    nodes = next(filter(None, map(_dev_nodes, _runtime_dirs(dev))), [])
    for place in _runtime_dirs(dev):
        for path in sorted(place.glob("node-*.json")):
            try:
                told: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
                node = _LocalNode(str(told["name"]), str(told["id"]), str(told["socket"]))
            except (OSError, ValueError, KeyError, TypeError):
                continue
            known = [i for i, each in enumerate(nodes) if each.socket == node.socket]
            if known:
                nodes[known[0]] = nodes[known[0]]._replace(id=node.id)
            elif node.name.startswith("dev-") and Path(node.socket) == place / f"{node.name}.sock":
                continue  # `starling dev` is still starting its mesh
            elif _answers(node.socket):
                nodes.append(node)
    return nodes


def _dev_nodes(place: Path) -> list[_LocalNode]:
    """Those of the running dev mesh; none when none runs."""
    try:
        mesh: dict[str, Any] = json.loads((place / "dev.json").read_text(encoding="utf-8"))
        os.kill(int(mesh["pid"]), 0)
        return [_LocalNode(str(n["name"]), "", str(n["socket"]), True) for n in mesh["nodes"]]
    except (OSError, ValueError, KeyError, TypeError):
        return []


def _answers(path: str) -> bool:
    """Whether a node listens there: a killed one leaves its file behind."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(1)
        return probe.connect_ex(path) == 0


def _is_private(path: Path) -> bool:
    """Whether the folder is ours alone: anybody could put a pointer into another one."""
    try:
        found = path.lstat()
    except OSError:
        return False
    return (
        stat.S_ISDIR(found.st_mode)
        and found.st_uid == os.geteuid()
        and not found.st_mode & (stat.S_IRWXG | stat.S_IRWXO)
    )
