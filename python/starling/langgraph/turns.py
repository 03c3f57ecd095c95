"""Decides whether a run may add to its thread. It uses only what one Saver has in memory.

LangGraph does not say which run a call belongs to, but each checkpoint names its parent. A parent
that is not the newest checkpoint is a deliberate fork, unless the thread has moved since the parent
was read or written. That is remembered for each parent, so a read of a newer one changes nothing.
"""

from __future__ import annotations

from ..errors import Conflict, NotFound
from .history import History

REMEMBERED = 128  # checkpoints of a thread
_MISSING = "\0"  # the checkpoint did not exist when it was read


def no_checkpoint(thread_id: str, id: str) -> NotFound:
    return NotFound(
        f"the thread {thread_id!r:.100} has no checkpoint {id!r:.100}; it may have been pruned",
        "use one from get_state_history(), and retain more with Saver(mesh, keep=...)",
    )


class Turns:
    """What a Saver knows about the checkpoints of a thread's outermost graph."""

    def __init__(self) -> None:
        self._seen: str | None = None  # the newest checkpoint at the last read or put
        self._newest_then: dict[str | None, str | None] = {}  # by parent; None is the empty thread

    def read(self, history: History, id: str | None) -> None:
        self._seen = history.newest("")
        is_missing = id and ("", id) not in history.checkpoints
        self._remember(id or self._seen, _MISSING if is_missing else self._seen)

    def put(self, id: str) -> None:
        self._seen = id
        self._remember(id, id)

    def check_exists(self, history: History, thread_id: str, parent: str | None = None) -> None:
        """Raises if a run that has read checkpoints would bring a deleted thread back."""
        if history.checkpoints:
            return
        if parent and self._newest_then.get(parent) == _MISSING:
            raise no_checkpoint(thread_id, parent)
        if self._seen or (parent and parent in self._newest_then):
            raise Conflict(
                f"the thread {thread_id!r:.100} was deleted during this run",
                "invoke the graph again to start a new thread",
            )

    def check_put(
        self, history: History, thread_id: str, parent: str | None, id: str, is_copy: bool
    ) -> None:
        """Raises if the checkpoint would hide others. A copy has the parent of its original."""
        if parent:
            self.check_exists(history, thread_id, parent)
        is_known = parent in self._newest_then and not is_copy
        expected = self._newest_then[parent] if is_known else self._seen
        if parent and expected == _MISSING:
            raise no_checkpoint(thread_id, parent)
        has_moved = history.newest("") not in (None, expected, parent, id)
        if has_moved and (expected or not parent):  # else the thread has left the cache
            raise Conflict(
                f"another run has advanced the thread {thread_id!r:.100}",
                "invoke the graph again, and run one turn of a thread at a time",
            )

    def _remember(self, parent: str | None, newest: str | None) -> None:
        self._newest_then.pop(parent, None)
        self._newest_then[parent] = newest
        if len(self._newest_then) > REMEMBERED:
            del self._newest_then[next(iter(self._newest_then))]
