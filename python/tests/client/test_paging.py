"""Listings follow the cursor of each page, and say if they may be incomplete."""

from __future__ import annotations

from urllib.parse import parse_qs, urlsplit

from fake_node import fake_node

import starling


def serving(pages):
    """Responds with the page that is stored under the request's `after`."""
    return lambda _, path, __: pages[parse_qs(urlsplit(path).query).get("after", [""])[0]]


def page(*keys, **fields):
    return {"items": [{"key": key, "value": 1} for key in keys], "more": False, **fields}


async def test_ls_reads_past_an_empty_page():
    pages = {"": page("a", more=True, last="b"), "b": page(more=True, last="y"), "y": page("z")}
    async with fake_node(serving(pages)) as (_, path), starling.connect(node=path) as mesh:
        assert [record.key for record in await mesh.ls()] == ["a", "z"]


async def test_a_partial_listing_logs_a_warning(caplog):
    async with fake_node(serving({"": page(partial=True)})) as (_, path):
        async with starling.connect(node=path) as mesh:
            assert await mesh.tasks() == []
    assert "/v1/tasks may be incomplete" in caplog.text
