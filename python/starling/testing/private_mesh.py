"""A mesh of real nodes for one test: `starling dev` in a temporary directory.

Invariants:
  I1  The nodes, and the commands that control them, see no STARLING_* variable of the caller, and
      have their own runtime directory. They cannot find another mesh, or be found by its clients.
  I2  No process and no file outlives the test process, even if that is killed.
"""

from __future__ import annotations

import json
import math
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from types import TracebackType
from typing import Any

from ..agent import Agent
from ..blocking import SyncMesh, connect_sync
from ..durations import Duration, in_seconds
from ..errors import Failed, Invalid, error_of
from ..mesh import Mesh, connect
from ..named_errors import NodeNotFound
from ..transport import program
from ..transport.backoff import Backoff
from .running_agent import RunningAgent

PATIENCE = 60.0  # seconds for something that must happen, however busy the machine is
NODES_MAX = 64
TEMPORARY_PATH_MAX = 50  # bytes; the path of a socket has at most 100

# I2: the shell stops the mesh when its input ends, which it does when the test process dies.
_GUARD = """
"$@" </dev/null & mesh=$!
exec >&-
read -r line
kill "$mesh" 2>/dev/null
wait "$mesh"; code=$?
command -p rm -rf -- "$0"
exit "$code"
"""


def is_redirected(variable: str) -> bool:
    return variable.startswith("STARLING_") and variable != "STARLING_PROGRAM"


