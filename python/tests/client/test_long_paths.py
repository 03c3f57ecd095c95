"""The default timeout grows with the node's longest round trip."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import Any

import pytest
from fake_node import HANG, fake_node

import starling
from starling.transport import long_paths


@pytest.mark.parametrize("is_lease", [False, True])
@pytest.mark.parametrize(("timeout", "grows"), [(0.2, True), (0.3, False)])
async def test_only_the_default_timeout_waits_for_ten_round_trips(
    timeout: float, grows: bool, is_lease: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(long_paths, "DEFAULT_TIMEOUT", 0.2)

    def answer(_method: str, path: str, _fields: Any) -> Any:
        return {"items": [{"round_trip_us": 3_000_000}]} if path == "/v1/members" else HANG

    async with (
        fake_node(answer) as (_, address),
        starling.connect("ann", node=address, timeout=timeout) as mesh,
    ):
        request: Awaitable[object] = mesh.lease("l").__aenter__() if is_lease else mesh.get("k")
        with pytest.raises((TimeoutError, starling.Error)) as raised:
            await asyncio.wait_for(request, 3)
        assert isinstance(raised.value, starling.Error) != grows
