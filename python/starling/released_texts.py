"""The fallback for nodes of release 0.2.0 or earlier, which name a field only in the message.

Those texts no longer change. For any other purpose, use an error's `name` and `field`.
"""

from __future__ import annotations

import re

_FIELDS = {
    "query_malformed": re.compile(r"(?:unknown field|nothing here is called) (\S+)|(\w+) must "),
    "worker_refused": re.compile(r"the worker has \d+ (labels) of "),
}


def field_in_released_text(name: str, message: str) -> str:
    """The field that the message of the error `name` is about, or ""."""
    match = _FIELDS[name].match(message) if name in _FIELDS else None
    return "".join(match.groups("")) if match else ""
