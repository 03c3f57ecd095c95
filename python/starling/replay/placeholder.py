"""The invented result of a call that a replay does not make."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any


@dataclass(slots=True)
class Guess:
    """What all tests of placeholders give, in one pass over a handler."""

    truth: bool
    tested: str = ""  # the first call whose result the handler has tested
    pairs: bool = True  # "reuse" may give a record to a call that it does not name


class Placeholder:
    """Its members, its items and most operations on it are placeholders too."""

    def __init__(self, call: str, guess: Guess) -> None:
        self._call, self._guess = call, guess

    def __repr__(self) -> str:
        return f"<the result of {self._call}>"

    def __format__(self, _specification: str) -> str:
        return repr(self)

    def __bool__(self) -> bool:
        self._guess.tested = self._guess.tested or self._call
        return self._guess.truth

    def __contains__(self, _item: object) -> bool:
        return bool(self)

    def __iter__(self) -> Iterator[Any]:
        return iter(())

    def __len__(self) -> int:
        return int(bool(self))

    def __int__(self) -> int:
        return len(self)

    def __float__(self) -> float:
        return float(len(self))

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # libraries recognize their own types by such members
            raise AttributeError(name)
        return self

    def _derive(self, *_: object, **__: object) -> Any:
        return self

    __call__ = __getitem__ = __setitem__ = __neg__ = __abs__ = __round__ = _derive
    __add__ = __sub__ = __mul__ = __truediv__ = __floordiv__ = __mod__ = _derive
    __radd__ = __rsub__ = __rmul__ = __rtruediv__ = __rfloordiv__ = _derive
    __eq__ = __ne__ = __lt__ = __le__ = __gt__ = __ge__ = _derive
    __hash__ = object.__hash__
