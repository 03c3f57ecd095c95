"""A vote cannot take the name of a proposal, and no reader gets the ballots of a sealed one."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from typing import Any

import pytest

import starling
from starling import Vote, VoteRequest
from starling.testing import PrivateMesh

OPTIONS = ["yes", "no"]


async def test_a_vote_under_the_name_of_a_proposal_is_refused_and_asks_no_elector(
    dev: PrivateMesh,
) -> None:
    asked: list[VoteRequest] = []

    async def judge(request: VoteRequest) -> str:
        asked.append(request)
        return "yes"

    async with dev.connect("proposer") as first, dev.connect("judge", node=2) as second:
        second.vote(judge)
        await second.ready()
        await first.propose("taken", "Ship?", OPTIONS, status_quo="no", electors=["proposer"])
        for state in "open", "closed":
            with pytest.raises(starling.IdDiffers, match="proposed decision") as refusal:
                await second.decide("Refund?", OPTIONS, electors=["judge"], id="taken")
            assert refusal.value.changed == "no"
            if state == "open":
                await first.vote("taken", "yes")
        assert not asked
        assert not await second.get("starling/vote/taken", latest=True)
        free = await second.decide("Refund?", OPTIONS, electors=["judge"], id="not-taken")
        assert free.outcome == "yes"


async def test_no_read_of_its_key_reveals_a_sealed_vote_before_it_closes(dev: PrivateMesh) -> None:
    key, is_asked, may_vote = "starling/vote/secret", asyncio.Event(), asyncio.Event()

    async def judge(request: VoteRequest) -> Vote:
        if request.round == 1:
            return Vote("yes", confidence=0.1, reason="my reason")
        is_asked.set()
        await may_vote.wait()
        return Vote("yes", confidence=1)

    async def watch_register() -> Any:
        async with aclosing(mesh.watch_register(key)) as states:
            return await anext(states)

    async with dev.connect("sealer") as mesh, aclosing(mesh.watch(key)) as changes:
        mesh.vote(judge)
        await mesh.ready()
        rules: dict[str, Any] = {"sealed": True, "rounds": 2, "min_confidence": 0.9}
        deciding = asyncio.create_task(
            mesh.decide("Refund?", OPTIONS, electors=["sealer"], id="secret", **rules)
        )
        await is_asked.wait()
        reads: list[Callable[[], Awaitable[Any]]] = [
            functools.partial(mesh.get, key),
            functools.partial(mesh.get, key, latest=True),
            functools.partial(mesh.get_many, [key]),
            functools.partial(mesh.history, key),
            functools.partial(mesh.register_get, key),
            watch_register,
        ]
        for read in reads:
            with pytest.raises(starling.VoteSealed):
                await read()
        with pytest.raises(starling.VoteSealed):
            await mesh.ask_human("Well?", keys=[key], within=1)
        for prefix in "starling/", "starling/vote/sec":
            assert [x.value for x in await mesh.ls(prefix) if x.key == key] == [None]
        assert (await anext(changes)).value is None
        may_vote.set()
        assert (await deciding).outcome == "yes"
        while (change := await anext(changes)).value is None:
            pass
        assert b"my reason" in change.value
        for read in reads:
            assert await read()
