"""The build of a skill: what tells the code of one deploy from that of the next.

It covers the handler's package or script, and the modules beside them that they import. It depends
only on files, and not on what a process happens to have imported, so all workers of a deploy agree.
"""

from __future__ import annotations

import hashlib
import os
import re
import sys
import sysconfig
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any, Literal, NamedTuple, TypeAlias

from ..errors import Invalid
from ..layout import FOLDER
from .fingerprints import _sources_of, _unwrapped
from .work_digests import digest_of_code

Remedy: TypeAlias = Literal["reuse", "repeat", "add"]

_STANDARD = Path(sysconfig.get_path("stdlib"))
_IMPORT = re.compile(r"^[ \t]*(?:from[ \t]+(\w+)|import[ \t]+([\w., \t]+))", re.MULTILINE)


class _Source(NamedTuple):
    digest: str
    imports: frozenset[str] = frozenset()  # top-level names


@dataclass(frozen=True, slots=True)
class Build:
    """A worker's code, and what it declares about the tasks of other builds."""

    digest: str
    revision: str = ""
    changed: Mapping[str, Remedy] = field(default_factory=dict)

    @classmethod
    def of(
        cls,
        handler: Callable[..., object],
        version: str | None = None,
        revision: str | None = None,
        changed: Mapping[str, Remedy] | None = None,
    ) -> Build:
        """Reads the source files, so call it soon after they were imported.

        The handler of an adapter has its caller's globals in the attribute `_starling_scope`.
        """
        functions = list(_functions_of(handler))
        files = {file for each in functions for file in _files_of(each.__globals__)}
        files |= _files_of(getattr(handler, "_starling_scope", {}))
        if not (files or functions):
            files = _files_of(getattr(sys.modules.get("__main__"), "__dict__", {}))
        sources = [_read(file) for file in files]
        sources += [_without_file(each) for each in functions if not _file_of(each.__globals__)]
        # The running code counts too, in case the files have been replaced since the import.
        parts = sorted(each.digest for each in sources)
        parts += [digest_of_code(each.__code__) for each in functions[:1]]
        digest = hashlib.sha256(ascii([parts, version]).encode()).hexdigest()[:12]
        return cls(digest, revision or "", dict(changed or {}))

    @property
    def fields(self) -> dict[str, Any]:
        """Its part of the request to /v1/serve."""
        return {"build": self.digest, "revision": self.revision, "changed": self.changed}


def checked_changed(changed: Mapping[str, Remedy] | None) -> dict[str, Remedy]:
    hint = 'write changed={"pay": "reuse"}, "repeat" to drop its record, or "add" for a new call'
    if not isinstance(changed, Mapping | None):
        raise Invalid(f"invalid changed={changed!r:.60}: expected a dict", hint)
    for name, remedy in (changed or {}).items():
        if not (isinstance(name, str) and name) or remedy not in ("reuse", "repeat", "add"):
            raise Invalid(f"invalid entry of changed=: {name!r:.60}: {remedy!r:.60}", hint)
    return dict(changed or {})


def check_version(version: str | None) -> None:
    if not isinstance(version, str | None):
        raise Invalid(f"invalid version={version!r:.60}", "pass a string, such as a commit's id")


def check_repeatable(repeatable: object) -> None:
    if not isinstance(repeatable, bool | None):
        raise Invalid(f"invalid repeatable={repeatable!r:.60}", "pass True or False")


def checked_revision(revision: str | None) -> str | None:
    if not (revision is None or (isinstance(revision, str) and revision)):
        raise Invalid(f"invalid revision={revision!r:.60}", 'pass a string, such as "1"')
    return revision


def _functions_of(handler: object, depth: int = 3) -> Iterator[FunctionType]:
    """The application's functions in a handler, which a decorator may have wrapped."""
    function = _unwrapped(handler)[0]
    if not isinstance(function, FunctionType):
        return
    if not Path(function.__code__.co_filename).is_relative_to(FOLDER):
        yield function
    parts = list[FunctionType]()
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            parts += [cell.cell_contents] if isinstance(cell.cell_contents, FunctionType) else []
    for part in parts if depth else ():
        yield from _functions_of(part, depth - 1)


def _file_of(scope: Mapping[str, object]) -> Path | None:
    file = scope.get("__file__")
    is_source = isinstance(file, str) and file.endswith(".py") and os.path.isfile(file)
    return Path(str(file)).absolute() if is_source else None


def _files_of(scope: Mapping[str, object]) -> set[Path]:
    """The source files that count for the module with these globals."""
    top = file = _file_of(scope)
    if top is None or file is None or file.is_relative_to(FOLDER):
        return set()
    if package := str(scope.get("__package__") or ""):  # it may lack an __init__.py
        top = file.parents[min(package.count("."), len(file.parents) - 1)]
    while (top.parent / "__init__.py").is_file() and top.parent != top:
        top = top.parent
    root = top.parent
    files = set(_walk(top))
    if root.name in ("site-packages", "dist-packages") or root == _STANDARD:
        return files
    pending, seen = list(files), {top.stem}
    while pending:
        for name in _read(pending.pop()).imports - seen:
            seen.add(name)
            found = {*_walk(root / name), *_walk(root / f"{name}.py")} - files
            files |= found
            pending += found
    return files


def _walk(top: Path) -> Iterable[Path]:
    if top == Path(FOLDER) or not top.is_dir():
        return [top] if top.suffix == ".py" and top.is_file() else []
    files: list[Path] = []
    for folder, inner, names in os.walk(top):
        is_environment = "pyvenv.cfg" in names
        inner[:] = [x for x in inner if x.isidentifier() and x != "node_modules"]
        if is_environment:
            inner.clear()
        files += [Path(folder, x) for x in names if x.endswith(".py") and x[0] != "."]
    return files


_sources: dict[Path, tuple[tuple[int, int], _Source]] = {}  # with the file's time and size


def _read(file: Path) -> _Source:
    try:
        status = file.stat()
        stamp = status.st_mtime_ns, status.st_size
        if file not in _sources or _sources[file][0] != stamp:
            _sources[file] = stamp, _scanned(file.read_text("utf-8", "replace"))
    except OSError:
        return _Source("")
    return _sources[file][1]


def _scanned(text: str) -> _Source:
    modules = (x for match in _IMPORT.findall(text) for x in (match[0] or match[1]).split(","))
    return _Source(
        hashlib.sha256(text.encode(errors="replace")).hexdigest(),
        frozenset(x.split()[0].partition(".")[0] for x in modules if x.strip()) - {""},
    )


def _without_file(function: FunctionType) -> _Source:
    """A function of a notebook, an archive, `python -c` or exec()."""
    code: CodeType = function.__code__
    if (text := next(_sources_of(code, function.__globals__), None)) is not None:
        return _scanned(text)
    return _Source(digest_of_code(code))
