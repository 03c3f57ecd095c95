"""Read-only SQL over the keys, events, tasks and other data of a node."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from .durations import Duration, in_seconds
from .records import Document
from .transport.session import Session
from .transport.wire import milliseconds

# Strings, names and comments match too, so that nothing in them counts as a parameter.
_TOKEN = re.compile(
    r"""'[^']*'|"[^"]*"|`[^`]*`|\[[^]]*]|--[^\n]*|/\*.*?\*/|\w[\w$]*|(\?\d*|[:@$]\w+)""", re.DOTALL
)


def _comparing_instants(query: str, parameters: list[Any] | dict[str, Any]) -> str:
    """Gives each datetime parameter the collation of times, which expressions do not inherit."""
    values = dict(enumerate(parameters, 1)) if isinstance(parameters, list) else {}
    numbers: dict[str, int] = {}
    highest = 0

    def collated(token: re.Match[str]) -> str:
        nonlocal highest
        name = token[1]
        if name is None:
            return token[0]
        if name == "?":
            number = highest + 1
        else:
            number = int(name[1:]) if name[0] == "?" else numbers.setdefault(name, highest + 1)
        highest = max(highest, number)
        if isinstance(parameters, dict):
            value = parameters.get(name[1:], parameters.get(name))
        else:
            value = values.get(number)
        return f"{name} collate instant " if isinstance(value, datetime) else name

    return _TOKEN.sub(collated, query)


class Row(tuple[Any, ...]):
    """A row of a result: a tuple that also takes the name of a column as an index."""

    _columns: dict[str, int]

    def __getitem__(self, index: Any) -> Any:
        return super().__getitem__(self._columns[index] if isinstance(index, str) else index)

    def keys(self) -> list[str]:
        """Returns the names of the columns, so that dict(row) works."""
        if len(self._columns) < len(self):
            raise ValueError("two columns have the same name; rename one with AS")
        return list(self._columns)

    def _starling_whole(self) -> Document:
        return {"cells": list(self), "columns": self._columns}

    @classmethod
    def _starling_decode(cls, value: Document) -> Row:
        row = cls(value["cells"])
        row._columns = dict(sorted(value["columns"].items(), key=lambda column: column[1]))
        return row


class Rows(list[Row]):
    """The result of a query: a list of rows.

    Attributes:
        columns: The names of the columns.
        as_of: Seconds since the node last had the same keys as all its neighbours. None if it
            never had, or if the query read no keys.
        partial: Rows may be missing, because a node did not respond or is catching up.
    """

    def __init__(self, document: Document) -> None:
        super().__init__(Row(cells) for cells in document["rows"])
        age = document["as_of_ms"]
        self.columns: list[str] = document["columns"]
        self.as_of: float | None = None if age is None else age / 1000
        self.partial: bool = document["partial"]
        positions = {name: self.columns.index(name) for name in self.columns}
        for row in self:
            row._columns = positions

    def _starling_whole(self) -> Document:
        age = None if self.as_of is None else self.as_of * 1000
        return {"rows": [*self], "columns": self.columns, "as_of_ms": age, "partial": self.partial}

    @classmethod
    def _starling_decode(cls, value: Document) -> Rows:
        return cls(value)


class Sql(Session):
    """Read-only SQL."""

    async def sql(
        self,
        query: str,
        *parameters: Any,
        named: Mapping[str, Any] | None = None,
        timeout: Duration = 5,
        max_rows: int = 10_000,
    ) -> Rows:
        """Runs one SELECT, in the dialect of SQLite, at this client's node.

        Args:
            query: The query. sql_schema() lists its tables and columns.
            parameters: One value for each `?`. A list or a dict is bound as JSON text.
            named: The values for parameters such as `:name`, instead of `parameters`.
            timeout: How long the query may take, at most 60 seconds.
            max_rows: A result with more rows is an error. At most 100,000.

        Returns:
            The rows. A column of JSON, such as `value`, is a string unless it holds a number.

        Raises:
            SqlInvalid: The query is not a valid SELECT, or its parameters do not fit.
            SqlLimit: The query exceeded its time, rows, bytes or memory.
        """
        timeout = in_seconds(timeout)
        if named is not None and parameters:
            raise TypeError("pass either positional parameters or named=, not both")
        given = list(parameters) if named is None else dict(named)
        fields = {
            "query": _comparing_instants(query, given) if isinstance(query, str) else query,
            "parameters": given,
            "timeout_ms": milliseconds("timeout", timeout),
            "max_rows": max_rows,
        }
        return Rows(await self._node.call("POST", "/v1/sql", fields, safe=True, waits=timeout))

    async def sql_schema(self) -> dict[str, dict[str, str]]:
        """Returns the tables of SQL. Each maps the names of its columns to their types."""
        tables = (await self._node.call("GET", "/v1/sql/schema"))["items"]
        return {
            table["name"]: {each["name"]: each["type"] for each in table["columns"]}
            for table in tables
        }
