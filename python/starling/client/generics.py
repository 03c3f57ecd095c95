"""The type variable of the data in a record, task, event or message.

Its default lets programs write `Event` for `Event[Any]`. Only type checkers need the default, and
they include typing_extensions. `TypeOf[T]` is the type of arguments such as `returns=`.
"""

from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    T = TypeVar("T", default=Any)
    R = TypeVar("R", default=Any)  # for the methods of a class that is generic in T
else:
    from typing import TypeVar

    T = TypeVar("T")
    R = TypeVar("R")

UNTYPED: Any = None  # as a default; pyright would take a literal None for the type of the result
MYPY = False  # mypy takes this name to be true

if not TYPE_CHECKING:
    TypeOf = type
elif MYPY:
    from typing import _SpecialForm

    _Member = TypeVar("_Member", covariant=True)

    class _Union(Protocol[_Member]):
        """Matches `A | B` with Any as its member. Otherwise mypy would infer A alone."""

        @property
        def __args__(self) -> tuple[_Member, ...]: ...

    TypeOf: TypeAlias = type[T] | _Union[T] | _SpecialForm
else:
    from typing_extensions import TypeForm

    TypeOf: TypeAlias = TypeForm[T]
