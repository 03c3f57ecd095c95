"""Where a call stands in the handler's code, relative to its calls of task.save.

A run that resumes from a save skips the earlier turns of its loop, but repeats the calls before
that loop. The log cannot tell the two apart if their payloads are equal, so the code decides.
"""

from __future__ import annotations

import dis
import functools
import inspect
import itertools
import sys
from collections import ChainMap
from collections.abc import Iterator, Mapping
from contextlib import suppress
from types import CodeType, FrameType, FunctionType
from typing import Any

from ..workers.runs import Run

HELPERS_DEEP = 2  # levels of functions in which a save is found

_UNKNOWN = object()
_VARIABLES = ("LOAD_FAST", "LOAD_DEREF", "LOAD_GLOBAL")
_NOT_THE_HANDLER = {"starling", *sys.stdlib_module_names}
_NO_FALL_THROUGH = (
    "JUMP_FORWARD",
    "JUMP_BACKWARD",
    "RETURN_VALUE",
    "RETURN_CONST",
    "RAISE",
    "RERAISE",
)


def follows_save(run: Run | None, has_successor: bool) -> bool:
    """Whether the present call is a new one, although an equal one preceded the last save.

    `has_successor` says that a further equal call has begun since that save.
    """
    is_in_loop = saves_before = saves_after = False
    frames = [each for each in _frames_of(run) if _is_handler_code(each.f_globals)]
    entered = {each.f_code for each in frames}
    for frame in frames:  # the innermost first
        names = ChainMap(dict(frame.f_locals), frame.f_globals)
        saves = frozenset(_saves_in(frame.f_code, names, entered, HELPERS_DEEP))
        earlier, later, repeats = _place(frame.f_code, frame.f_lasti, saves)
        if earlier & later or (repeats and (saves_before or saves_after)):
            return True  # a loop has both the call and a save
        is_in_loop |= repeats
        saves_before |= bool(earlier)
        saves_after |= bool(later)
    if saves_after:
        return has_successor and saves_before
    return saves_before or is_in_loop or has_successor  # the save is out of sight


def _is_handler_code(module: Mapping[str, Any]) -> bool:
    return module.get("__name__", "").partition(".")[0] not in _NOT_THE_HANDLER


def _saves_in(
    code: CodeType, names: Mapping[str, Any], entered: set[CodeType], depth: int
) -> Iterator[int]:
    """The offsets at which the code names task.save, or a function of its own that calls it."""
    value: Any = _UNKNOWN
    for each in dis.get_instructions(code):
        owner, name = value, each.argval
        if each.opname.startswith(_VARIABLES) and type(name) is tuple:  # it loads two
            name = name[-1]
        is_attribute = each.opname in ("LOAD_ATTR", "LOAD_METHOD")
        if is_attribute and owner is not _UNKNOWN:
            value = inspect.getattr_static(owner, name, _UNKNOWN)
            value = _UNKNOWN if inspect.isdatadescriptor(value) else value
        else:
            value = names.get(name, _UNKNOWN) if each.opname.startswith(_VARIABLES) else _UNKNOWN
        is_save = is_attribute and name == "save" and _may_be_task(owner)
        if is_save or (depth and _calls_save(value, entered, depth - 1)):
            yield each.offset


def _may_be_task(value: Any) -> bool:
    modules = (each.__module__ for each in type(value).__mro__)
    return value is _UNKNOWN or any(each.startswith("starling.") for each in modules)


def _calls_save(function: Any, entered: set[CodeType], depth: int) -> bool:
    if type(function) is not FunctionType or not _is_handler_code(function.__globals__):
        return False
    code = function.__code__
    if code in entered:
        return False
    names = dict.fromkeys((*code.co_varnames, *code.co_cellvars), _UNKNOWN)
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the variable has no value yet
            names[name] = cell.cell_contents
    saves = _saves_in(code, ChainMap(names, function.__globals__), entered | {code}, depth)
    return next(saves, None) is not None


def _frames_of(run: Run | None) -> Iterator[FrameType]:
    """Those of the caller, and those of the handler, which may await it from another stack."""
    yield from _stack(sys._getframe())
    if run is not None and run.thread is not None and run.is_in_thread:
        yield from _stack(sys._current_frames().get(run.thread.ident or 0))
    awaited: Any = run and run.job and run.job.get_coro()
    is_handler = False
    while getattr(awaited, "cr_frame", None) is not None and not awaited.cr_running:
        is_handler |= awaited.cr_code is Run.call.__code__
        if is_handler:
            yield awaited.cr_frame
        awaited = awaited.cr_await


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None and frame.f_code is not Run.call.__code__:
        if frame.f_globals.get("__name__") == "asyncio.events":
            return
        yield frame
        frame = frame.f_back


@functools.lru_cache(maxsize=256)
def _place(code: CodeType, offset: int, saves: frozenset[int]) -> tuple[set[int], set[int], bool]:
    """The saves that can precede and follow an instruction, and whether it can follow itself."""
    flow = _flow_of(code)
    here = max(each for each in flow if each <= offset)
    later = _reachable(flow, here)
    return {each for each in saves if here in _reachable(flow, each)}, later & saves, here in later


def _flow_of(code: CodeType) -> dict[int, list[int]]:
    """The successors of each instruction, by offset."""
    listing = dis.Bytecode(code)
    sends = {each.offset: each.argval for each in listing if each.opname == "SEND"}
    flow: dict[int, list[int]] = {}
    for each, following in itertools.pairwise([*listing, None]):
        assert each is not None
        targets = flow[each.offset] = []
        if following is not None and not each.opname.startswith(_NO_FALL_THROUGH):
            targets.append(following.offset)
        if each.opcode in dis.hasjrel:  # an `await` jumps back to its SEND, but it is no loop
            targets.append(sends.get(each.argval, each.argval))
        entries = getattr(listing, "exception_entries", ())
        targets += [entry.target for entry in entries if entry.start <= each.offset < entry.end]
    return flow


def _reachable(flow: dict[int, list[int]], start: int) -> set[int]:
    found, left = set(), list(flow[start])
    while left:
        if (offset := left.pop()) not in found:
            found.add(offset)
            left += flow.get(offset, ())
    return found
