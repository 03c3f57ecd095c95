"""The public names: the decorator, the object that a test receives, and the two exceptions.

It imports none of the machinery, because pytest loads it into every session.
"""

from __future__ import annotations

import functools
import inspect
import math
import os
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from ...durations import Duration, in_seconds
from ...errors import Invalid
from .errors import SimulationError as SimulationError

if TYPE_CHECKING:
    from .machines import Machines

ALL_FAULTS = ("kill", "pause-agent", "crash", "pause", "partition", "delay")
MESH_FAULTS = ("crash-all", "partition-all")  # only on request, because they spare nothing
NODES_MIN, NODES_MAX = 3, 64  # with fewer, no fault of a node would spare a quorum
ALL_VOTERS = (3, 5)  # in a mesh of these sizes, every node votes
EPHEMERAL_MIN, EPHEMERAL_MAX = 1, 12 * 3600  # seconds
DELAY_MAX = 3600  # seconds
RATE_MAX = 2**40  # bytes per second
SHAPES = ("star", "line", "ring", "grid", "sites", "radios", "random")
MARK = "_starling_simulated"  # an attribute of a decorated test


class SimulationFailed(AssertionError):
    """A test passed its first run, and failed with a seed. The message tells the story."""


@dataclass(frozen=True)
class Settings:
    seeds: int
    nodes: int
    faults: tuple[str, ...]
    within: float
    policy: Mapping[str, Any] | None
    ephemeral: float = 0
    graph: str = ""


@dataclass(frozen=True)
class Test:
    """A test function with its arguments from pytest."""

    body: Callable[[Simulation], Any]
    settings: Settings


explore: Callable[[Test], None] | None = None  # the explorer sets it, in its own process


def simulate(
    *,
    seeds: int = 100,
    nodes: int = 3,
    faults: Iterable[str] = ALL_FAULTS,
    within: Duration = 600.0,
    policy: Mapping[str, Any] | None = None,
    ephemeral: Duration | None = None,
    graph: str | None = None,
) -> Callable[[Callable[..., Any]], Callable[..., None]]:
    """Makes a pytest test run on a simulated mesh: once without faults, then once for each seed.

    The test is a coroutine function or a plain function. Its first parameter receives a
    `Simulation`, and pytest supplies the others. `starling.connect()` in the test reaches node 1.

    Args:
        seeds: How many schedules of faults to try.
        nodes: The size of the mesh, from 3 to 64.
        faults: The kinds of faults: `kill` and `pause-agent` for agents, and `crash`, `pause`,
            `partition` and `delay` for nodes. The default is these six, and it may be empty.
            `crash-all` and `partition-all` strike the whole mesh. With one of them, no fault
            spares node 1 or a quorum.
        within: After how many virtual seconds a run that has not ended fails.
        policy: The mesh's policy, as for `mesh.apply_policy()`.
        ephemeral: Starts the last node as with `--ephemeral`: the mesh removes it when it has been
            gone for this many seconds. It does not vote, so the mesh cannot have 3 or 5 nodes.
        graph: Which pairs of nodes have a link, if not all: `star`, `line`, `ring`, `grid`,
            `sites`, `radios` or `random`, and further fields of a scenario file's `graph` section,
            as in `"radios range=40% speed=1%"`. A fault of one node can then part others.

    Raises:
        Invalid: An argument is out of range, or the test has no parameter for the simulation.
    """
    kinds = (faults,) if isinstance(faults, str) else tuple(faults)
    known = ALL_FAULTS + MESH_FAULTS
    for kind in kinds:
        if kind not in known:
            raise Invalid(f"unknown fault {kind!r}", f"use {', '.join(known)}")
    if type(seeds) is not int or seeds < 0:
        raise Invalid(f"invalid seeds={seeds!r}", "use a whole number, 0 or more")
    if type(nodes) is not int or not NODES_MIN <= nodes <= NODES_MAX:
        raise Invalid(f"invalid nodes={nodes!r}", f"use {NODES_MIN} to {NODES_MAX}")
    within = _check_seconds("within", within)
    ordered = tuple(kind for kind in known if kind in kinds)
    removed_after = 0 if ephemeral is None else _check_ephemeral(ephemeral, nodes)
    settings = Settings(seeds, nodes, ordered, within, policy, removed_after, _check_graph(graph))
    return functools.partial(_decorate, settings)


