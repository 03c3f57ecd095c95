"""The cells whose result does not follow from the class of their operation.

Each rule has patterns for contexts and operations, and the first rule that matches applies.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from typing import NamedTuple

from calls import WHOLE_SHARE


class Refused(NamedTuple):
    """Each execution raises the error with `changed: no`, except the first `effects` ones."""

    error: str  # its name, or several if the order of two checks depends on the context
    effects: int = 0


class Kept(NamedTuple):
    """A documented limit gives this count."""

    effects: int
    limit: str


RULES: list[tuple[str, str, Refused | Kept]] = [
    ("node-is-leaving", "*", Refused("node_closed")),
    ("disk-has-stalled", "*", Refused("disk_stalled")),
    ("*", "delete-volatile patch-volatile update-volatile", Refused("invalid")),
    ("*", "add-volatile insert-volatile", Refused("type_mismatch")),
    ("*", "add-strict insert-strict", Refused("strict_key")),
    ("*", "patch-large insert-large", Refused("value_too_long")),
    ("*", "transact-large", Refused("key_not_strict value_too_long")),
    ("*", "transact-shared transact-disk transact-volatile", Refused("key_not_strict")),
    ("*", "act-shared act-large act-disk act-volatile", Refused("key_not_strict")),
    ("task-without-a-quorum", "task-*", Refused("needs_key")),
    ("task-without-a-quorum", "charge", Refused("invalid")),
    ("step", "task-lock task-reserve*", Refused("invalid")),
    ("pool-thread", "task-lock task-reserve*", Refused("step_repeated", 1)),
    ("redelivered-event", "set-large", Refused("value_too_long")),
    ("redelivered-event", "set-strict", Refused("strict_key")),
    ("redelivered-event", "set-volatile", Refused("volatile_key")),
    ("ephemeral-*", "offer-without-quorum", Refused("invalid")),
    ("*-elsewhere* *-a-crash", "offer-without-quorum", Refused("offered_elsewhere", 1)),
    ("requeued-*", "task-lock", Refused("lock_interrupted", 1)),
    ("*-edited-code", "update-* transact-*", Refused("call_changed", 1)),
    ("node-cut-off disk-stalls", "add-* mark", Kept(2, "a shared write needs no quorum")),
    ("resent-*", "set-volatile", Kept(2, "only its node knows the id of a volatile write")),
    ("resent-* *-cut-off *-stalls", "offer-without-quorum", Kept(2, "its key holds at one node")),
    ("ephemeral-*", "reserve task-reserve*", Kept(WHOLE_SHARE, "a removed node's share counts")),
]

# "CONTEXT OPERATION" of the cells that fail. The test also fails if one of them passes.
KNOWN_FAILURES: set[str] = set()


def _matches(patterns: str, name: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns.split())


def verdict_of(context: str, operation: str) -> Refused | Kept | None:
    for contexts, operations, verdict in RULES:
        if _matches(contexts, context) and _matches(operations, operation):
            return verdict
    return None