class PrivateMesh:
    """A new, empty mesh that only its creator can find: `with PrivateMesh() as mesh:`.

    The constructor returns when all nodes are ready. Nodes are numbered from 1. The methods block,
    and work in both plain and asyncio tests.

    Args:
        nodes: How many nodes to start, from 1 to 64.

    Raises:
        Invalid: The number of nodes is out of range.
        Failed: The `starling` program is not installed, or the mesh does not start.
    """

    def __init__(self, nodes: int = 3) -> None:
        if type(nodes) is not int or not 1 <= nodes <= NODES_MAX:
            raise Invalid(f"invalid nodes={nodes!r}", f"use 1 to {NODES_MAX}")
        self.program: str = _find_program()  # the path of the `starling` program
        self.directory: Path = _make_directory()  # holds all data and logs, until close()
        self._variables = {
            "XDG_RUNTIME_DIR": str(self.directory / "run"),
            "XDG_STATE_HOME": str(self.directory / "state"),
        }
        inherited = {name: text for name, text in os.environ.items() if not is_redirected(name)}
        self.environment: dict[str, str] = inherited | self._variables  # for subprocesses
        self._faults: list[tuple[str, ...]] = []  # the commands since the last heal()
        self._cleanup = ExitStack()
        self._sockets: list[str] = []
        command = [self.program, "dev", "--nodes", str(nodes), "--json"]
        with open(self.directory / "dev.log", "w") as log:
            self._guard = subprocess.Popen(
                ["/bin/sh", "-c", _GUARD, self.directory, *command],
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                start_new_session=True,  # Ctrl-C interrupts the test, whose cleanup needs the mesh
            )
        try:
            self._sockets = [node["socket"] for node in self._read_summary()["items"]]
        except BaseException:
            self._stop_nodes()
            raise

    def _read_summary(self) -> dict[str, Any]:
        """`starling dev` prints it when the nodes are ready, or exits after 15 seconds."""
        text = b""
        for line in self._guard.stdout or ():
            text += line
            with suppress(ValueError):
                summary: dict[str, Any] = json.loads(text)
                if "items" in summary:
                    return summary
        logs = [self.directory / "dev.log", *sorted(self.directory.glob("state/*/*/*.log"))]
        said = text.decode(errors="replace")
        said += "".join(path.read_text(errors="replace")[-1000:] for path in logs)
        raise Failed(
            f"the private mesh did not start: {said.strip()}",
            f"run {self.program} dev",
            name="dev_failed",
            code="E212",
        )

    def __repr__(self) -> str:
        return f"<PrivateMesh of {len(self._sockets)} nodes in {self.directory}>"

    # ---- clients and agents

    def address(self, node: int = 1) -> str:
        """Returns the address of a node, for `node=` or `--node`.

        Raises:
            NodeNotFound: The mesh has no node with this number.
        """
        if type(node) is not int or not 1 <= node <= len(self._sockets):
            raise NodeNotFound(
                f"the private mesh has no node {node!r}",
                f"use a number from 1 to {len(self._sockets)}",
                code="E213",
            )
        return "unix:" + self._sockets[node - 1]

    def connect(self, agent: str = "test", *, node: int = 1, timeout: Duration = 5.0) -> Mesh:
        """Returns an asyncio client: `async with mesh.connect() as client:`.

        Args:
            agent: The client's name.
            node: The number of its node.
            timeout: How many seconds a call waits for its response.
        """
        return connect(agent, node=self.address(node), timeout=timeout)

    def connect_sync(
        self, agent: str = "test", *, node: int = 1, timeout: Duration = 5.0
    ) -> SyncMesh:
        """Returns a connected blocking client, which is closed with the mesh.

        Args:
            agent: The client's name.
            node: The number of its node.
            timeout: How many seconds a call waits for its response.
        """
        client = connect_sync(agent, node=self.address(node), timeout=timeout)
        return self._cleanup.enter_context(client)

    def start(self, agent: Agent, *, node: int = 1) -> RunningAgent:
        """Runs an agent in a background thread until it is stopped or the mesh is closed.

        Args:
            agent: The agent. It may be started more than once, as on several nodes.
            node: The number of its node, which overrides the agent's own `node`.

        Returns:
            The running agent, once the node has registered its handlers.

        Raises:
            Error: A handler cannot be served. An exception from a startup hook is raised as it is.
        """
        return self._cleanup.enter_context(RunningAgent(agent, self.address(node)))

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs a `starling` command against this mesh: `mesh.run("get", "greeting")`.

        Returns:
            Its exit code and output. A command that fails raises nothing.
        """
        return subprocess.run(
            [self.program, *arguments], env=self.environment, capture_output=True, text=True
        )

    @contextmanager
    def as_default(self) -> Iterator[None]:
        """Makes this the only mesh that the process and its children find, while a block runs.

        It sets XDG_RUNTIME_DIR and XDG_STATE_HOME in `os.environ`, removes the STARLING_* variables
        other than STARLING_PROGRAM, and restores them all afterwards.
        """
        names = [*filter(is_redirected, os.environ), *self._variables]
        before = {name: os.environ.pop(name) for name in names if name in os.environ}
        os.environ.update(self._variables)
        try:
            yield
        finally:
            for name in self._variables:
                os.environ.pop(name, None)
            os.environ.update(before)

    # ---- faults

    def cut(self, node: int, other: int | None = None) -> None:
        """Partitions a node until heal(). It keeps running and serving its own clients.

        Args:
            node: The node to partition.
            other: The node that it cannot reach. The default is all running nodes.

        Raises:
            NodeNotFound: A node does not exist or is down.
            Invalid: The two nodes are the same.
        """
        self._inject("cut", *self._names(node, other))

    def slow(self, node: int, other: int, seconds: Duration) -> None:
        """Adds latency between two nodes until heal(). It replaces a cut between them.

        Args:
            node: One node.
            other: The other node.
            seconds: The delay in each direction.

        Raises:
            NodeNotFound: A node does not exist or is down.
            Invalid: The two nodes are the same, or the delay is negative.
        """
        self._inject("slow", *self._names(node, other), _duration("seconds", seconds))

    def kill(self, node: int, *, restart_after: Duration | None = None) -> None:
        """Kills a node with SIGKILL, and returns when it has exited. It keeps its data.

        Args:
            node: The node. Nothing happens if it is already down and `restart_after` is None.
            restart_after: After how many seconds it restarts in the background, without its own
                side of any cut() and slow(). By default it stays down until restart() or heal().

        Raises:
            NodeNotFound: The node does not exist.
        """
        (name,) = self._names(node)
        pid = self.nodes()[node - 1]["pid"]
        if restart_after is not None:
            self._must("dev", "restart", name, "--after", _duration("restart_after", restart_after))
        elif pid:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        _wait_until(lambda: not pid or self.nodes()[node - 1]["pid"] != pid, f"{name} to exit")

    def restart(self, node: int) -> None:
        """Starts a node again, and returns when it accepts clients. A running one is killed first.

        Cuts and delays remain in effect.

        Raises:
            NodeNotFound: The node does not exist.
        """
        self.kill(node, restart_after=0)
        _wait_until(lambda: bool(self._member_states(node)), f"dev-{node} to start")
        for fault in self._faults:
            self.run("dev", *fault)  # it fails if it names a node that is down

    def heal(self) -> None:
        """Ends all faults, and returns when every node sees all the others as alive.

        It restarts the nodes that are down. Writes from a partition replicate shortly afterwards.

        Raises:
            Failed: The mesh has not recovered within a minute.
        """
        self._faults.clear()
        numbers = range(1, len(self._sockets) + 1)
        for number, node in zip(numbers, self.nodes(), strict=True):
            if not node["running"]:
                self.restart(number)
        _wait_until(lambda: all(map(self._member_states, numbers)), "all nodes to start")
        self._must("dev", "heal")
        alive = ["alive"] * len(numbers)
        _wait_until(
            lambda: all(self._member_states(number) == alive for number in numbers),
            "the nodes to find each other",
        )

    def nodes(self) -> list[dict[str, Any]]:
        """Returns each node's `name`, `id`, `pid`, `running`, `restarts`, `socket` and `log`."""
        return list(self._must("dev", "nodes")["items"])

    def _names(self, node: int, other: int | None = None) -> list[str]:
        if node == other:
            raise Invalid(f"node {node} has no link to itself", "pass two different nodes")
        numbers = [node] if other is None else [node, other]
        for number in numbers:
            self.address(number)
        return [f"dev-{number}" for number in numbers]

    def _inject(self, *fault: str) -> None:
        self._must("dev", *fault)
        self._faults.append(fault)

    def _member_states(self, node: int) -> list[str]:
        """Empty if the node does not respond."""
        done = self.run("members", "--node", self.address(node), "--json")
        items = json.loads(done.stdout)["items"] if done.returncode == 0 else []
        return [member["state"] for member in items]

    def _must(self, *arguments: str) -> dict[str, Any]:
        done = self.run(*arguments, "--json", "--timeout", f"{PATIENCE:.0f}s")
        if done.returncode == 0:
            return dict(json.loads(done.stdout))
        with suppress(ValueError):
            raise error_of(400, json.loads(done.stderr))
        raise Failed(f"starling {' '.join(arguments)} failed: {done.stderr.strip()}")

    # ---- the end

    def close(self) -> int:
        """Stops the agents, blocking clients and nodes, and deletes the mesh's files.

        Returns:
            The exit code of `starling dev`. A second call returns it again.

        Raises:
            Error: As for RunningAgent.stop(). The nodes are stopped in any case.
        """
        try:
            self._cleanup.close()
        finally:
            code = self._stop_nodes()
        return code

    def _stop_nodes(self) -> int:
        if self._guard.returncode is None:
            self._guard.communicate(b"\n")  # a forked child may hold the pipe open
        return self._guard.wait()

    def __enter__(self) -> PrivateMesh:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.close()


