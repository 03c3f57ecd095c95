"""Where a call stands in the handler's code, relative to its calls of task.save.

A run that resumes from a save skips the earlier turns of its loop, but repeats the calls before
that loop. The log cannot tell the two apart if their payloads are equal, so the code decides.
"""

from __future__ import annotations

import dis
import functools
import itertools
import sys
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import Any

from .runs import Run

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
    for frame in _frames_of(run):
        if frame.f_globals.get("__name__", "").partition(".")[0] in _NOT_THE_HANDLER:
            continue
        earlier, later, repeats = _place(frame.f_code, frame.f_lasti)
        if earlier & later:  # a loop has both the call and a save
            return True
        is_in_loop |= repeats
        saves_before |= bool(earlier)
        saves_after |= bool(later)
    if saves_after:
        return has_successor and (is_in_loop or saves_before)
    return saves_before or is_in_loop or has_successor  # another function may save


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
def _place(code: CodeType, offset: int) -> tuple[set[int], set[int], bool]:
    """The saves that can precede and follow an instruction, and whether it can follow itself."""
    flow = _flow_of(code)
    here = max(each for each in flow if each <= offset)
    saves = {
        each.offset
        for each in dis.get_instructions(code)
        if each.opname in ("LOAD_ATTR", "LOAD_METHOD") and each.argval == "save"
    }
    later = _reachable(flow, here)
    return {each for each in saves if here in _reachable(flow, each)}, saves & later, here in later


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
