"""The function of an update or transaction, by which the tries of a step recognize that write."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import step_ids
from .call_names import digest_of_change


class Change:
    """The function of one update or transaction, with the id of that call."""

    def __init__(self, change: Callable[..., Any], id: str | None) -> None:
        provisional = None if id else step_ids.provisional()
        self.digest = digest_of_change(change) if provisional else ""  # part of a derived id
        self._change, self._after = change, ""
        self.id = provisional + self.digest if provisional else id

    def __call__(self, *values: Any) -> Any:
        result = self._change(*values)
        if self.digest and (after := digest_of_change(self._change)) != self.digest:
            self._after = after
        return result

    def after(self) -> str:
        """Its digest in the next try if it has changed what it captures, and otherwise ""."""
        return self._after
