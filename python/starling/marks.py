"""Marks: amounts that agents leave under a key, which add up and fade."""

from __future__ import annotations

from dataclasses import dataclass

from .durations import Duration
from .errors import Invalid
from .transport.session import Session
from .transport.wire import given, milliseconds, not_a_string, path_of, query_of


@dataclass(slots=True)
class Mark:
    """A key and the sum of what remains of the amounts that were added to it."""

    key: str
    strength: float


class Marks(Session):
    """Adding and reading marks. Both work during a partition."""

    async def mark(
        self, key: str, amount: float = 1.0, *, half_life: Duration = 60, id: str | None = None
    ) -> float:
        """Adds an amount that fades to the mark under a key. The marks of all nodes add up.

        Args:
            key: The key, of at most 200 bytes. A mark is separate from the value under its key.
            amount: A number from -1e9 to 1e9.
            half_life: The seconds in which this amount halves, from 0.001 up to 30 days.
            id: An idempotency key, which is remembered for an hour.

        Returns:
            The present strength of the key at this node.

        Raises:
            Invalid: The key, the amount or the half-life is out of range.
        """
        if not isinstance(key, str):
            raise not_a_string("key", key)
        if not key:
            raise Invalid("the key of the mark is empty", "pass a key such as route/a-b")
        fields = given(half_life_ms=milliseconds("half_life", half_life), id=id)
        try:
            fields["amount"] = float(amount + 0)  # accepts NumPy's numbers, but no string
        except TypeError:
            raise TypeError(f"amount must be a number, but it is {amount!r:.60}") from None
        answer = await self._node.call("POST", path_of("marks", key), fields, safe=bool(id))
        return float(answer["strength"])

    async def marks(self, prefix: str = "", *, top: int = 100) -> list[Mark]:
        """Lists the strongest marks under a prefix, from this node's replica.

        Args:
            prefix: The beginning of the keys.
            top: The largest number of marks to return, from 1 to 1,000.

        Returns:
            The marks that have not faded, strongest first.

        Raises:
            Invalid: `top` is out of range, or the prefix has too many marks.
        """
        query = query_of({"prefix": prefix, "top": str(top)})
        answer = await self._node.call("GET", "/v1/marks" + query)
        return [Mark(each["key"], float(each["strength"])) for each in answer["items"]]