def _decorate(settings: Settings, function: Callable[..., Any]) -> Callable[..., None]:
    parameters = list(inspect.signature(function).parameters.values())
    place = 1 if parameters and parameters[0].name == "self" else 0
    if len(parameters) <= place:
        raise Invalid(f"{function.__name__} has no parameter", "add the parameter sim")
    del parameters[place]

    @functools.wraps(function)
    def simulated(*instance: Any, **fixtures: Any) -> None:
        if explore is None:
            raise SimulationError(
                f"{function.__name__} was not called as a simulated test; "
                "remove a decorator that calls it itself, such as Hypothesis's @given, "
                "or load Starling's plugin with: pytest -p starling.testing.plugin"
            )
        explore(Test(functools.partial(function, *instance, **fixtures), settings))

    vars(simulated).update({"__signature__": inspect.Signature(parameters), MARK: True})
    return simulated


class Controls(Protocol):
    """What a `Simulation` needs of its stage."""

    settings: Settings

    def start(self, target: str, node: int) -> object: ...
    def fake(self, target: str, function: Callable[..., Any], takes: float) -> None: ...
    def recorded(self, target: str, path: str) -> None: ...
    async def settle(self, seconds: float) -> None: ...
    async def skip(self, seconds: float) -> None: ...
    def address(self, node: int) -> str: ...
    def machines(self) -> Machines: ...


class Simulation:
    """One run of a simulated test. `simulate` passes it to the test."""

    def __init__(self, stage: Controls) -> None:
        self._stage = stage

    def start(self, target: str, *, node: int) -> None:
        """Starts an agent in a process of its own, which faults can kill and pause.

        If the agent raises, it restarts after a second, but a failed assertion fails the run. If it
        returns, it stays ended.

        Args:
            target: `"module:name"` of an `Agent`, a coroutine function or a function. The process
                imports the module again, so it shares no variable with the test.
            node: The number of the node that it connects to, from 1. Faults spare node 1.

        Raises:
            Invalid: The target has another form, or the node does not exist.
        """
        _check_target(target)
        self._check_nodes(node)
        self._stage.start(target, node)

    def fake(self, target: str, function: Callable[..., Any], *, takes: Duration = 0.1) -> None:
        """Replaces a function or a model in the agents that are started later.

        Args:
            target: `"module:name"` of a function or coroutine function. For an agent of the OpenAI
                Agents SDK or Pydantic AI, or a LangChain chat model, `function` is the model. It
                gets the messages, and returns a text, `{"tool": NAME, "arguments": {...}}` or a
                list of such calls.
            function: A plain function that does not wait. It runs in the test, so its state
                survives crashes, and a failed assertion in it fails the run. Its arguments,
                results and other exceptions are pickled.
            takes: A call takes 0.5 to 1.5 times this many seconds, and `function` runs near the
                middle.

        Raises:
            Invalid: The target has another form, or `function` is not a plain function.
        """
        _check_target(target)
        takes = _check_seconds("takes", takes)
        if not callable(function) or inspect.iscoroutinefunction(function):
            raise Invalid(
                f"the fake of {target} is not a plain function",
                "define it with def, and pass its duration as takes=",
            )
        self._stage.fake(target, function, takes)

    def recorded(self, target: str, path: str | os.PathLike[str]) -> None:
        """Replaces a function with recorded results, in the agents that are started later.

        `pytest --sim-record` calls the real function and writes the file. In other runs, a call
        returns what was recorded for its arguments, after the recorded time. A call with other
        arguments fails the run.

        Args:
            target: `"module:name"` of a function or coroutine function.
            path: The file of the recording. It can contain pickles, so it must be trusted.

        Raises:
            Invalid: The target has another form.
        """
        _check_target(target)
        self._stage.recorded(target, os.path.abspath(path))

    async def settle(self, seconds: Duration = 30.0) -> None:
        """Waits until the last fault of the run has ended, and then for `seconds` more."""
        seconds = _check_seconds("seconds", seconds)
        await self._stage.settle(seconds)

    async def skip(self, seconds: Duration) -> None:
        """Pauses all nodes and agents while their clocks advance, which takes no real time.

        Leases and ids expire meanwhile. The skipped time does not count towards `within`.
        """
        await self._stage.skip(_check_seconds("seconds", seconds))

    def address(self, node: int) -> str:
        """Returns the address of a node, for `starling.connect(node=...)` in the test."""
        self._check_nodes(node)
        return self._stage.address(node)

    def kill(self, node: int) -> None:
        """Kills a node, which keeps its data and stays down until `heal()`."""
        self._check_nodes(node)
        self._stage.machines().kill(node)

    def cut(self, node: int, other: int | None = None) -> None:
        """Partitions a node from another one, or by default from all, until `heal()`."""
        self._check_nodes(node, *([] if other is None else [other]))
        self._stage.machines().cut(node, other)

    def slow(self, node: int, other: int, seconds: Duration) -> None:
        """Adds a delay to each direction between two nodes, until `heal()`."""
        self._check_nodes(node, other)
        seconds = _check_seconds("seconds", seconds)
        if seconds > DELAY_MAX:
            raise Invalid(f"invalid seconds={seconds!r}", f"use at most {DELAY_MAX}, or cut()")
        self._stage.machines().slow(node, other, seconds)

    def narrow(self, node: int, other: int | None = None, *, bytes_per_second: int) -> None:
        """Limits the link between two nodes in each direction, until `heal()`.

        Without `other`, all links of the node share the rate, as those of one radio do.
        """
        self._check_nodes(node, *([] if other is None else [other]))
        if type(bytes_per_second) is not int or not 1 <= bytes_per_second <= RATE_MAX:
            raise Invalid(
                f"invalid bytes_per_second={bytes_per_second!r}",
                f"use a whole number from 1 to {RATE_MAX}, or cut()",
            )
        self._stage.machines().narrow(node, other, bytes_per_second)

    def stall(self, node: int) -> None:
        """Makes a node's disk complete no write until `heal()`. The node then pauses itself."""
        self._check_nodes(node)
        self._stage.machines().stall(node)

    def heal(self) -> None:
        """Ends each `kill`, `cut`, `slow`, `narrow` and `stall`. Reconnecting takes seconds."""
        self._stage.machines().heal()

    async def leave(self, node: int) -> None:
        """Makes a node leave as with `starling leave --forever`, and then deletes its data.

        Raises:
            Error: The node has refused to leave, and keeps running.
        """
        self._check_nodes(node)
        await self._stage.machines().leave(node)

    async def backup(self, node: int = 1) -> bool:
        """Backs a node up for `restore`, and returns whether the backup is complete."""
        self._check_nodes(node)
        return await self._stage.machines().backup(node)

    async def restore(self, node: int = 1) -> None:
        """Loses all machines, and recovers the mesh from the latest backup of this node.

        It returns when the node is ready as the only voter. The other nodes never start again.

        Raises:
            Invalid: The node has no backup.
        """
        self._check_nodes(node)
        await self._stage.machines().restore(node)

    def _check_nodes(self, *numbers: int) -> None:
        nodes = self._stage.settings.nodes
        for node in numbers:
            if type(node) is not int or not 1 <= node <= nodes:
                raise Invalid(f"the mesh has no node {node!r}", f"use a number from 1 to {nodes}")
        if len(set(numbers)) < len(numbers):
            raise Invalid(f"node {numbers[0]} has no link to itself", "pass two different nodes")


