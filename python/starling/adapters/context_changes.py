"""Records how a tool call changes the context or `deps` of its run, since a replay skips the call.

The step stores each changed field with the digests of the values that it had during the call. A
replay sets the field only if it has one of those. So parallel calls end with the newest value in
any order, and a replay does not roll back an object that outlives the run.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from ..records import Document
from ..steps.credentials import is_credential
from ..transport.local_node import log
from .stored_objects import Unstorable, attributes_of, packed, unpacked

FIELDS_MAX = 256  # a larger mapping is a database
VALUES_MAX = 10_000  # in one field

_MISSING = "missing"


@dataclass(slots=True, eq=False)
class _Field:
    value: Any
    digest: str
    stored: Document  # it is empty for a credential, and for an object that is not data


_Snapshot = dict[str, _Field]


@dataclass(slots=True, eq=False)
class _Watch:
    task: object
    seen: list[_Snapshot]
    is_shared: bool = False  # with a call of another task, whose changes these may be


_watches: dict[int, list[_Watch]] = {}  # by the identity of the context


async def with_changes(
    task: object, context: Any, call: Callable[[], Awaitable[Document]]
) -> Document:
    """Adds the changes to the stored result of the call."""
    if context is None:
        return await call()
    own, watches = _Watch(task, [_snapshot(context)]), _watches.setdefault(id(context), [])
    watches.append(own)
    if any(each.task is not task for each in watches):
        for each in watches:
            each.is_shared = True
    try:
        result = await call()
    finally:
        watches.remove(own)
        if not watches:
            _watches.pop(id(context), None)
    before, after = own.seen[0], _snapshot(context)
    for each in watches:
        each.seen.append(after)
    changes: Document = {}
    for name in before | after:
        old, new = before.get(name), after.get(name)
        if (digest := _digest(after, name)) != _digest(before, name):
            changes[name] = {"was": [_digest(each, name) for each in own.seen], "is": digest}
            changes[name] |= new.stored if new else {}
            if old and new and old.value is new.value:
                changes[name]["in_place"] = True
    return result | {"changes": changes} if changes and not own.is_shared else result


def restore(context: Any, changes: Document, step: str) -> None:
    now = _snapshot(context) if changes else {}
    for name, change in changes.items():
        if _digest(now, name) == change["is"]:
            continue
        with suppress(Unstorable, AttributeError):
            if _digest(now, name) in change["was"]:
                _apply(context, name, change)
                continue
        log.warning(
            "the replay of %s cannot restore the tool's change of %r in its context or deps; "
            "return the value from the tool instead",
            step,
            name,
        )


def _apply(context: Any, name: str, change: Document) -> None:
    is_mapping = isinstance(context, dict)
    if change["is"] == _MISSING:
        del (context if is_mapping else vars(context))[name]
        return
    if "value" not in change:
        raise Unstorable(name)
    old, new = _fields_of(context).get(name), unpacked(change["value"])
    if change.get("in_place") and type(old) is type(new):  # the handler may hold it too
        _overwrite(old, new)
    elif is_mapping:
        context[name] = new
    else:
        object.__setattr__(context, name, new)


def _overwrite(old: Any, new: Any) -> None:
    if isinstance(old, list | bytearray):
        old[:] = new
    elif isinstance(old, dict | set):
        old.clear()
        old.update(new)
    else:
        for name, value in attributes_of(new).items():
            object.__setattr__(old, name, value)


def _fields_of(context: Any) -> dict[str, Any]:
    if isinstance(context, list | set):
        return {"": context}
    fields = context if isinstance(context, dict) else attributes_of(context)
    if len(fields) > FIELDS_MAX:
        return {}
    return {name: value for name, value in list(fields.items()) if isinstance(name, str)}


def _snapshot(context: Any) -> _Snapshot:
    return {name: _field(name, value) for name, value in _fields_of(context).items()}


def _field(name: str, value: Any) -> _Field:
    try:
        stored = packed(value, VALUES_MAX)
    except (Unstorable, RuntimeError):  # another thread may be changing its size
        return _Field(value, type(value).__name__, {})
    digest = hashlib.sha256(json.dumps(stored).encode()).hexdigest()
    if is_credential((name, value)) or _has_credential(stored):
        return _Field(value, digest[:3], {})  # enough for a warning, but not to confirm a guess
    return _Field(value, digest[:16], {"value": stored})


def _has_credential(stored: Any) -> bool:
    """The fields of a packed value are pairs of a name and a value."""
    return is_credential(stored) or (type(stored) is list and any(map(_has_credential, stored)))


def _digest(snapshot: _Snapshot, name: str) -> str:
    return snapshot[name].digest if name in snapshot else _MISSING