def _find_program() -> str:
    if found := program.find():
        return os.path.abspath(found)
    if named := os.environ.get("STARLING_PROGRAM"):
        raise Failed(f"STARLING_PROGRAM={named} is not an executable file", "correct or unset it")
    raise Failed("a private mesh needs the starling program, which was not found", program.INSTALL)


def _make_directory() -> Path:
    base = tempfile.gettempdir()
    is_short = len(os.fsencode(base)) <= TEMPORARY_PATH_MAX
    directory = Path(tempfile.mkdtemp(prefix="starling-", dir=base if is_short else "/tmp"))
    for name in ("run", "state"):
        (directory / name).mkdir(mode=0o700)
    return directory


def _duration(name: str, seconds: Duration) -> str:
    seconds = in_seconds(seconds)
    if not isinstance(seconds, int | float) or not 0 <= seconds < math.inf:
        raise Invalid(f"invalid {name}={seconds!r}", "pass a number of seconds, 0 or more")
    return f"{round(seconds * 1000)}ms"


def _wait_until(condition: Callable[[], bool], what: str) -> None:
    end, backoff = time.monotonic() + PATIENCE, Backoff(0.005, 0.1)
    while not condition():
        if time.monotonic() > end:
            raise Failed(
                f"the private mesh waited {PATIENCE:.0f} s for {what}",
                "read the log files that nodes() lists",
            )
        time.sleep(backoff.take())
