"""Where a cause ends in the Python client, and what the export of a story reports."""

from __future__ import annotations

import asyncio
import json
import pickle
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import Any

import pytest
from opentelemetry.trace import get_current_span
from test_why import chain, collector, command, new_traceparent, output

import starling
from starling import Trace, current_trace
from starling.testing import PrivateMesh
from starling.tracing import caused_by


async def current_trace_later(go: asyncio.Event) -> Trace | None:
    await go.wait()
    return current_trace()


@pytest.mark.parametrize("how", ["break", "raise", "close"])
async def test_a_message_is_the_cause_only_inside_its_loop(dev: PrivateMesh, how: str) -> None:
    go = asyncio.Event()
    async with dev.connect(f"context-{how}") as mesh:
        with mesh.trace("mail") as sent:
            await mesh.send(mesh.agent, 1)
        with Trace("outer") as outer:
            if how == "close":
                async with aclosing(mesh.mail()) as inbox:
                    await (await anext(inbox)).done()
                    child = asyncio.create_task(current_trace_later(go))
            else:
                with suppress(KeyError):
                    async for message in mesh.mail():
                        await message.done()
                        child = asyncio.create_task(current_trace_later(go))
                        if how == "raise":
                            raise KeyError
                        break
            assert current_trace() is outer
            assert f"{get_current_span().get_span_context().trace_id:032x}" == outer.id
        go.set()
        assert (await child).id == sent.id
        assert current_trace() is None


@pytest.mark.parametrize("kind", ["trace", "act"])
async def test_a_block_ends_with_its_abandoned_generator(kind: str) -> None:
    closed = asyncio.Event()

    async def numbers() -> AsyncGenerator[int, None]:
        try:
            with Trace("inside") if kind == "trace" else caused_by(new_traceparent()):
                yield 1
        finally:
            closed.set()

    async for _ in numbers():
        assert current_trace() is not None
        break
    await closed.wait()
    assert current_trace() is None
    assert not get_current_span().get_span_context().is_valid


async def test_coroutines_share_a_trace_and_their_children_keep_it() -> None:
    shared, go = Trace("shared"), asyncio.Event()

    async def use() -> asyncio.Task[Trace | None]:
        with shared:
            await asyncio.sleep(0)
            child = asyncio.create_task(current_trace_later(go))
        assert current_trace() is None
        return child

    children = await asyncio.gather(use(), use())
    go.set()
    assert await asyncio.gather(*children) == [shared, shared]


async def test_blocks_may_end_out_of_order_or_in_a_task_that_never_saw_them() -> None:
    async def numbers() -> AsyncGenerator[int, None]:
        with Trace("inside"):
            yield 1

    first, second = numbers(), numbers()
    await anext(first)
    with Trace("later") as later:
        await first.aclose()
        assert current_trace() is later
    assert current_trace() is None
    closing = asyncio.ensure_future(second.aclose())
    await anext(second)
    await closing
    assert current_trace() is None


async def test_a_step_is_recorded_once_its_traceparent_is_read(dev: PrivateMesh) -> None:
    async with dev.connect("ann") as mesh:
        with mesh.trace("nightly export"), mesh.trace("part one"):
            cause = current_trace().traceparent
        with mesh.trace("unused") as unused:
            assert pickle.loads(pickle.dumps(unused)) == unused
    with dev.connect_sync("ann") as blocking, blocking.trace("blocking export") as step:
        output(dev, "set", "context/blocking", "1", cause=step.traceparent)
    output(dev, "set", "context/child", "1", cause=cause)
    async with dev.connect() as mesh:
        assert len(await chain(mesh, "context/child", "nightly export")) == 3
        assert len(await chain(mesh, "context/blocking", "blocking export")) == 2
        assert await mesh.why(unused.id) == []


async def test_the_long_reason_of_a_block_is_cut_for_its_writes(dev: PrivateMesh) -> None:
    async with dev.connect("ann") as mesh:
        with mesh.trace("x" + "é" * 150):
            await mesh.set("context/long", 1)
            with pytest.raises(starling.TextTooLong):
                await mesh.set("context/long", 2, reason="x" * 300)
        assert (await mesh.get("context/long")).reason == "x" + "é" * 127


def test_an_export_says_that_it_is_truncated(dev: PrivateMesh) -> None:
    output(dev, "set", "context/cut", "1", cause=output(dev, "trace", "export").strip())
    why = ("why", "context/cut", "--otlp")
    assert "--max" not in command(dev, *why).stderr
    assert "raise --max" in command(dev, *why, "--max", "1").stderr
    with collector(200, b"{}", []) as url:
        sent = command(dev, *why, "--max", "1", "--collector", url, "--json")
    assert "raise --max" in sent.stderr
    assert json.loads(sent.stdout)["truncated"] is True


def test_a_web_page_is_not_an_acceptance(dev: PrivateMesh) -> None:
    with collector(200, b"<html>Jaeger UI</html>", []) as url:
        refused = command(dev, "why", "context/none", "--otlp", "--collector", url)
    assert (refused.returncode, "not OTLP/JSON" in refused.stderr) == (1, True)


@pytest.mark.parametrize(
    ("rest", "path"),
    [("/?k=a/b", "/v1/traces?k=a/b"), ("?k=1#x", "/v1/traces?k=1"), ("/otlp?k=1#x", "/otlp?k=1")],
)
def test_the_url_of_a_collector_may_have_a_query(dev: PrivateMesh, rest: str, path: str) -> None:
    received: list[Any] = []
    with collector(200, b"", received) as url:
        output(dev, "why", "context/none", "--otlp", "--collector", url + rest)
    assert received[0][0] == path
