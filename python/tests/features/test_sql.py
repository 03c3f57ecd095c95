"""SQL against real nodes: its rows, its limits, its rights and its command."""

from __future__ import annotations

import asyncio
import csv
import io
import json
import sqlite3
import struct
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random
from typing import Any
from urllib.parse import quote

import pytest
from mesh import await_true
from sql_queries import AGENTS, SUBJECTS, TYPES, Query, key_of, value_of
from token_mesh import TokenMesh

import starling
from starling.testing import PrivateMesh

ENDLESS = "with recursive n(i) as (select 1 union all select i + 1 from n) "
POLICY = {
    "records": {
        "strict/": {"strict": True},
        "memory/": {"vector": {"dimensions": 2}},
        "best/": {"conflicts": {"merge": "max"}},
    }
}


@pytest.fixture(scope="module")
def single() -> Iterator[PrivateMesh]:
    with PrivateMesh(1) as mesh:
        with mesh.connect_sync(timeout=30) as client:
            client.apply_policy(POLICY)
        yield mesh


@pytest.fixture
def mesh(single: PrivateMesh) -> Iterator[starling.SyncMesh]:
    with single.connect_sync("ann", timeout=30) as client:
        yield client


def ask(mesh: starling.SyncMesh, query: str, *parameters: Any) -> starling.Rows:
    return mesh.sql(query, *parameters, timeout=60)


def fill(single: PrivateMesh, random: Random) -> None:
    for agent in AGENTS:
        with single.connect_sync(agent, timeout=30) as client:
            keys = {key_of(random): value_of(random) for _ in range(250)}
            client.write(
                [
                    ("set", key, value)
                    for key, value in keys.items()
                    if not key.startswith("strict/")
                ],
                reason=f"by {agent}",
            )
            for number in range(4):
                client.set(f"strict/{random.randrange(20)}", value_of(random))
                client.set(f"order/brief{number}", value_of(random), ttl=3600)
                client.add(f"customer/count{number}", random.randint(-5, 5))
                client.insert(f"Customer/set{number}", agent)
            for _ in range(15):
                client.publish(
                    random.choice(TYPES), value_of(random), subject=random.choice(SUBJECTS)
                )


def exported(mesh: starling.SyncMesh) -> sqlite3.Connection:
    """Plain SQLite, with what the listings of keys and events return."""

    def items(path: str) -> Iterator[Any]:
        page: Any = {"more": True, "last": ""}
        while page["more"]:
            page = mesh.request("GET", f"{path}&after={quote(str(page['last']))}")
            yield from page["items"]

    def text(value: Any) -> Any:
        if type(value) in (int, float):
            return value
        return json.dumps(value, separators=(",", ":"), ensure_ascii=False, sort_keys=True)

    def time(stamp: str | None) -> str | None:
        return stamp and stamp.replace("T", " ").removesuffix("Z")

    plain = sqlite3.connect(":memory:")
    plain.execute(
        "create table state(key text, value numeric, type text, agent text, reason text, "
        "trace text, time text, expires text, node text, version text, conflicted int, json)"
    )
    plain.executemany(
        "insert into state values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
        [
            (
                each["key"],
                text(each["value"]),
                each["type"],
                each["agent"],
                each["reason"],
                each["trace"],
                time(each["written_at"]),
                time(each.get("expires_at")),
                each["node"],
                each["version"],
                each["conflicted"],
                text(each["value"]),
            )
            for each in items("/v1/state?prefix=")
            if not each["key"].startswith("starling/")
        ],
    )
    plain.execute(
        "create table events(type text, subject text, data numeric, time text, agent text, id text)"
    )
    plain.executemany(
        "insert into events values (?, ?, ?, ?, ?, ?)",
        [
            (
                each["type"],
                each.get("subject", ""),
                text(each.get("data")),
                time(each["time"]),
                each["agent"],
                each["id"],
            )
            for each in items("/v1/events/list?from=start")
        ],
    )
    return plain


@pytest.mark.skipif(sqlite3.sqlite_version_info < (3, 38), reason="Python's SQLite lacks ->>")
def test_200_generated_queries_return_the_rows_of_plain_sqlite(
    single: PrivateMesh, mesh: starling.SyncMesh
) -> None:
    random = Random(51)
    fill(single, random)
    with closing(exported(mesh)) as plain:
        times = [row[0] for row in plain.execute("select time from events")]
        assert len(times) == 45
        assert plain.execute("select count(*) from state").fetchone()[0] > 500  # several pages
        with_rows = 0
        for _ in range(200):
            query = Query(random, times)
            expected = plain.execute(*query.for_plain_sqlite()).fetchall()
            assert ask(mesh, query.text, *query.parameters) == expected, vars(query)
            with_rows += bool(expected)
        either = "select key from state where key = ? collate nocase or key = ? order by key"
        for key in ("ORDER/BRIEF1", "order/brief1"):
            assert ask(mesh, either, key, "none") == [("order/brief1",)]
    assert with_rows > 100


