"""Tells the node which code makes the calls of a step, so that it can recognize an edit.

The header `Starling-Code` has NAME=HASH for the source files of the handler, the step's function,
and the function of an update or transaction. Two calls come from other code if they give one name
different hashes. Only the handler has a fixed name, because an unchanged program may use functions
of different modules in the tries of one step. One more name carries the step's mark, which a crash
may keep out of the task's choices. Its hash is constant, so it never makes code count as other.
"""

from __future__ import annotations

import functools
import hashlib
import os
import time
from collections.abc import Callable
from types import CodeType
from typing import Any

from ..layout import FOLDER
from ..steps import step_ids
from ..steps.call_names import _code_digest, digest_of_change
from ..steps.recorded_calls import packed_mark
from .fingerprints import _sources_of, _tree_of, _unwrapped

_STARTED = time.time()

Marks = dict[str, str]


def run_marked(handler: object, source: object, function: Callable[[], Any]) -> Any:
    """Calls the function of a step. `source` is the function that the handler has passed."""
    execution = step_ids.execution()
    execution.find_marks = functools.partial(_marks_of_step, handler, source, execution.enclosing)
    return function()


def _marks_of_step(handler: object, function: object, enclosing: Any) -> Marks:
    marks: Marks = {}
    if enclosing and (mark := enclosing[1].mark):
        marks[packed_mark(mark)] = "0"
    if code := _code_of(handler):
        marks["handler"] = _source_digest(code) or _short(_code_digest(code))
    if code := _code_of(function):
        if digest := _source_digest(code):
            marks[_module_of(function)] = digest
        elif code.co_name != "<lambda>":
            marks[_short(code.co_qualname)[:6]] = _short(_code_digest(code))
    return marks


class Change:
    """The function of one update or transaction, with the id and the marks of that call."""

    def __init__(self, change: Callable[..., Any], id: str | None) -> None:
        provisional = None if id else step_ids.provisional()
        self.is_derived = provisional is not None  # the node replaces the id
        self.marks: Marks = {}
        self._change, self._digest = change, digest_of_change(change) if provisional else ""
        self.id = provisional + self._digest if provisional else id
        if step_ids.is_inside() and (code := _code_of(change)):
            own = self.marks["function"] = _short(_code_digest(code))
            source = _source_digest(code)
            self.marks[_module_of(change) if source else "change"] = source or own

    def __call__(self, *values: Any) -> Any:
        result = self._change(*values)
        # A function that has changed what it captures has another digest in the next try.
        if self._digest and (after := digest_of_change(self._change)) != self._digest:
            self.marks["after"] = after
        return result


def _code_of(function: object) -> CodeType | None:
    """None for this package's own functions, because an upgrade of it is no edit."""
    code = getattr(_unwrapped(function)[0], "__code__", None)
    is_foreign = isinstance(code, CodeType) and not code.co_filename.startswith(FOLDER)
    return code if is_foreign else None


def _module_of(function: object) -> str:
    return _short(str(getattr(_unwrapped(function)[0], "__module__", "")))[:6]


def _short(text: str) -> str:
    return hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()[:12]


def _source_digest(code: CodeType) -> str | None:
    """None without source text."""
    return _digest_of_source(id(code), code)


@functools.lru_cache(maxsize=1024)
def _digest_of_source(identity: int, code: CodeType) -> str | None:
    """`identity` tells apart equal functions of a reloaded module."""
    source = next(_sources_of(code, None), None)
    if source is None:
        return None
    try:
        if os.stat(code.co_filename).st_mtime < _STARTED:
            return _short(source)
    except OSError:
        return _short(source) if _tree_of(code, None) else None
    # The file may have been edited since this process loaded it.
    return _short(source if _tree_of(code, None) else f"before {source}")
