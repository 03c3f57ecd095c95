"""An Agent that runs in the background of a test, in a thread with its own event loop."""

from __future__ import annotations

import asyncio
import signal
import threading
from types import TracebackType

from ..agent import Agent
from ..agent_run import AgentRun


class RunningAgent:
    """An agent that PrivateMesh.start() has started. As a context manager, it stops on exit."""

    def __init__(self, agent: Agent, node: str) -> None:
        self._run: AgentRun | None = None
        self._error: BaseException | None = None
        self._is_settled = threading.Event()  # it is ready, or it has ended
        self._thread = threading.Thread(
            target=self._live, args=(agent, node), daemon=True, name=f"agent {agent.name}"
        )
        self._thread.start()
        self._is_settled.wait()
        if self._run is None:
            self.stop()

    def _live(self, agent: Agent, node: str) -> None:
        try:
            asyncio.run(agent._serve(node, handle_signals=False, on_ready=self._on_ready))
        except BaseException as error:
            self._error = error
        finally:
            self._is_settled.set()

    def _on_ready(self, run: AgentRun) -> None:
        self._run = run
        self._is_settled.set()

    def stop(self, *, drain: bool = False) -> None:
        """Stops the agent, and returns after its shutdown hooks. A second call does nothing.

        Args:
            drain: Whether running work may finish, as after SIGTERM. By default it is stopped at
                once, as after Ctrl-C, and goes to other workers.

        Raises:
            Error: A handler could not be served. An exception from a hook is raised as it is.
        """
        if self._run is not None:
            self._run.signal(signal.SIGTERM if drain else signal.SIGINT)
        self._thread.join()
        error, self._error = self._error, None
        if error is not None:
            raise error

    def __enter__(self) -> RunningAgent:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.stop()
