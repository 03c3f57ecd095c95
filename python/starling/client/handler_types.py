"""The types with which mypy and pyright check an offer that names a handler.

An offer has one overload for a handler that takes the task first, one for a handler that takes the
payload first, and one for no payload. mypy would not infer the payload's type from their union.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, Generic, TypeAlias, TypeVar

from .generics import MYPY

D = TypeVar("D")  # the payload
V = TypeVar("V")  # the result
Unsolved = TypeVar("Unsolved")

# Only in a recursive union does mypy prefer the awaitable to the bare type variable.
Returned: TypeAlias = "Awaitable[Returned[V]] | V"

# mypy infers nothing from a union of two variables, and so takes D from the handler alone.
# Otherwise it would refuse a literal for a TypedDict, a Literal or a list[float].
if TYPE_CHECKING and MYPY:
    Payload: TypeAlias = D | Unsolved
else:

    class _NoValue(Generic[Unsolved]):
        """It gives the alias the same parameters for other checkers."""

    Payload: TypeAlias = "D | _NoValue[Unsolved]"

DataFirst: TypeAlias = "Callable[[D], Returned[V]] | Callable[[D, Any], Returned[V]]"
NoData: TypeAlias = "Callable[[], Returned[V]] | DataFirst[None, V]"
