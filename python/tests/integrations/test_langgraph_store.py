"""LangGraph's store, compared with the framework's own where that has the feature."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from typing import Any, TypedDict

import pytest
from conftest import PATIENCE
from langgraph.config import get_store
from langgraph.graph import START, StateGraph
from langgraph.store.memory import InMemoryStore
from mesh import await_true

import starling
from starling.langgraph import Store
from starling.langgraph import store as store_module
from starling.testing import PrivateMesh

DEEP = tuple("abcdefghijkl")


def embed(texts: list[str]) -> list[list[float]]:
    return [[text.count(letter) + 0.01 for letter in "abc"] for text in texts]


INDEX: Any = {"dims": 3, "embed": embed, "fields": ["text", "tags[*]"]}


@pytest.fixture(scope="module")
def private() -> Iterator[PrivateMesh]:
    """An index changes the policy, so these tests have their own mesh."""
    with PrivateMesh(1) as mesh:
        yield mesh


@pytest.fixture(scope="module")
def mesh(private: PrivateMesh) -> starling.SyncMesh:
    return private.connect_sync(timeout=PATIENCE)


@pytest.fixture
def prefix() -> str:
    return f"graphs-{secrets.token_hex(4)}/"


def test_filters_and_namespaces_match_those_of_the_framework(mesh: Any, prefix: str) -> None:
    stores = Store(mesh, prefix=prefix), InMemoryStore()
    namespaces = [
        ("u", "ann"),
        ("u", "anna"),
        ("u/ann",),
        ("u", "é" * 300),
        DEEP,
        (*DEEP[:-1], "x"),
    ]
    for store in stores:
        for n, namespace in enumerate(namespaces):
            for key in "", "a//b" * 100:
                store.put(namespace, key, {"n": n, "more": {"odd": n % 2 == 1}, "tags": [n]})
        store.delete(("u", "anna"), "")
        store.delete(("u", "ann"), "absent")

    def found(store: Any, namespace: Any, filter: Any) -> Any:
        items = store.search(namespace, filter=filter, limit=100)
        return sorted((item.namespace, item.key, item.value) for item in items)

    filters = [None, {"n": 1}, {"n": {"$gt": 0, "$lte": 3}}, {"more": {"odd": True}}]
    for namespace in (), ("u",), ("u", "ann"), DEEP:
        for filter in *filters, {"tags": [2]}, {"n": {"$ne": 4}}:
            assert found(stores[0], namespace, filter) == found(stores[1], namespace, filter)
    for options in {}, {"prefix": ("*", "ann")}, {"suffix": ("x",)}, {"max_depth": 1, "offset": 1}:
        assert stores[0].list_namespaces(**options) == stores[1].list_namespaces(**options)
    assert stores[0].get(("u", "anna"), "") is None


def test_overwriting_keeps_the_creation_time_and_moves_the_item_first(
    mesh: Any, prefix: str
) -> None:
    store = Store(mesh, prefix=prefix)
    store.put(("u",), "a", {"n": 1})
    store.put(("u",), "b", {})
    created = store.get(("u",), "a").created_at
    store.put(("u",), "a", {"n": None})
    first, second = store.search(("u",))
    assert (first.value, first.created_at, second.value) == ({"n": None}, created, {})
    assert store.search(("u",), offset=1, limit=1) == [second]


@pytest.mark.parametrize("hits_max", [1000, 2])
def test_query_ranks_like_the_framework_and_filters_before_the_limit(
    mesh: Any, prefix: str, monkeypatch: pytest.MonkeyPatch, hits_max: int
) -> None:
    monkeypatch.setattr(store_module, "HITS_MAX", hits_max)
    ours, theirs = Store(mesh, index=INDEX, prefix=prefix), InMemoryStore(index=INDEX)
    for store in ours, theirs:
        for n in range(8):
            store.put(("u", "ann"), f"k{n}", {"text": "aaa" + "b" * n, "tags": ["c"], "n": n})
        store.put(("u", "bob"), "other", {"text": "a", "n": 0})
    for options in {"limit": 3}, {"limit": 2, "offset": 2}, {"limit": 1, "filter": {"n": 7}}:
        got, expected = (each.search(("u", "ann"), query="a", **options) for each in (ours, theirs))
        assert [item.key for item in got] == [item.key for item in expected]
        assert [item.score for item in got] == pytest.approx([x.score for x in expected], abs=1e-5)


def test_vectors_of_overwritten_and_deleted_items_are_removed(mesh: Any, prefix: str) -> None:
    store = Store(mesh, index=INDEX, prefix=prefix)
    store.put(("u",), "k", {"text": "a", "tags": ["b", "c"]})
    store.put(("u",), "k", {"text": "a", "title": "b"}, index=["title"])
    store.put(("u",), "hidden", {"text": "a"}, index=False)
    (item,) = store.search(("u",), query="a")
    assert item.score < 0.1
    store.delete(("u",), "k")
    assert len(mesh.ls(prefix)) == 1


def test_items_expire_with_their_vectors(mesh: Any, prefix: str) -> None:
    store = Store(mesh, index=INDEX, ttl={"default_ttl": 0.002}, prefix=prefix)
    store.put(("u",), "brief", {"text": "a"})
    store.put(("u",), "lasting", {"text": "b"}, ttl=None)
    await_true(lambda: len(mesh.ls(prefix)) == 2)
    assert store.get(("u",), "brief") is None
    assert [item.key for item in store.search(("u",), query="a")] == ["lasting"]


def test_read_renews_the_time_to_live_unless_told_otherwise(
    mesh: Any, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def deadlines() -> list[Any]:
        return [record.expires_at for record in mesh.ls(prefix)]

    store = Store(mesh, index=INDEX, prefix=prefix)
    store.put(("u",), "k", {"text": "a"}, ttl=600)
    first, item = deadlines(), store.get(("u",), "k")
    assert deadlines() == first
    monkeypatch.setattr(store_module, "RENEW_AFTER", 0)
    store.search(("u",), refresh_ttl=False)
    assert deadlines() == first
    await_true(lambda: store.get(("u",), "k") and all(map(lambda a, b: a > b, deadlines(), first)))
    assert store.get(("u",), "k") == item


async def test_blocking_and_async_nodes_share_the_store(private: PrivateMesh, prefix: str) -> None:
    class State(TypedDict):
        text: str

    def remember(state: State) -> None:
        get_store().put(("u",), "k", state)

    async def recall(_: State) -> State:
        return {"text": (await get_store().asearch(("u",), query="b"))[0].value["text"] * 2}

    builder = StateGraph(State).add_sequence([remember, recall]).add_edge(START, "remember")
    async with private.connect(timeout=PATIENCE) as mesh:
        graph = builder.compile(store=Store(mesh, index=INDEX, prefix=prefix))
        assert await graph.ainvoke({"text": "b"}) == {"text": "bb"}


def test_query_without_an_index_and_unknown_operators_are_refused(mesh: Any, prefix: str) -> None:
    store = Store(mesh, prefix=prefix)
    store.put(("u",), "k", {"n": 1})
    with pytest.raises(starling.Invalid, match="needs an index"):
        store.search(("u",), query="a")
    with pytest.raises(starling.Invalid, match=r"unknown operator '\$in'"):
        store.search(("u",), filter={"n": {"$in": [1]}})
    with pytest.raises(starling.VectorMalformed):
        Store(mesh, index=INDEX | {"dims": 4}, prefix=prefix).put(("u",), "k", {"text": "a"})


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"ttl": {"default_tll": 1}}, "default_tll"),
        ({"ttl": {"default_ttl": -1}}, "default_ttl=-1"),
        ({"ttl": 60}, "ttl=60"),
        ({"index": INDEX | {"distance_type": "l2"}}, "distance_type"),
        ({"index": INDEX | {"fields": "text"}}, "fields='text'"),
    ],
)
def test_unknown_and_invalid_options_are_refused(mesh: Any, options: Any, cause: str) -> None:
    with pytest.raises(starling.Invalid, match=cause):
        Store(mesh, **options)


@pytest.mark.parametrize("ttl", [-1, 0, 1e9, float("nan")])
def test_invalid_time_to_live_is_reported_in_minutes(mesh: Any, prefix: str, ttl: float) -> None:
    with pytest.raises(starling.Invalid, match=f"ttl={ttl}: .* minutes"):
        Store(mesh, prefix=prefix).put(("u",), "k", {}, ttl=ttl)


def test_filter_compares_a_number_with_a_numeric_string(mesh: Any, prefix: str) -> None:
    store = Store(mesh, prefix=prefix)
    for key, n in {"one": 1, "ten": 10, "text": "11", "day": "2026-01-02", "none": None}.items():
        store.put(("u",), key, {"n": n})

    def above(bound: Any) -> list[str]:
        return sorted(item.key for item in store.search(("u",), filter={"n": {"$gt": bound}}))

    assert above(2) == ["ten", "text"]
    assert above("9.5") == ["ten"]  # two strings are compared as text
    assert above("2026-01-01") == ["day"]


@pytest.mark.parametrize("filter", [{"n": {"$gt": None}}, {"a": {"b": {"$in": []}}}, {"$or": []}])
def test_invalid_filter_is_refused_even_without_items(mesh: Any, prefix: str, filter: Any) -> None:
    with pytest.raises(starling.Invalid, match="in a filter"):
        Store(mesh, prefix=prefix).search(("u",), filter=filter)


def test_query_restores_the_rule_that_another_policy_removed(mesh: Any, prefix: str) -> None:
    store = Store(mesh, index=INDEX, prefix=prefix)
    store.put(("u",), "before", {"text": "a"})
    mesh.apply_policy({}, force=True)
    store.put(("u",), "after", {"text": "ab"})
    assert [item.key for item in store.search(("u",), query="a")] == ["before", "after"]
