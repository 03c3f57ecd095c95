"""Votes whose electors are asked, against real nodes."""

from __future__ import annotations

import asyncio
import json
import math
import re
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from conftest import PATIENCE

import starling
from starling import Vote, VoteRequest
from starling.testing import PrivateMesh

YES_NO = ["yes", "no"]


@dataclass
class Order:
    euros: int


@asynccontextmanager
async def electorate(dev: PrivateMesh, **electors: Any) -> AsyncIterator[starling.Mesh]:
    """Registers the functions under their names at nodes 1 and 2, and yields an asker."""
    async with AsyncExitStack() as stack:
        for number, (name, function) in enumerate(electors.items()):
            mesh = await stack.enter_async_context(dev.connect(name, node=1 + number % 2))
            mesh.vote(function)
            await mesh.ready()
        yield await stack.enter_async_context(dev.connect("asker"))


def always(answer: Any, asked: list[VoteRequest] | None = None) -> Any:
    async def vote(request: VoteRequest) -> Any:
        if asked is not None:
            asked.append(request)
        return answer

    return vote


def when(released: asyncio.Event, answer: Any) -> Any:
    async def vote(_: VoteRequest) -> Any:
        await released.wait()
        return answer

    return vote


async def shown_once(mesh: starling.Mesh, name: str, member: str) -> starling.Decision:
    """Reads a decision until this member of it is set."""
    while True:
        if name in await mesh.decisions(name) and getattr(now := await mesh.decision(name), member):
            return now
        await asyncio.sleep(0.01)


async def test_a_vote_is_an_audit_record_and_its_id_asks_no_elector_again(dev: PrivateMesh) -> None:
    asked: list[VoteRequest] = []

    def typed(request: VoteRequest[Order]) -> Vote:
        return Vote("no", 0.5, f"{request.data.euros} EUR")

    async with electorate(dev, a=always("yes", asked), b=typed) as mesh:
        terms: dict[str, Any] = {"electors": ["a", "b"], "roles": {"b": 1.5}, "data": Order(900)}
        decision = await mesh.decide("refund?", YES_NO, id="audit/1", **terms)
        assert (decision.outcome, decision.by, decision.missing) == ("no", "vote", {})
        assert decision.ballots == [Vote("yes", None, "", "a"), Vote("no", 0.5, "900 EUR", "b")]
        assert await mesh.decide("refund?", YES_NO, id="audit/1", **terms) == decision
        assert [(str(each), each.asker, each.decision) for each in asked] == [
            ("refund?", "asker", "audit/1")
        ]
        with pytest.raises(starling.IdDiffers):
            await mesh.decide("another?", YES_NO, id="audit/1", **terms)
        with pytest.raises(starling.Invalid, match="asks its electors"):
            await mesh.vote("audit/1", "yes")
        with pytest.raises(starling.IdDiffers, match="id of a vote"):
            await mesh.propose("audit/1", "ship?", YES_NO, status_quo="no")
        assert await mesh.decision("audit/1") == decision
        await mesh.propose("audit/0", "ship?", YES_NO, status_quo="no")
        assert await mesh.decisions("audit/") == ["audit/0", "audit/1"]
        assert not [each for each in await mesh.ls() if "audit" in each.key]
        assert 'kind="vote",agent="asker"' in await mesh.metrics()
    assert "900 EUR" in dev.run("decide", "show", "audit/1").stdout


