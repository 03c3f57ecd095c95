"""Makes the secrets of a decoded pydantic model refuse to give out their mask as their value.

pydantic writes a SecretStr as asterisks, so the secret never reaches the mesh. A handler that does
not use the field can still compare, print and forward the model.
"""

from __future__ import annotations

import functools
import sys
from collections import deque
from collections.abc import Mapping
from typing import Any

from ..named_errors import SecretMasked

MASK = b"**********"


def guard_masked(value: Any, name: str) -> None:
    """Changes the masked secrets in `value` in place. `name` describes the value in the error."""
    left, seen = [(value, name)], set()
    while left:
        each, where = left.pop()
        if id(each) in seen:
            continue
        seen.add(id(each))
        kind = type(each)
        if hasattr(kind, "get_secret_value") and hasattr(each, "_secret_value"):
            if each._secret_value in (MASK, MASK.decode()):
                each.get_secret_value = functools.partial(_refuse, each._secret_value, where)
        elif isinstance(each, Mapping):
            left += [(item, where) for item in each.values()]
        elif isinstance(each, list | tuple | deque | set | frozenset):
            left += [(item, where) for item in each]
        else:
            fields = getattr(kind, "__dataclass_fields__", None) or _fields_of_model(kind)
            left += [(getattr(each, field, None), f"{kind.__name__}.{field}") for field in fields]


def _fields_of_model(kind: type) -> Any:
    return getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", ())


def _refuse(mask: str | bytes, where: str) -> str | bytes:
    """pydantic's own classes also call this, to compare, print and write the secret."""
    if sys._getframe(1).f_globals.get("__name__") == "pydantic.types":
        return mask
    raise SecretMasked(
        f"{where} has no secret value, because pydantic sent it as asterisks",
        "read the secret where it is needed, such as from the environment; to store it in the "
        "mesh, give the field a serializer that returns its value",
        code="E357",
    )
