"""Tells the user's code from installed code: for the lines that messages name, and for imports.

An agent inherits the installed packages from the explorer, because importing them is slow. It
imports the user's modules itself, so that no two agents share a module's variables.
"""

from __future__ import annotations

import asyncio
import functools
import gc
import importlib
import os
import sys
import sysconfig
import traceback
from collections.abc import Iterable, Iterator
from contextlib import suppress
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from types import CodeType, FrameType, ModuleType
from typing import Any

from . import processes

_INSTALLED = (sysconfig.get_path("stdlib") + "/", f"{Path(__file__).parents[2]}/", "<")
_ORIGIN = os.getcwd()

_compiled: dict[str, tuple[CodeType, list[str] | None]] = {}  # with the folders of a package
_forgotten: list[ModuleType] = []  # kept, so that none of their objects is finalized


@functools.cache
def is_installed(file: str) -> bool:
    return file.startswith(_INSTALLED) or "/site-packages/" in file or "/dist-packages/" in file


def place(file: str, line: int | None) -> str:
    return f"{file.removeprefix(_ORIGIN + '/')}:{line}"


def _frames(frame: FrameType | None) -> Iterator[FrameType]:
    """From the innermost to the fork that began this process."""
    while frame is not None and frame.f_code.co_filename != processes.__file__:
        yield frame
        frame = frame.f_back


def _first_own(frames: Iterable[FrameType]) -> str:
    for frame in frames:
        if not is_installed(frame.f_code.co_filename):
            return place(frame.f_code.co_filename, frame.f_lineno)
    return ""


def caller() -> str:
    """The innermost line of the user's code on this thread's stack; empty if there is none."""
    return _first_own(_frames(sys._getframe()))


def is_importing_package() -> bool:
    modules = (each for each in _frames(sys._getframe()) if each.f_code.co_name == "<module>")
    innermost = next(modules, None)
    return innermost is not None and is_installed(innermost.f_code.co_filename)


def raised_at(error: BaseException) -> str:
    for frame, line in reversed(list(traceback.walk_tb(error.__traceback__))):
        if not is_installed(frame.f_code.co_filename):
            return place(frame.f_code.co_filename, line)
    return ""


def own_traceback(error: BaseException) -> str:
    """Without the frames that lead to the user's code."""
    trace = error.__traceback__
    while trace is not None and is_installed(trace.tb_frame.f_code.co_filename):
        trace = trace.tb_next
    return "".join(traceback.format_exception(type(error), error, trace))


def waiting_places() -> list[str]:
    """The lines of the user's code at which this process's tasks and threads wait."""
    tasks = [each for each in gc.get_objects() if issubclass(type(each), asyncio.Task)]
    places = [_first_own(_awaiting(task.get_coro())) for task in tasks if not task.done()]
    places += [_first_own(_frames(frame)) for frame in sys._current_frames().values()]
    return sorted(set(places) - {""})


def _awaiting(call: Any) -> list[FrameType]:
    frames: list[FrameType] = []
    while frame := getattr(call, "cr_frame", None) or getattr(call, "gi_frame", None):
        frames.insert(0, frame)
        call = getattr(call, "cr_await", None) or getattr(call, "gi_yieldfrom", None)
    return frames


# ---- imports


def _file_of(module: object) -> str:
    """It avoids getattr(), which makes some packages import more."""
    return str(getattr(module, "__dict__", {}).get("__file__") or "")


def _is_own(name: str, module: object, package: str = "") -> bool:
    file = _file_of(module)
    return file.endswith(".py") and (not is_installed(file) or name.partition(".")[0] == package)


def installed_modules(known: set[str], package: str = "") -> list[str]:
    """Those that are not `known` yet, and are not part of an agent's own `package`."""
    return [
        name
        for name, module in list(sys.modules.items())
        if name not in known
        and (file := _file_of(module))
        and is_installed(file)
        and not _is_own(name, module, package)
    ]


def preload(names: Iterable[str]) -> None:
    for name in names:
        with suppress(Exception):  # an agent that needs it meets the same error
            importlib.import_module(name)


def compile_own_modules() -> None:
    """pytest's import hook would rewrite a test module again in each life of each agent."""
    for name, module in list(sys.modules.items()):
        if _is_own(name, module):
            with suppress(OSError, SyntaxError):
                file = _file_of(module)
                code = compile(Path(file).read_bytes(), file, "exec", dont_inherit=True)
                folders = vars(module).get("__path__")
                _compiled[name] = code, None if folders is None else list(folders)


class _CompiledLoader(SourceFileLoader):
    def get_code(self, fullname: str) -> CodeType:
        return _compiled[fullname][0]


class _CompiledFinder:
    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in _compiled:
            return None
        code, folders = _compiled[name]
        loader = _CompiledLoader(name, code.co_filename)
        return spec_from_file_location(
            name, code.co_filename, loader=loader, submodule_search_locations=folders
        )


def own_modules(package: str) -> dict[str, ModuleType]:
    """The user's modules. `package` counts as the user's even if it is installed."""
    return {name: each for name, each in list(sys.modules.items()) if _is_own(name, each, package)}


def forget_own_modules(package: str) -> None:
    for name in own_modules(package):
        _forgotten.append(sys.modules.pop(name))
        parent, _, child = name.rpartition(".")
        if parent in sys.modules and not _file_of(sys.modules[parent]):  # a namespace package
            vars(sys.modules[parent]).pop(child, None)
    sys.meta_path.insert(0, _CompiledFinder())
