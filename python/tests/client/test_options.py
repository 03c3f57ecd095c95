"""Decorator options and keywords either take effect or are rejected by name."""

from __future__ import annotations

import functools

import pytest

import starling
from starling.testing import PrivateMesh


def handler(event):
    return event


def generator(event):
    yield event


async def async_generator(event):
    yield event


REJECTED = [
    ("out=", lambda mesh: mesh.on("opt.a", out="opt.b")(handler)),
    ("batch=", lambda mesh: mesh.on("opt.a", batch=5)(handler)),
    ("run_limit=", lambda mesh: mesh.on("opt.a", run_limit=60)(handler)),
    ("batch=0", lambda mesh: mesh.on("opt.a", group="opt", batch=0)(handler)),
    ("run_limit=0", lambda mesh: mesh.on("opt.a", group="opt", run_limit=0)(handler)),
    ("event type", lambda mesh: mesh.on(handler)),
    ("event type", lambda mesh: mesh.on("")(handler)),
    ("event type", lambda mesh: mesh.on(["opt.a", "opt.b"])(handler)),
    ("generator", lambda mesh: mesh.on("opt.a")(generator)),
    ("generator", lambda mesh: mesh.skill("opt")(async_generator)),
    ("not callable", lambda mesh: mesh.on("opt.a")(None)),
    ("skill name", lambda mesh: mesh.skill(["a", "b"])(handler)),
    ("no name", lambda mesh: mesh.skill(lambda data: data)),
    ("no name", lambda mesh: mesh.skill(functools.partial(handler))),
]


async def test_registrations_without_effect_are_rejected(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        for words, register in REJECTED:
            with pytest.raises(starling.Invalid, match=words):
                register(mesh)


def test_blocking_registrations_without_effect_are_rejected(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh:
        for words, register in REJECTED:
            with pytest.raises(starling.Invalid, match=words):
                register(mesh)


async def test_skill_without_a_name_is_named_after_its_function(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:

        @mesh.skill
        async def opt_double(number):
            return 2 * number

        @mesh.skill(slots=2)
        def opt_negate(number):
            return -number

        assert await opt_double(1) == 2
        assert await mesh.offer("opt_double", 4) == 8
        assert await mesh.offer("opt_negate", 4) == -4


def test_blocking_skill_without_a_name_is_named_after_its_function(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh:

        @mesh.skill
        def opt_triple(number):
            return 3 * number

        assert opt_triple(1) == 3
        assert mesh.offer("opt_triple", 4) == 12


def test_seen_by_accepts_one_group_name() -> None:
    """With a second node, the timeout could already pass during the replication."""
    with PrivateMesh(1) as alone, pytest.raises(starling.NotSeen, match="opt-nobody"):
        alone.connect_sync("ann").publish("opt.seen", 1, seen_by="opt-nobody", timeout=0.01)


async def test_explicit_agent_and_trace_take_precedence(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        with mesh.trace():
            await mesh.set("opt/signed", 1, agent="bob", trace="a" * 32)
        entry = (await mesh.get("opt/signed")).document
        assert (entry["agent"], entry["trace"]) == ("bob", "a" * 32)


def test_offer_rejects_a_reason_that_it_would_drop(dev: PrivateMesh) -> None:
    with starling.connect_sync("ann") as mesh, pytest.raises(starling.Invalid, match="reason="):
        mesh.offer("opt-none", 1, wait=False, reason="why")
