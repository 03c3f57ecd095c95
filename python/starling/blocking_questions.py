"""The method of the blocking client that asks a human, whose signature must be repeated."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .generics import UNTYPED, T, TypeOf
from .loop_thread import LoopThread
from .mesh import Mesh
from .questions import HumanQuestion
from .records import Record, Vote


class SyncQuestions:
    """A base of SyncMesh, which defines the private members."""

    _mesh: Mesh

    @property
    def _loop(self) -> LoopThread:
        raise NotImplementedError

    def ask_human(
        self,
        question: str,
        options: Iterable[str] = (),
        *,
        default: Any = None,
        within: float = 86400.0,
        to: str | None = None,
        id: str | None = None,
        keys: Iterable[str | Record[Any]] = (),
        votes: Iterable[Vote | Mapping[str, Any]] = (),
        details: Any = None,
        wait: bool = True,
        returns: TypeOf[T] | None = UNTYPED,
    ) -> HumanQuestion[T]:
        """Puts a question into the human inbox, and waits for its end. See Mesh.ask_human."""
        asking = self._mesh.ask_human(
            question,
            options,
            default=default,
            within=within,
            to=to,
            id=id,
            keys=keys,
            votes=votes,
            details=details,
            wait=wait,
            returns=returns,
        )
        return self._loop.run(asking)
