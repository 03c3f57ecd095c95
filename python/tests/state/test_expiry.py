"""Keys with a ttl, and the options of listings, through Python and the command line."""

from __future__ import annotations

import json
from contextlib import aclosing
from datetime import timedelta
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

YEARS = 5 * 365 * 24 * 3600


async def test_a_watch_on_another_node_tells_an_expiry_from_a_deletion(dev: PrivateMesh) -> None:
    async with dev.connect() as ann, dev.connect("bob", node=2) as bob:
        await ann.write([("set", "ttl/a", {}), ("set", "ttl/b", {})])
        async with aclosing(bob.watch("ttl/")) as watch:
            assert {(await anext(watch)).key, (await anext(watch)).key} == {"ttl/a", "ttl/b"}
            await ann.delete("ttl/a")
            await ann.patch("ttl/b", {"n": 1}, ttl=0.05)
            removed = {}
            while len(removed) < 2:
                if not (record := await anext(watch)):
                    removed[record.key] = record.expired
        assert removed == {"ttl/a": False, "ttl/b": True}
        assert await bob.ls("ttl/") == []
        assert (await ann.history("ttl/b"))[-1].expired


def test_patch_and_update_keep_the_expiry_time_and_set_clears_it(dev: PrivateMesh) -> None:
    with dev.connect_sync() as mesh:
        mesh.set("keep/a", {"n": 0}, ttl=YEARS)
        first = mesh.get("keep/a")
        assert first.at
        assert first.expires_at
        assert round((first.expires_at - first.at) / timedelta(days=1)) == 5 * 365
        mesh.patch("keep/a", {"n": 1})
        assert mesh.update("keep/a", lambda _: {"n": 2}).expires_at == first.expires_at
        renewed = mesh.update("keep/a", lambda same: same, ttl=3600, id="renew")
        assert renewed.expires_at
        assert renewed.expires_at < first.expires_at
        again = mesh.update("keep/a", lambda same: same, ttl=3600, id="renew")
        assert again.version == renewed.version
        mesh.set("keep/a", 1)
        assert mesh.get("keep/a").expires_at is None
        mesh.write([("set", "keep/b", 1), ("delete", "keep/a")], ttl=3600)
        assert mesh.get("keep/b").expires_at


def test_a_ttl_that_cannot_apply_is_refused(dev: PrivateMesh) -> None:
    with dev.connect_sync() as mesh:
        for ttl in (0, -1, float("inf"), 3 * YEARS):
            with pytest.raises(starling.Invalid, match="ttl"):
                mesh.set("refused/a", 1, ttl=ttl)
        with pytest.raises(starling.Invalid, match="no effect"):
            mesh.write([("add", "refused/a", 1)], ttl=1)
        step = {"key": "refused/a", "action": "remove", "value": 1, "ttl_ms": 1000}
        with pytest.raises(starling.Invalid):
            mesh.request("POST", "/v1/state", {"steps": [step]})
        assert mesh.ls("refused/") == []


def test_listings_and_deletion_of_a_prefix_span_pages(dev: PrivateMesh) -> None:
    keys = [f"many/{n:04}" for n in range(1200)]
    with dev.connect_sync() as mesh:
        for start in range(0, len(keys), 200):
            mesh.write([("set", key, 1) for key in keys[start : start + 200]])
        mesh.set("manyfold", 1)

        def listed(**options: Any) -> list[str]:
            return [each.key for each in mesh.ls("many/", **options)]

        assert listed(reverse=True, limit=1100, values=False) == keys[:99:-1]
        assert listed(after=keys[5], limit=2) == keys[6:8]
        assert listed(after=keys[2], reverse=True) == [keys[1], keys[0]]
        assert listed(limit=0) == []
        [record] = mesh.ls("many/", limit=1, values=False)
        assert (bool(record), record.unavailable) == (True, True)
        assert mesh.delete(prefix="many/")
        assert (listed(), mesh.delete(prefix="many/")) == ([], "")
        assert mesh.get("manyfold")


def test_an_unclear_deletion_of_a_prefix_deletes_nothing(dev: PrivateMesh) -> None:
    with dev.connect_sync() as mesh:
        mesh.write([("set", "kept/a", 1), ("add", "kept/n", 1)])
        cases: list[dict[str, Any]] = [
            {},
            {"prefix": ""},
            {"prefix": "kept/a", "id": "x"},
            {"prefix": "kept/a", "key": "kept/a"},
        ]
        for arguments in cases:
            with pytest.raises(starling.Invalid):
                mesh.delete(**arguments)
        assert [each.key for each in mesh.ls("kept/", values=False)] == ["kept/a", "kept/n"]


def test_the_command_line_sets_a_ttl_and_lists_keys_in_reverse(dev: PrivateMesh) -> None:
    dev.run("set", "shell/a", "{}", "--ttl", "1h")
    dev.run("update", "shell/b", '{"n": 1}', "--ttl", "400d")
    dev.run("set", "shell/c", "1")
    assert "expires at" in dev.run("get", "shell/a").stderr
    items = json.loads(dev.run("ls", "shell/", "--json").stdout)["items"]
    assert [bool(each["expires_at"]) for each in items] == [True, True, False]
    listed = dev.run("ls", "shell/", "--reverse", "--keys-only", "--limit", "2")
    assert listed.stdout == "shell/c\nshell/b\n"
    assert "--ttl" in dev.run("set", "shell/d", "1", "--ttl", "soon").stderr
    assert "at most 3650d" in dev.run("set", "shell/d", "1", "--ttl", "3651d").stderr