def test_values_without_a_plain_json_form_match_get(
    single: PrivateMesh, mesh: starling.SyncMesh
) -> None:
    values = [
        b"\x00\xff",
        float("inf"),
        {"$base64": "mine"},
        "\udcff",
        "x" * 100_000,
        [1e15, 123456789012345.0, 0.0001, -0.0, 5e-324, -(2**63)],
    ]
    for number, value in enumerate(values):
        mesh.set(f"odd/{number}", value)
        shown = json.loads(single.run("get", f"odd/{number}", "--json-value").stdout)
        [[text]] = ask(mesh, "select value from state where key = ?", f"odd/{number}")
        assert repr(json.loads(text)) == repr(shown)


def test_numbers_compare_as_numbers(mesh: starling.SyncMesh) -> None:
    for price in 9, 50.5, 250:
        mesh.set(f"cost/{price}", price)
        mesh.set("cost/latest", price)
        mesh.publish("cost.set", price)
    for source in (
        "select value as n from state where key glob 'cost/[0-9]*'",
        "select value as n from history where key = 'cost/latest'",
        "select data as n from events where type = 'cost.set'",
    ):
        assert ask(mesh, f"select n from ({source}) order by n") == [(9,), (50.5,), (250,)]
        assert ask(mesh, f"select n from ({source}) where n > ?", "100") == [(250,)]
        assert ask(mesh, f"select max(n), max(n) < 1000, min(n->>'$') from ({source})") == [
            (250, 1, 9)
        ]


def test_expired_and_deleted_keys_are_absent_but_have_a_history(mesh: starling.SyncMesh) -> None:
    mesh.set("gone/expired", 1, ttl=0.001)
    for number in range(40):  # more than a page
        mesh.set("gone/deleted", number)
    mesh.delete("gone/deleted")
    await_true(lambda: not mesh.get("gone/expired"))
    assert ask(mesh, "select key from state where key glob 'gone/*'") == []
    changes = ask(mesh, "select action, value from history where key = 'gone/deleted'")
    assert changes == [("del", "null"), *(("set", number) for number in range(39, -1, -1))]
    mesh.set("gone/not", "here")
    assert ask(
        mesh,
        "select h.value->>'$' from history h join state s using (key) where s.key like 'gone/%'",
    ) == [("here",)]
    with pytest.raises(starling.SqlInvalid, match="needs a key"):
        ask(mesh, "select * from history")


def test_a_partitioned_node_answers_and_conflicts_are_resolved_afterwards() -> None:
    query = "select key, value, conflicted from state"
    with (
        PrivateMesh() as three,
        three.connect_sync(timeout=30) as one,
        three.connect_sync(node=3, timeout=30) as other,
    ):
        one.apply_policy(POLICY)
        other.get("starling/policy", latest=True)
        three.cut(3)
        for client, value in ((one, 9), (other, 4)):
            client.write([("set", "best/bid", value), ("set", "plain", value)])
        assert ask(other, query) == [("best/bid", 4, 0), ("plain", 4, 0)]
        three.heal()
        await_true(lambda: other.get("best/bid").value == 9)
        rows = ask(other, query)
        assert [row[:2] for row in rows] == [("best/bid", 9), ("plain", other.get("plain").value)]
        assert rows[1]["conflicted"] == 1


