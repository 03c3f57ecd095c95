"""Every duration that a caller passes is a number of seconds or a timedelta."""

from __future__ import annotations

from datetime import timedelta
from typing import TypeAlias, TypeVar

Duration: TypeAlias = float | timedelta
Other = TypeVar("Other")


def in_seconds(duration: timedelta | Other) -> float | Other:
    """Converts a timedelta, and leaves other values to the caller's own checks."""
    return duration.total_seconds() if isinstance(duration, timedelta) else duration
