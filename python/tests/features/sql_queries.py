"""Random keys, events and queries, for comparing the SQL of a node with plain SQLite."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Any

# They differ in case, hold the wildcards of patterns, and sort around starling/.
PREFIXES = [
    "customer/",
    "Customer/",
    "CUSTOMER/",
    "custom",
    "order/",
    "order_",
    "order%",
    "é/",
    "É/",
    "a[1]/",
    "a*",
    "2024/",
    "stark/",
    "starling0",
    "strict/",
    "~",
]
TYPES = ["order.paid", "Order.paid", "order.sent", "order", "log.raw", "7.up"]
SUBJECTS = ["", "acme", "Acme", "zenith", "7"]
AGENTS = ["ann", "bob", "Zoë"]
SCALARS = [
    None,
    True,
    False,
    0,
    -7,
    -200,
    70_000,
    -(2**40),
    2**63 - 1,
    2.0,
    -0.25,
    1e-7,
    1e22,
    "",
    "open",
    "it's",
    'say "x"\n\t\\\x01',
    "naïve 🐦",
    "long " * 60,
]


def key_of(random: Random) -> str:
    return f"{random.choice(PREFIXES)}{random.randrange(120)}"


def value_of(random: Random) -> Any:
    if random.random() < 0.2:
        return random.choice(SCALARS)
    return {
        "health": random.randrange(10),
        "status": random.choice(SCALARS),
        "friend": key_of(random),
        "tags": random.sample(SCALARS, random.choice([0, 2, 17])),
    }


class Query:
    """A random query. Each constant is either a literal or a parameter."""

    def __init__(self, random: Random, times: list[str]) -> None:
        self.random, self.times = random, times
        self.parameters: list[Any] = []
        self.spelled_times: dict[str, str] = {}  # each with the full form of the same instant
        shape = random.choice(
            [
                self.rows,
                self.rows,
                self.first_keys,
                self.groups,
                self.join,
                self.events,
                self.events,
                self.elements,
            ]
        )
        self.text = shape()

    def constant(self, value: Any) -> str:
        if self.random.random() < 0.5:
            self.parameters.append(value)
            return "?"
        if isinstance(value, str):
            return "'" + value.replace("'", "''") + "'"
        return "null" if value is None else str(value)

    def match(self, column: str, word: str) -> str:
        random, given = self.random, self.constant
        start = word[: random.randint(1, len(word))] if word else ""
        forms: list[Callable[[], str]] = [
            lambda: f"= {given(random.choice([word, word, word, None, 7]))}",
            lambda: f"= {given(word.swapcase())} collate nocase",
            lambda: f"in ({given(word)}, {given(key_of(random))}, {given(word)})",
            lambda: f"{random.choice(['<', '<=', '>', '>=', '!='])} {given(word)}",
            lambda: f"> {given(word)} collate nocase",
            lambda: f"between {given(start)} and {given(word + '5')}",
            lambda: f"like {given(start + random.choice(['%', '%', '_%', '%1', '']))}",
            lambda: f"like {given(start.swapcase() + '%')}",
            lambda: f"like {given(start.replace('_', '!_').replace('%', '!%') + '%')} escape '!'",
            lambda: f"not like {given(start + '%')}",
            lambda: f"glob {given(start + random.choice(['*', '*', '?*', '[0-4]*', '']))}",
        ]
        return f"{column} {random.choice(forms)()}"

    def on_keys(self, table: str = "") -> str:
        random = self.random
        others = [
            f"{table}value->>'$.health' < 5",
            f"{table}agent = 'ann'",
            f"{table}type != 'lww'",
            f"{table}time >= '{random.choice(self.times)}'",
        ]
        text = self.match(f"{table}key", key_of(random))
        for _ in range(random.randrange(3)):
            on_key = random.random() < 0.6
            more = self.match(f"{table}key", key_of(random)) if on_key else random.choice(others)
            text = f"({text} {random.choice(['and', 'or'])} {more})"
        return text

    def rows(self) -> str:
        columns = self.random.sample(
            [
                "value",
                "value->>'$.status'",
                "value->'$.tags[1]'",
                "json_type(value)",
                "agent",
                "reason",
                "trace",
                "time",
                "expires",
                "node",
                "version",
                "conflicted",
            ],
            3,
        )
        return f"select {', '.join(columns)} from state where {self.on_keys()} order by key, type"

    def first_keys(self) -> str:
        order = self.random.choice(["", "", "desc", "collate nocase, key"])
        return (
            f"select key from state where {self.on_keys()} order by key {order} limit 40 offset 1"
        )

    def groups(self) -> str:
        return (
            "select agent, count(*), sum(value->>'$.health'), max(key) from state "
            f"where {self.on_keys()} group by 1 order by 1"
        )

    def join(self) -> str:
        return (
            f"select a.key, b.key, b.value from state a {self.random.choice(['', 'left'])} "
            f"join state b on b.key = a.value->>'$.friend' where {self.on_keys('a.')} "
            "and a.value->>'$.health' = 3 order by 1, 2, 3"
        )

    def elements(self) -> str:
        return (
            "select tag.value, count(*) from state s, json_each(s.value, '$.tags') tag "
            f"where {self.on_keys('s.')} group by 1 order by 1"
        )

    def for_plain_sqlite(self) -> tuple[str, list[Any]]:
        """The node compares times as instants. Plain SQLite needs them in one spelling for that."""
        # A numeric column stores 3.0 as 3, whereas the node keeps the type.
        text = self.text.replace("json_type(value)", "json_type(json)")
        for spelled, full in self.spelled_times.items():
            text = text.replace(f"'{spelled}'", f"'{full}'")
        return text, [self.spelled_times.get(each, each) for each in self.parameters]

    def events(self) -> str:
        random = self.random
        time = random.choice(self.times)
        time = random.choice([time, time[:19], time[:10], time.replace(" ", "T")])
        self.spelled_times[time] = time.replace("T", " ") + "0000-00-00 00:00:00.000"[len(time) :]
        parts: list[Callable[[], str]] = [
            lambda: self.match("type", random.choice(TYPES)),
            lambda: self.match("subject", random.choice(SUBJECTS)),
            lambda: f"time {random.choice(['>', '>=', '<', '='])} {self.constant(time)}",
        ]
        where = f" {random.choice(['and', 'and', 'or'])} ".join(
            part() for part in random.sample(parts, random.randint(1, 2))
        )
        return f"select type, subject, data, time, agent from events where {where} order by id"
