"""Listings follow the cursor of each page, and never end early without saying so."""

from __future__ import annotations

from urllib.parse import parse_qs, urlsplit

import pytest
from fake_node import fake_node

import starling


def serving(pages):
    """Responds with the page that is stored under the request's `after`."""
    return lambda _, path, __: pages[parse_qs(urlsplit(path).query).get("after", [""])[0]]


def page(*keys, **fields):
    return {"items": [{"key": key, "value": 1} for key in keys], "more": False, **fields}


@pytest.mark.parametrize(
    "pages",
    [
        {"": page("a", more=True, last="b"), "b": page(more=True, last="y"), "y": page("z")},
        {"": page("a", more=True), "a": page("z")},
    ],
    ids=["an empty page in the middle", "a node that sends no cursor"],
)
async def test_ls_reads_every_page(pages):
    async with fake_node(serving(pages)) as (_, path), starling.connect(node=path) as mesh:
        assert [record.key for record in await mesh.ls()] == ["a", "z"]


async def test_an_empty_page_without_a_cursor_is_an_error():
    async with fake_node(serving({"": page(more=True)})) as (_, path):
        async with starling.connect(node=path) as mesh:
            with pytest.raises(starling.Failed, match="incomplete"):
                await mesh.ls()


async def test_a_partial_listing_logs_a_warning(caplog):
    async with fake_node(serving({"": page(partial=True)})) as (_, path):
        async with starling.connect(node=path) as mesh:
            assert await mesh.tasks() == []
    assert "/v1/tasks may be incomplete" in caplog.text
