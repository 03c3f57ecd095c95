"""Times in SQL compare rightly, or the query fails."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def single() -> Iterator[PrivateMesh]:
    with PrivateMesh(1) as mesh:
        yield mesh


@pytest.fixture
def mesh(single: PrivateMesh) -> Iterator[starling.SyncMesh]:
    with single.connect_sync("ann", timeout=30) as client:
        yield client


def ask(mesh: starling.SyncMesh, query: str, *parameters: Any) -> starling.Rows:
    return mesh.sql(query, *parameters, timeout=60)


@pytest.mark.parametrize("hours", [0, 9, -7.5])
def test_times_compare_with_a_datetime_of_any_zone(mesh: starling.SyncMesh, hours: float) -> None:
    name = f"timed{hours}"
    mesh.set(name, 1)
    mesh.publish("timed", 1, subject=name)
    for source in ("state where key = ?", "events where subject = ?"):
        [(text,)] = ask(mesh, f"select time from {source}", name)
        at = datetime.fromisoformat(text).replace(tzinfo=UTC)
        at = at.astimezone(timezone(timedelta(hours=hours)))
        step = timedelta(milliseconds=1)
        for condition, given, count in (
            ("=", at, 1),
            (">", at - step, 1),
            (">", at, 0),
            ("<", at + step, 1),
            ("<", at.replace(microsecond=0), 0),
        ):
            query = f"select count(*) from {source} and time {condition} ?"
            assert ask(mesh, query, name, given) == [(count,)], (query, given)


@pytest.mark.parametrize("rows", ["state where key = 'epoch'", "events where type = 'epoch'"])
def test_comparing_a_time_with_a_number_fails(mesh: starling.SyncMesh, rows: str) -> None:
    mesh.set("epoch", 1)
    mesh.publish("epoch", 1)
    numbers = ["unixepoch()", "julianday()", "strftime('%s')", "cast(strftime('%s') as integer)"]
    for other in [*numbers, "'2027-02-31'", "'2027-01-15T10:00:00+99:99'"]:
        with pytest.raises(starling.SqlInvalid, match="compares a time"):
            ask(mesh, f"select 1 from {rows} and time > {other}")
    with pytest.raises(starling.SqlInvalid, match="compares a time"):
        ask(mesh, f"select unixepoch() < time from {rows} limit 1")
    for right in ("unixepoch(time) > 5", "time > '2020'", "time > '2020-02'", "time glob '2*'"):
        assert ask(mesh, f"select 1 from {rows} and {right} limit 1") == [(1,)]


@pytest.mark.parametrize(
    "query",
    [
        "select max(TIME) > unixepoch() from state",
        "select key, min(TIME) as at from state group by agent having at < unixepoch() - 60",
        "select 1 from events group by subject having max(TIME) between 1 and 1e12",
        "select 1 from state where coalesce(TIME, 0) > cast(strftime('%s') as integer)",
        "select case when key = 'a' then TIME end > 1800000000 from state",
        "select max(TIME, TIME) > julianday() from state",
        "select (select max(TIME) from events) > unixepoch()",
        "select 1 from (select max(TIME) t from events group by type limit 9) where t > 5",
        "with a as materialized (select max(TIME) t from events) select t > 5 from a",
        "select max(TIME) over (partition by type) > unixepoch() from events",
        "select lag(TIME) over (order by type) > unixepoch() from events",
        "select unixepoch() - TIME from state",
        "select cast(TIME as integer) > unixepoch() from state",
        "select coalesce(max(TIME), '') > unixepoch() from state",
        "select avg(TIME) from state",
    ],
)
def test_an_expression_that_uses_a_time_as_a_number_fails(
    mesh: starling.SyncMesh, query: str
) -> None:
    for wrong in ("time", "datetime(time)"):
        with pytest.raises(starling.SqlInvalid, match="a time"):
            ask(mesh, query.replace("TIME", wrong) + " limit 1")
    for right in ("unixepoch(time)", "length(time)", "(time is null)", "(time > date())"):
        ask(mesh, query.replace("TIME", right) + " limit 1")


def test_times_of_different_forms_compare_rightly_or_fail(mesh: starling.SyncMesh) -> None:
    mesh.set("forms", 1)
    query = "select {} from state where key = 'forms'"
    for wrong, right, given in (
        ("max(time) > ?", "unixepoch(max(time)) > ?", 5),
        ("max(time) > ?", "max(time) > ? collate instant", "2020-01-15T10:00:00Z"),
        ("max(time) > ?", "max(time) > ? collate instant", "2020-01-15 10:00:00+02:00"),
        ("max(time) > strftime('%s', ?)", "coalesce(max(time), 0) > datetime(?)", "2020-01-15"),
        ("strftime('%s', time) > ?", "strftime('%s', time) - 1 > ?", 5),
        ("strftime('%Y', time) >= ?", "cast(strftime('%Y', time) as integer) >= ?", 9),
        ("strftime('%w', time) >= ?", "strftime('%w', time) + 0 >= ?", 0),
        ("strftime('%Y', time) not in (1, 2, ?)", "unixepoch(time) not in (1, 2, ?)", 3),
    ):
        with pytest.raises(starling.SqlInvalid, match="compares a time"):
            ask(mesh, query.format(wrong), given)
        assert ask(mesh, query.format(right), given) == [(1,)]


def test_a_union_may_have_times_and_numbers_in_one_column(mesh: starling.SyncMesh) -> None:
    rows = "select 'n' k, count(*) v from state union all select 't', max(time) from state"
    assert ask(mesh, f"select v * 0 from ({rows}) where k = 'n'") == [(0,)]


def test_a_datetime_compares_with_expressions_and_with_times_in_values(
    mesh: starling.SyncMesh,
) -> None:
    now = datetime.now(timezone(timedelta(hours=9)))
    mesh.set("due?", {"at": now.astimezone(UTC)})
    hour = timedelta(hours=1)
    for time in ("max(time)", "coalesce(expires, time)", "value->>'at'"):
        start = f"select key /* ? */ from state where key = 'due?' group by key having {time}"
        found = [("due?",)]
        assert ask(mesh, f"{start} between ? and ?", now - hour, now + hour) == found
        assert ask(mesh, f"{start} > ?2 and ?1 = 'x' and ?=1", "x", now - hour, 1) == found
        assert mesh.sql(f"{start} > :since", named={"since": now - hour}) == found
        assert ask(mesh, f"{start} > ?", now + hour) == []
