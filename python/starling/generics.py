"""The type variable of the data in a record, task, event or message.

Its default lets programs write `Event` for `Event[Any]`. Only type checkers need the default, and
they include typing_extensions.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    T = TypeVar("T", default=Any)
else:
    from typing import TypeVar

    T = TypeVar("T")
