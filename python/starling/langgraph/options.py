"""Checks the dicts of options that LangGraph defines, for Store and Saver."""

from __future__ import annotations

from collections.abc import Mapping
from numbers import Real
from typing import Any

from ..errors import Invalid

RENEW_AFTER = 0.1  # of the time to live; an earlier read does not restart it
TTL_MAX = 3650 * 24 * 60  # minutes
TTL_OPTIONS = ("default_ttl", "refresh_on_read", "omit_expired", "sweep_interval_minutes")


def is_number(value: Any) -> bool:
    return isinstance(value, Real) and not isinstance(value, bool)


def check_options(name: str, options: Any, known: tuple[str, ...]) -> None:
    hint = f"pass a dict with any of {', '.join(known)}"
    if not isinstance(options, Mapping):
        raise Invalid(f"invalid {name}={options!r:.60}", hint)
    for option in options:
        if option not in known:
            raise Invalid(f"{name} has the unsupported option {option!r:.60}", hint)


def check_minutes(name: str, minutes: Any, none_means: str = "no expiry") -> None:
    if minutes is not None and not (is_number(minutes) and 0 < minutes <= TTL_MAX):
        raise Invalid(
            f"invalid {name}={minutes!r:.60}: expected more than 0 and at most {TTL_MAX:,} minutes",
            f"pass None for {none_means}",
        )
