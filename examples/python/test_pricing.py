"""Tests of pricing.py, without a node and on a private mesh: pytest examples/python"""

import pytest
from pricing import Order, agent, count, quote

import starling
from starling.testing import FakeEvent, FakeTask, PrivateMesh, call_sync


def test_an_empty_order_is_rejected() -> None:
    with pytest.raises(starling.Reject, match="cannot sell 0"):
        call_sync(quote, FakeTask({"sku": "tea", "quantity": 0}))


def test_a_sale_is_recorded() -> None:
    event = FakeEvent("order.paid", Order("tea", 3))
    assert call_sync(count, event) == 3
    assert event.writes == {"last-sale/tea": 3}


def test_quotes_continue_when_a_node_dies(starling_mesh: PrivateMesh) -> None:
    starling_mesh.start(agent, node=2)
    starling_mesh.start(agent, node=3)
    client = starling_mesh.connect_sync("shop")
    client.set("price/tea", 250, copies=3)
    assert client.offer("quote", Order("tea", 2), within=30) == 500
    starling_mesh.kill(2)
    assert client.offer("quote", Order("tea", 12), within=30) == 2700
