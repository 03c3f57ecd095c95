"""The child's side of `python -m starling run --reload`: it reports the files that it imports.

Each report is a line of JSON: {"file": PATH, "stamp": ...} or {"grace": SECONDS}. A file is
reported before it is read, so the reloader also sees an edit during the import, and watches a file
whose import fails. A module that is not found is reported by the files that would provide it.
The files under the agent's folder are reported too, because no finder sees a module that another
process imports or that is loaded by path.
"""

from __future__ import annotations

import json
import os
import signal
import site
import socket
import sys
import sysconfig
import threading
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from importlib.machinery import ModuleSpec, SourceFileLoader
from itertools import islice
from types import CodeType, ModuleType

FILES_MAX = 1000  # under the agent's folder; the reloader checks each ten times a second
ENTRIES_MAX = 20_000


def stamp_of(path: str) -> list[int]:
    """Changes whenever the file is written or replaced. It is empty for a missing file."""
    try:
        found = os.stat(path)
    except OSError:
        return []
    return [found.st_mtime_ns, found.st_size, found.st_ino]


def _entries_under(folders: Sequence[str]) -> Iterator[os.DirEntry[str]]:
    """The nearest come first. It follows no link to a folder."""
    waiting = deque(folders)
    while waiting:
        with suppress(OSError), os.scandir(waiting.popleft()) as entries:
            for entry in entries:
                yield entry
                if entry.is_dir(follow_symlinks=False) and _may_hold_sources(entry):
                    waiting.append(entry.path)


def _may_hold_sources(folder: os.DirEntry[str]) -> bool:
    if folder.name.startswith(".") or folder.name in ("__pycache__", "node_modules"):
        return False
    return not any(os.path.exists(f"{folder.path}/{mark}") for mark in ("pyvenv.cfg", "conda-meta"))


class _SourceOnlyLoader(SourceFileLoader):
    """Cached bytecode would hide an edit that keeps the file's size within one second."""

    def get_code(self, fullname: str) -> CodeType:
        return compile(self.get_data(self.path), self.path, "exec", dont_inherit=True)


class ImportReporter:
    """A finder that delegates to the others and reports what they find."""

    def __init__(self, descriptor: int) -> None:
        self._channel = socket.socket(fileno=descriptor)
        self._channel.set_inheritable(False)
        self._lock = threading.RLock()
        self._process = os.getpid()
        paths = sysconfig.get_paths()
        folders = [paths[name] for name in ("stdlib", "platstdlib", "purelib", "platlib")]
        folders += [*site.getsitepackages(), site.getusersitepackages()]
        self._installed = tuple(os.path.join(os.path.realpath(each), "") for each in folders)
        threading.Thread(target=self._die_with_reloader, daemon=True, name="starling").start()
        sys.meta_path.insert(0, self)

    def report(self, **fields: object) -> None:
        if os.getpid() != self._process:
            return  # a forked child may have inherited the lock while it was held
        with self._lock, suppress(OSError):
            self._channel.sendall(json.dumps(fields).encode() + b"\n")

    def watch_folders(self, folders: Sequence[str]) -> None:
        """Reports the Python files under these folders, up to the limits."""
        entries = islice(_entries_under(folders), ENTRIES_MAX)
        files = (each for each in entries if each.name.endswith(".py") and each.name[0] != ".")
        for file in islice(files, FILES_MAX):
            self._watch(file.path)

    def _die_with_reloader(self) -> None:
        """The channel closes only if the reloader is killed, which must leave no process."""
        with suppress(OSError):
            self._channel.recv(1)
        os.killpg(self._process, signal.SIGKILL)

    def _watch(self, path: str) -> bool:
        if os.path.realpath(path).startswith(self._installed):
            return False
        self.report(file=os.path.abspath(path), stamp=stamp_of(path))
        return True

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            spec = (
                finder.find_spec(fullname, path, target) if hasattr(finder, "find_spec") else None
            )
            if spec is None:
                continue
            origin = spec.origin or ""
            is_local = origin.endswith(".py") and self._watch(origin)
            if is_local and type(spec.loader) is SourceFileLoader:
                spec.loader = _SourceOnlyLoader(fullname, origin)
            return spec
        name = fullname.rpartition(".")[2]
        for folder in sys.path if path is None else path:
            self._watch(os.path.join(folder, f"{name}.py"))
            self._watch(os.path.join(folder, name, "__init__.py"))
        return None