@pytest.mark.parametrize(
    ("wrong", "named"),
    [
        ({"electors": ["a", "a"]}, "'a' is listed twice"),
        ({"electors": []}, "electors"),
        ({"roles": {"a": math.nan}}, "weight of 'a'"),
        ({"roles": {"a": -1}}, "weight of 'a': -1"),
        ({"roles": {"z": 1}}, "'z' is not an elector"),
        ({"margin": 1.5}, "margin: 1.5"),
        ({"min_confidence": math.nan}, "min_confidence"),
        ({"rule": "3/2"}, "rule: '3/2'"),
        ({"weight": "age"}, "weight"),
        ({"rounds": 0}, "rounds"),
        ({"id": ""}, "id of the vote is empty"),
        ({"within": 0}, "within"),
        ({"human": {"default": "maybe"}}, "'maybe' is not one of the options"),
        ({"human": {"whithin": 1}}, "human"),
    ],
)
async def test_an_invalid_motion_is_refused_by_name_and_opens_no_vote(
    dev: PrivateMesh, wrong: dict[str, Any], named: str
) -> None:
    async with dev.connect() as mesh:
        with pytest.raises(starling.Invalid, match=re.escape(named)):
            await mesh.decide("refund?", YES_NO, **{"electors": ["a"], "id": "refused", **wrong})
        with pytest.raises(starling.NotFound):
            await mesh.decision("refused")


async def test_electors_without_a_valid_vote_are_missing_with_the_reason(dev: PrivateMesh) -> None:
    async def raises(_: VoteRequest) -> None:
        raise ValueError("the model is down")

    electors = {
        "the model is down": raises,
        "'maybe' is not one of the options": always(Vote("maybe", 1)),
        "confidence NaN": always(Vote("yes", math.nan)),
        "confidence -1": always(Vote("yes", -1)),
        "no confidence": always("yes"),
        "no option": always(None),
        "field 'confidance'": always({"option": "yes", "confidance": 1}),
    }
    named = {f"wrong-{number}": function for number, function in enumerate(electors.values())}
    async with electorate(dev, **named) as mesh:
        decision = await mesh.decide(
            "refund?", YES_NO, electors=named, weight="confidence", human={"within": 0.01}
        )
    assert (decision.outcome, decision.by, decision.votes) == (None, "expired", {})
    for name, reason in zip(named, electors, strict=True):
        assert reason in decision.missing[name]


class RateLimitError(Exception):
    status_code = 429


@pytest.mark.parametrize("error", [starling.Retry("busy"), RateLimitError(), ConnectionError()])
async def test_an_elector_is_asked_again_after_a_retry_or_an_outage(
    dev: PrivateMesh, error: Exception
) -> None:
    errors = [error, error]

    async def recovers(_: VoteRequest) -> str:
        if errors:
            raise errors.pop()
        return "yes"

    async with electorate(dev, recovers=recovers) as mesh:
        decision = await mesh.decide("refund?", YES_NO, electors=["recovers"])
    assert (decision.outcome, decision.missing) == ("yes", {})


async def test_an_elector_that_would_retry_after_the_round_is_missing(dev: PrivateMesh) -> None:
    async def later(_: VoteRequest) -> None:
        raise starling.Retry("come back tomorrow", after=86400)

    async with electorate(dev, later=later) as mesh:
        decision = await mesh.decide("refund?", YES_NO, electors=["later"])
    assert "come back tomorrow" in decision.missing["later"]


async def test_a_reason_that_exceeds_a_value_is_shortened(dev: PrivateMesh) -> None:
    reason = "é" * 200_000
    as_dict = {"option": "yes", "reason": reason}
    async with electorate(dev, a=always(Vote("yes", reason=reason)), b=always(as_dict)) as mesh:
        decision = await mesh.decide("refund?", YES_NO, electors=["a", "b"])
    assert (decision.outcome, decision.missing) == ("yes", {})
    assert all(4000 < len(each.reason.encode()) <= 4096 for each in decision.ballots)


async def test_a_certain_vote_closes_without_the_absent_elector(dev: PrivateMesh) -> None:
    async with electorate(dev, a=always("yes"), b=always("yes")) as mesh:
        decision = await mesh.decide("refund?", YES_NO, electors=["a", "b", "absent"], within=3600)
    assert decision.outcome == "yes"
    assert "could not change the outcome" in decision.missing["absent"]


