"""Lets the copy of an exception match a class that a library makes only on first use.

botocore makes `client.exceptions.NoSuchKey` when an `except` clause names it, which in a replay is
after the copy was raised. Python matches that clause by the bases of the copy's class, so these are
extended when a subclass with the stored name appears.
"""

from __future__ import annotations

import threading
import weakref
from contextlib import suppress
from typing import Any

BASES_MAX = 256

_lock = threading.RLock()
_watched = weakref.WeakSet[type]()
_waiting = weakref.WeakKeyDictionary[type, list[str]]()  # the names that each stand-in adopts


def class_name(kind: type) -> str:
    return f"{kind.__module__}:{kind.__qualname__}"


def watch_subclasses(base: Any) -> bool:
    """Returns False for a built-in class, which cannot report its new subclasses."""
    own = vars(base).get("__init_subclass__")

    def on_subclass(kind: Any, /, **options: Any) -> None:
        inherited = super(base, kind).__init_subclass__
        (inherited if own is None else own.__get__(None, kind))(**options)
        if "_replayed" not in vars(kind):
            _offer_as_base(kind)

    with _lock, suppress(TypeError, AttributeError):
        if base not in _watched:
            base.__init_subclass__ = classmethod(on_subclass)
            _watched.add(base)
        return True
    return False


def adopt_later(stand_in: type, names: list[str]) -> None:
    with _lock:
        _waiting[stand_in] = names


def _offer_as_base(kind: type) -> None:
    with _lock:
        for stand_in, names in list(_waiting.items()):
            if class_name(kind) in names and kind not in stand_in.__mro__:
                others = [each for each in stand_in.__bases__ if each not in kind.__mro__]
                with suppress(TypeError):  # the layouts of their instances differ
                    stand_in.__bases__ = (kind, *others[:BASES_MAX])