def _check_ephemeral(ephemeral: Duration, nodes: int) -> float:
    seconds = _check_seconds("ephemeral", ephemeral)
    if not EPHEMERAL_MIN <= seconds <= EPHEMERAL_MAX:
        raise Invalid(f"invalid ephemeral={seconds!r}", "use 1 second to 12 hours")
    if nodes in ALL_VOTERS:
        raise Invalid(f"all of {nodes} nodes vote, so none is ephemeral", f"use nodes={nodes + 1}")
    return seconds


def _check_graph(graph: str | None) -> str:
    """The simulator checks the fields themselves."""
    if graph is None:
        return ""
    shape, *fields = (graph.split() if isinstance(graph, str) else []) or [""]
    if shape not in SHAPES or not all(re.fullmatch(r"\w+=[\w.%]+", each) for each in fields):
        raise Invalid(
            f"invalid graph={graph!r}",
            f"use one of {', '.join(SHAPES)}, and then fields such as columns=4",
        )
    return " ".join([shape, *fields])


def _check_target(target: str) -> None:
    module, _, name = target.partition(":") if isinstance(target, str) else ("", "", "")
    if not all(module.split(".")) or "/" in module or not name.isidentifier():
        raise Invalid(f"invalid target {target!r}", 'write "module:name", such as "shop:agent"')


def _check_seconds(name: str, seconds: Duration) -> float:
    seconds = in_seconds(seconds)
    if not isinstance(seconds, int | float) or not 0 <= seconds < math.inf:
        raise Invalid(f"invalid {name}={seconds!r}", "pass a number of seconds, 0 or more")
    return seconds