async def test_a_second_round_shows_the_reasons_while_a_sealed_vote_hides_them(
    dev: PrivateMesh,
) -> None:
    deliberating, released = asyncio.Event(), asyncio.Event()

    async def listens(request: VoteRequest) -> Vote:
        if request.round == 1:
            return Vote("yes")
        deliberating.set()
        await released.wait()
        return Vote("no", reason=f"a says: {request.previous[0].reason}")

    async with electorate(dev, a=always(Vote("no", reason="fraud")), b=listens) as mesh:
        deciding = asyncio.create_task(
            mesh.decide("refund?", YES_NO, electors=["a", "b"], rounds=3, sealed=True, id="sealed")
        )
        await deliberating.wait()
        assert (await mesh.decision("sealed")).ballots == []
        waiting = asyncio.create_task(mesh.decision("sealed", wait=PATIENCE))
        released.set()
        decision = await deciding
        assert await waiting == decision
    assert decision.outcome == "no"
    assert [(each.round, each.option) for each in decision.ballots] == [
        (1, "no"),
        (1, "yes"),
        (2, "no"),
        (2, "no"),
    ]
    assert decision.ballots[-1].reason == "a says: fraud"


async def test_another_node_finishes_the_vote_and_the_asker_outlives_the_restart(
    dev: PrivateMesh,
) -> None:
    asked: list[VoteRequest] = []
    released = asyncio.Event()
    async with (
        electorate(dev, quick=always("yes", asked), slow=when(released, "yes")) as mesh,
        dev.connect("asker", node=3) as asker,
    ):
        deciding = asyncio.create_task(
            asker.decide("refund?", YES_NO, electors=["quick", "slow"], id="orphan")
        )
        await shown_once(mesh, "orphan", "votes")
        await asyncio.to_thread(dev.kill, 3)
        try:
            released.set()
            assert (await mesh.decision("orphan", wait=PATIENCE)).outcome == "yes"
        finally:
            await asyncio.to_thread(dev.restart, 3)
        assert (await deciding).outcome == "yes"
    assert len(asked) == 1


def test_a_shell_program_and_a_blocking_client_are_electors(dev: PrivateMesh) -> None:
    words = ["run", "--vote", "--as", "shell", "--", "sh", "-c", "grep -q o-17 && echo 2"]
    ask = ["decide", "ask", "--options", "1,2", "--electors", "shell,blocking", "--json"]
    with (
        dev.connect_sync("blocking") as mesh,
        subprocess.Popen([dev.program, *words], stderr=subprocess.DEVNULL) as shell,
    ):
        try:
            mesh.vote(slots=2)(lambda _: "2")
            decided, undecided = dev.run(*ask, "refund o-17?"), dev.run(*ask, "refund o-18?")
        finally:
            shell.terminate()
    assert (decided.returncode, json.loads(decided.stdout)["outcome"]) == (0, "2")
    assert (undecided.returncode, list(json.loads(undecided.stdout)["missing"])) == (6, ["shell"])


def test_a_shell_elector_is_asked_again_after_exit_code_75(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    script = "mkdir asked && exit 75; echo yes"
    words = [dev.program, "run", "--vote", "--as", "patient", "--", "sh", "-c", script]
    with dev.connect_sync("asker") as mesh, subprocess.Popen(words, cwd=tmp_path) as shell:
        try:
            assert mesh.decide("refund?", YES_NO, electors=["patient"]).outcome == "yes"
        finally:
            shell.terminate()


def test_the_close_refund_of_the_example_ends_with_a_human(dev: PrivateMesh) -> None:
    program = Path(__file__).parents[3] / "examples" / "python" / "refund_vote.py"
    with subprocess.Popen([sys.executable, str(program)], stdout=subprocess.PIPE, text=True) as run:
        try:
            assert run.stdout
            assert next(run.stdout) == "refund o-16? yes, by vote\n"
            answer = next(line for line in run.stdout if "inbox answer" in line).split()[1:]
            while (question := dev.run("inbox", "show", answer[2])).returncode != 0:
                assert run.poll() is None
            assert "900 EUR for intact goods" in question.stdout
            assert dev.run(*answer).returncode == 0
            assert next(run.stdout) == "refund o-17? yes, by human:eva\n"
            assert run.wait(PATIENCE) == 0
        finally:
            run.kill()
