"""What identifies a call that has no name or id, in whichever process it is repeated."""

from __future__ import annotations

import dis
import functools
import hashlib
import itertools
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from contextvars import ContextVar
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any

from ..codec.encoding import TooDeep, plain
from ..codec.values import to_json
from ..deploys.fingerprints import _argument, _unwrapped, fingerprint_of
from .choices import Choices

SKILL_IN_NAME = 48  # characters of a skill in the default name of a subtask
_NUMBERED = re.compile(r"(.+)-([0-9a-f]{16})-[0-9]+", re.DOTALL).fullmatch
_OF_ANOTHER_CALL = re.compile(r"/(retry|again|within)(-\d+)?$").search
_CONTENTS = "key", "value", "data", "result", "answer", "answers", "outcome", "option"

# A framework that resumes from checkpoints of its own sets a function that says where it is.
# Otherwise a resumed run would number its calls from 1 again, and get the results of earlier ones.
position: ContextVar[Callable[[], list[str]]] = ContextVar("starling_position", default=list)


def label_of(name: str) -> str:
    """The skill, or the agent and operation, of an automatic name."""
    match = _NUMBERED(name) if len(name) > 19 else None
    return match[1] if match else ""


def is_internal(name: str, kind: str) -> bool:
    """Whether this package makes the call by itself, such as the pause between two tries."""
    is_derived = kind in ("sleep", "lock", "reservation") and _OF_ANOTHER_CALL(name)
    return bool(is_derived) or name.startswith("starling/")


def has_exact_names(assignment: Mapping[str, Any]) -> bool:
    """Whether automatic names sort sets and include the position.

    A task that made its first call below level 14 must find its calls under their earlier names.
    """
    replay = assignment.get("replay")
    return replay is not None and not replay.get("predates_choices")


class Numbering:
    """Names the calls of one run. Equal calls are numbered in their order.

    A run that resumes from a save skips an unknown number of calls, so it could not number one that
    equals a call from before that save. Tasks that began below level 15 do not know their saves.
    """

    def __init__(self, assignment: Mapping[str, Any], choices: Choices) -> None:
        self.ambiguous = ""  # the skill of such a call, which must end the run
        self._is_exact, self._choices = has_exact_names(assignment), choices
        path = assignment["replay"].get("path", ()) if choices.spares_fallbacks else ()
        names = (_NUMBERED(each["name"]) for each in path if each.get("before_save"))
        self._before_save = {match[2] for match in names if match}
        self._since_save: set[str] = set()

    def note_save(self) -> None:
        """A run that saves before it has read the saved value has begun at the start."""
        if not self._choices.has_read_saved:
            self._before_save.clear()
        if self._choices.spares_fallbacks:
            self._before_save |= self._since_save
        self._since_save = set()

    def name(self, call: list[Any], counts: dict[str, int]) -> str:
        """`call` begins with the skill."""
        if self._is_exact:
            call += position.get()()
        digest = hashlib.sha256(to_json(call)).hexdigest()[:16]
        stem, count = f"{call[0][:SKILL_IN_NAME]}-{digest}", counts.get(digest, 0)
        if digest in self._before_save and self._choices.has_read_saved:
            self.ambiguous = call[0]
        self._since_save.add(digest)
        counts[digest] = count + 1
        return f"{stem}-{count + 1}"


def digest_of_change(change: Callable[[Any], Any]) -> str:
    """Tells the functions of a step's updates apart, by their code and the values they capture."""
    function, _ = _unwrapped(change)
    if not isinstance(function, FunctionType):
        return fingerprint_of(change)
    values = [function.__defaults__, function.__kwdefaults__, getattr(change, "__self__", None)]
    values += [getattr(change, "args", None), getattr(change, "keywords", None)]  # of a partial
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the variable has no value yet
            values.append(_used_part(cell.cell_contents, _attributes_read(function.__code__, name)))
    parts = [_code_digest(function.__code__), *map(_captured, values)]
    return hashlib.sha256(ascii(parts).encode()).hexdigest()[:16]


def _used_part(value: Any, names: tuple[str, ...]) -> Any:
    """An object such as `self` has other state, which may change between two tries of a step."""
    attributes = getattr(value, "__dict__", {})
    if not names or _is_ours(value) or any(name not in attributes for name in names):
        return value
    return [attributes[name] for name in names]


@functools.lru_cache(maxsize=1024)
def _attributes_read(code: CodeType, variable: str) -> tuple[str, ...]:
    """Returns no names if the code also uses the captured variable as a whole."""
    names: set[str] = set()
    for use, following in itertools.pairwise(dis.get_instructions(code)):
        if variable in (use.argval if type(use.argval) is tuple else (use.argval,)):
            if (use.opname, following.opname) != ("LOAD_DEREF", "LOAD_ATTR"):
                return ()
            names.add(following.argval)
    return tuple(sorted(names))


def _is_ours(value: Any) -> bool:
    return type(value).__module__.startswith("starling.")


def _captured(value: Any, levels: int = 8) -> Any:
    """Of this package's objects only the contents count, because ages and attempts vary."""
    if levels == 0 or callable(value) or isinstance(value, ModuleType):
        return _argument(value)
    if _is_ours(value):
        value = [getattr(value, x) for x in _CONTENTS if x in getattr(value, "__annotations__", ())]
    elif not isinstance(value, list | tuple | dict):
        with suppress(TypeError, TooDeep):
            value = plain(value)
        if public := {k: v for k, v in getattr(value, "__dict__", {}).items() if k[:1] != "_"}:
            return _argument(public)
        if not isinstance(value, list | dict | str | bytes | int | float | set | frozenset):
            with suppress(Exception):
                if not (text := str(value)).startswith("<"):  # that form has addresses or state
                    return _argument([type(value).__name__, text])
    if isinstance(value, dict):
        return sorted(ascii(_captured(item, levels - 1)) for item in value.items())
    if isinstance(value, list | tuple):
        return [_captured(item, levels - 1) for item in value]
    return _argument(value)


@functools.lru_cache(maxsize=1024)
def _code_digest(code: CodeType) -> str:
    """A fingerprint parses the function's module, which is too slow for each call."""
    cells = tuple(CellType() for _ in code.co_freevars)
    return fingerprint_of(FunctionType(code, {}, closure=cells))
