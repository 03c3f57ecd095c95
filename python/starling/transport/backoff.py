"""Exponential backoff for retries and polls."""

from __future__ import annotations


class Backoff:
    """Pauses that double from `first` up to `longest` seconds. `pause` is the next one."""

    __slots__ = ("_first", "_longest", "pause")

    def __init__(self, first: float, longest: float) -> None:
        self.pause = self._first = first
        self._longest = longest

    def take(self) -> float:
        pause, self.pause = self.pause, min(2 * self.pause, self._longest)
        return pause

    def reset(self) -> None:
        self.pause = self._first