async def test_every_table_shows_its_rows(single: PrivateMesh) -> None:
    async with single.connect("cleo", timeout=30) as mesh:

        async def double(number: int) -> int:
            return 2 * number

        async def risk(subject: str) -> int:
            return len(subject)

        mesh.skill("double")(double)
        mesh.feature("risk", version=3)(risk)
        await mesh.offer("double", 2, id="d-1")
        await mesh.get_feature("risk", "acme")
        await mesh.set_limit("budget", "2.5", unit="EUR")
        await mesh.push_contract("order", {"type": "object"})
        await mesh.propose("lunch", "What do we eat?", ["soup", "rice"], status_quo="rice")
        for query, row in {
            "select key, state, agent, worker from tasks where skill = 'double'": (
                "d-1",
                "done",
                "cleo",
                "cleo",
            ),
            "select count(*) from tasks a join tasks b using (id)": (1,),
            "select a.skills, m.state, m.self from agents a join members m on m.id = a.node "
            "where agent = 'cleo'": ('["double"]', "alive", 1),
            "select name, version, stored from features": ("risk", 3, 1),
            "select name, unit, amount, free from limits": ("budget", "EUR", 2.5, 2.5),
            "select name, version, schema->>'type' from contracts": ("order", 1, "object"),
            "select name, options, closed, decided from decisions": (
                "lunch",
                '["soup","rice"]',
                0,
                None,
            ),
        }.items():
            assert await mesh.sql(query, timeout=30) == [row], query
        for table, columns in (await mesh.sql_schema()).items():
            if table not in ("history", "costs", "search"):
                rows = await mesh.sql(f"select * from {table} limit 1", timeout=30)
                assert rows.columns == list(columns)
                assert not rows.partial


def test_search_and_similarity_rank_vectors(mesh: starling.SyncMesh) -> None:
    for name, vector in {"east": [1, 0], "north": [0, 1], "between": [3, 4]}.items():
        mesh.set(f"memory/{name}", {"text": name, "embedding": vector})
    best = [("east", 1), ("between", 0.6)]
    for given in ([1, 0], struct.pack("2f", 1, 0)):
        assert (
            ask(mesh, "select value->>'text', round(score, 3) from search('memory/', ?, 2)", given)
            == best
        )
        assert (
            ask(
                mesh,
                "select value->>'text', round(similarity(value->'embedding', ?), 3) "
                "from state where key like 'memory/%' order by 2 desc limit 2",
                given,
            )
            == best
        )
    assert ask(
        mesh,
        "select near.key from state s, search('memory/', s.value->'embedding', 2) near "
        "where s.key = 'memory/north' and near.key != s.key",
    ) == [("memory/between",)]
    assert ask(mesh, "select similarity('[3,4]', '[0,0]', 'l2'), similarity(null, '[1]')") == [
        (-5, None)
    ]
    assert ask(mesh, "select similarity(?->'embedding', '[1]')", {"embedding": None}) == [(None,)]
    for query, cause in {
        "select similarity('[1]', '[1,2]')": "1 and 2 dimensions",
        "select similarity('x', '[1]')": "JSON array",
        "select * from search('memory/', '[1,0]', 0)": "1 to 1,000",
    }.items():
        with pytest.raises(starling.SqlInvalid, match=cause):
            ask(mesh, query)


def test_parameters_are_bound_and_rows_have_names(mesh: starling.SyncMesh) -> None:
    values = ["'; drop table state; --", "a\0b", b"\x00", b"", None, 2**63 - 1, 2.0]
    assert ask(mesh, "select ?, ?, ?, ?, ?, ?, ?", *values) == [tuple(values)]
    [row] = mesh.sql("select :a as a, :b->>'c' as c", named={"a": True, "b": {"c": 5}}, timeout=60)
    assert (row["c"], row[0], dict(row)) == (5, 1, {"a": 1, "c": 5})
    with pytest.raises(starling.SqlInvalid, match="takes 1 parameter, but got 2"):
        ask(mesh, "select ?", 1, 2)
    with pytest.raises(starling.SqlInvalid, match="no parameter :b"):
        mesh.sql("select :a", named={"a": 1, "b": 2})
    with pytest.raises(starling.Invalid, match="timeout"):
        mesh.sql("select 1", timeout=0)
    with pytest.raises(ValueError, match="same name"):
        dict(mesh.sql("select 1 n, 2 n", timeout=60)[0])


@pytest.mark.parametrize(
    ("query", "cause"),
    [
        ("delete from state", "read-only"),
        ("insert into state(key) values ('a')", "read-only"),
        ("update sqlite_master set sql = ''", "read-only"),
        ("create table t(a)", "read-only"),
        ("create temp table t as select 1", "read-only"),
        ("attach 'FILE' as other", "read-only"),
        ("vacuum into 'FILE'", "read-only"),
        ("pragma temp_store = file", "read-only"),
        ("begin", "read-only"),
        ("select load_extension('FILE')", "not authorized"),
        ("select * from dbstat", "no such table"),
        ("select 1; select 2", "more than one statement"),
        ("select 1; delete from state", "more than one statement"),
        ('select "kye" from state', "no such column: kye"),
        ("-- nothing", "empty"),
    ],
)
def test_anything_but_one_select_is_refused(
    mesh: starling.SyncMesh, tmp_path: Path, query: str, cause: str
) -> None:
    with pytest.raises(starling.SqlInvalid, match=cause):
        ask(mesh, query.replace("FILE", str(tmp_path / "other.db")))
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("query", "timeout", "cause"),
    [
        (ENDLESS + "select count(*) from n", 0.2, "did not finish within 200ms"),
        (ENDLESS + "select i from n", 60, "more than 10000 rows"),
        (ENDLESS + "select zeroblob(1000000) from n", 60, "larger than 16 MiB"),
        (
            ENDLESS + "select i, zeroblob(1000000) || i from n order by 1 desc",
            60,
            "128 MiB of memory",
        ),
        ("select zeroblob(100000000)", 60, "more than 32 MiB"),
    ],
)
def test_a_query_past_a_limit_is_stopped_and_the_node_still_writes(
    mesh: starling.SyncMesh, query: str, timeout: float, cause: str
) -> None:
    with pytest.raises(starling.SqlLimit, match=cause):
        mesh.sql(query, timeout=timeout)
    mesh.set("after/limit", cause)
    assert ask(mesh, "select value->>'$' from state where key = 'after/limit'") == [(cause,)]


async def test_writes_pass_endless_queries_and_a_disconnect_stops_them(single: PrivateMesh) -> None:
    async with single.connect(timeout=30) as mesh:
        endless = [
            asyncio.create_task(mesh.sql(ENDLESS + "select count(*) from n", timeout=60))
            for _ in range(4)
        ]
        while True:  # until the four have taken every turn
            try:
                await mesh.request("POST", "/v1/sql", {"query": "select 1", "timeout_ms": 100})
            except starling.Overloaded:
                break
            except starling.SqlLimit:
                continue
        await mesh.set("during/queries", 1)
        assert not any(each.done() for each in endless)
        for each in endless:
            each.cancel()
        await asyncio.wait(endless)
        assert await mesh.sql("select 1", timeout=30) == [(1,)]


def test_a_token_reads_only_what_its_scopes_allow() -> None:
    with ExitStack() as stack:
        mesh = TokenMesh(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        for key in ("price/a", "PRICE/b", "salary/ann"):
            mesh.local()(f"PUT /v1/state/{key}", value=1)
        narrow, reader = mesh.agent("ann", "write:price/"), mesh.agent("bob", "read")
        own = narrow("POST /v1/sql", query="select key from state where key glob 'price/*'")
        assert own["rows"] == [["price/a"]]
        between = "select key from state where key between 'price/a' and 'price/z'"
        assert narrow("POST /v1/sql", query=between)["rows"] == [["price/a"]]
        assert len(reader("POST /v1/sql", query="select key from state")["rows"]) == 3
        for source in (
            "state",
            "state where key like 'price/%'",
            "state where key = 'salary/ann'",
            "history where key = 'salary/ann'",
            "events",
            "tasks",
            "costs where task = 'job'",
            "agents",
            "limits",
            "decisions",
            "features",
            "search('salary/', '[1]', 1)",
        ):
            assert (
                narrow.refusal("POST /v1/sql", query=f"select * from {source}") == "scope_missing"
            )


def test_the_command_prints_a_table_json_and_csv_without_formulas(single: PrivateMesh) -> None:
    def run(*words: str) -> str:
        done = single.run("sql", "--timeout", "60s", *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    assert run("select ? as n, null as m, char(27) as c", "7").split() == [
        "n",
        "m",
        "c",
        "7",
        "NULL",
        "\\x1b",
    ]
    assert json.loads(run("select ?, ?", "7", "x", "--json"))["rows"] == [[7, "x"]]
    assert run("select ?", "7", "--text", "-o", "jsonl") == '["7"]\n'
    cells = "'=1+1' as \"@a\", ' +x', '-2+3', -2, '-2.5', 'a,\"b\"' || char(10) || 'é', null"
    head, row = csv.reader(io.StringIO(run(f"select {cells}", "-o", "csv")))
    assert head[0] == "'@a"
    assert row == ["'=1+1", "' +x", "'-2+3", "-2", "-2.5", 'a,"b"\né', ""]
    assert "conflicted" in run("--schema")
    refused = single.run("sql", "selec 1")
    assert refused.returncode == 2
    assert 'near "selec": syntax error' in refused.stderr
