"""Connections that break, nodes that are silent or newer, and finding a node at all."""

from __future__ import annotations

import asyncio
import math
import socket
import time
from pathlib import Path
from typing import Any
from unittest.mock import Mock
from urllib.parse import parse_qs, urlsplit

import pytest
from fake_node import DROP, HANG, fake_node

import starling
from starling.transport.event_stream import EventStream
from starling.transport.wire import Broken, Connection, Unsent, path_of


def drops_once(answer: Any) -> Any:
    """Answers a request when it comes for the second time."""
    seen: list[str] = []

    def reply(method: str, path: str, fields: Any) -> Any:
        seen.append(path)
        return DROP if seen.count(path) == 1 else answer

    return reply


async def test_a_read_is_asked_again(tmp_path: Path) -> None:
    async with (
        fake_node(drops_once({"items": [{"key": "a", "value": 1}]})) as (node, where),
        starling.connect(node=where) as mesh,
    ):
        assert (await mesh.get("a")).value == 1
        assert len(node.asked) == 2


async def test_entering_a_connected_mesh_leaves_no_connection_behind() -> None:
    async with fake_node(lambda *_: DROP) as (_, where):
        mesh = await starling.connect(node=where)
        first = mesh._node
        async with mesh:
            pass
        assert first.is_closed


async def test_a_write_that_may_have_happened_is_not_repeated() -> None:
    async with fake_node(lambda *_: DROP) as (node, where), starling.connect(node=where) as mesh:
        with pytest.raises(starling.ConnectionLost, match="may have happened") as lost:
            await mesh.set("a", 1)
        assert lost.value.changed == "unknown"
        assert len(node.asked) == 1


@pytest.mark.parametrize("closes", ["before the request", "without reading", "after reading"])
async def test_a_request_that_the_node_has_not_read_counts_as_unsent(closes: str) -> None:
    loop, (near, far) = asyncio.get_running_loop(), socket.socketpair()
    _, connection = await loop.create_unix_connection(lambda: Connection(loop, id), sock=near)
    with far:
        if closes == "before the request":
            far.close()
        answer = connection.ask(b"request")
        if closes == "after reading":
            assert far.recv(100) == b"request"
    with pytest.raises(Broken) as broken:
        await answer
    assert isinstance(broken.value, Unsent) == (closes != "after reading")


async def test_what_has_a_name_is_repeated_under_it() -> None:
    answer = {"id": "0a", "state": "done", "result": 5, "version": 1, "present": True}
    async with (
        fake_node(drops_once(answer)) as (node, where),
        starling.connect(node=where) as mesh,
    ):
        assert await mesh.offer("skill") == 5
        await mesh.register_cas("name", 1, if_version=0)
    first, second, third, fourth = [fields for _, _, fields in node.asked]
    assert first == second
    assert third == fourth
    assert first["key"]
    assert third["operation"]


async def test_a_node_that_is_not_ready_is_waited_for() -> None:
    refusals = [(503, {"name": "not_ready", "code": "E714", "message": "joining"})] * 3
    async with (
        fake_node(lambda *_: refusals.pop() if refusals else {"version": "v"}) as (_, where),
        starling.connect(node=where) as mesh,
    ):
        assert await mesh.set("a", 1) == "v"


async def test_a_silent_node_is_an_error_in_time() -> None:
    async with (
        fake_node(lambda *_: HANG) as (_, where),
        starling.connect(node=where, timeout=0.05) as mesh,
    ):
        with pytest.raises(starling.TimedOut, match="did not answer"):
            await mesh.get("a")
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.01):
                await mesh.get("a")


async def test_only_a_request_with_a_deadline_makes_the_client_look_at_its_connections() -> None:
    async with (
        fake_node(lambda _, path, __: HANG if path == "/silent" else {}) as (_, where),
        starling.connect(node=where) as mesh,
    ):
        node = mesh._node
        while node._looks is not None:
            await asyncio.sleep(0.01)
        look = node._look_at_deadlines = Mock(wraps=node._look_at_deadlines)
        await node.call("GET", "/quick", waits=math.inf)
        assert not look.called
        with pytest.raises(starling.TimedOut):
            await node.call("GET", "/silent", waits=0.01)


async def test_a_response_may_arrive_in_parts_of_any_size() -> None:
    body = b"a\r\n\r\nb"
    response = b"HTTP/1.1 201 X\r\ncontent-length: 6\r\n\r\n" + body
    connection = Connection(asyncio.get_running_loop(), Mock())
    connection.connection_made(Mock())
    for size in range(1, len(response) + 1):
        answer = connection.ask(b"")
        for start in range(0, len(response), size):
            assert not answer.done()
            connection.data_received(response[start : start + size])
        assert answer.result() == (201, body)


@pytest.mark.parametrize("is_chunked", [False, True])
async def test_events_may_arrive_in_parts_of_any_size(is_chunked: bool) -> None:
    head, body = b"HTTP/1.1 200 OK\r\n", b'event: a\ndata: "one"\n\nevent: b\ndata: [\ndata: 2]\n\n'
    if is_chunked:
        head += b"Transfer-Encoding: chunked\r\n"
        body = b"".join(b"1\r\n%c\r\n" % byte for byte in body)
    response = head + b"\r\n" + body
    for size in range(1, len(response) + 1):
        stream = EventStream(asyncio.get_running_loop(), Mock())
        stream.connection_made(Mock())
        for start in range(0, len(response), size):
            stream.data_received(response[start : start + size])
        stream.connection_lost(None)
        events = [await stream.next() for _ in range(3)]
        assert events == [("opened", None), ("a", "one"), ("b", [2])]


def test_names_in_a_path_are_percent_encoded() -> None:
    assert path_of("groups", "a/b", "report") == "/v1/groups/a%2Fb/report"
    assert path_of("state", "a/b c") == "/v1/state/a%2Fb%20c"


async def test_an_error_of_a_newer_node_is_the_general_one() -> None:
    newer = {
        "name": "too_purple",
        "code": "E999",
        "message": "a is purple",
        "current": {"value": 2},
    }
    async with (
        fake_node(lambda *_: (412, newer)) as (_, where),
        starling.connect(node=where) as mesh,
    ):
        with pytest.raises(starling.Conflict, match="a is purple") as refused:
            await mesh.set("a", 1)
    assert (refused.value.name, refused.value.value) == ("too_purple", 2)


async def test_what_a_handler_does_belongs_to_the_trace_of_its_task() -> None:
    trace = "0af7651916cd43dd8448eb211c80319c"
    task = {"id": "0a", "epoch": "1", "payload": 1, "trace": trace, "new": "field"}
    reported = asyncio.Event()

    def answer(method: str, path: str, fields: Any) -> Any:
        if path.startswith("/v1/serve"):
            return [("task", task)]
        if path.endswith("/finish"):
            reported.set()
        return {"version": "v", "counts": True}

    async with fake_node(answer) as (node, where), starling.connect("ann", node=where) as mesh:

        @mesh.skill("any")
        async def handle(task: starling.Task) -> None:
            await mesh.set("a", task.document["new"])

        await reported.wait()
    writes = [fields for method, _, fields in node.asked if method == "PUT"]
    assert writes == [{"value": "field", "agent": "ann", "trace": trace}]


async def test_retry_tells_the_node_when() -> None:
    reported: list[Any] = []
    ended = asyncio.Event()

    def answer(method: str, path: str, fields: Any) -> Any:
        if path.startswith("/v1/serve"):
            return [("task", {"id": "0a", "epoch": "1", "payload": 1})]
        reported.append(fields)
        ended.set()
        return {"counts": True}

    async with fake_node(answer) as (_, where), starling.connect(node=where) as mesh:

        @mesh.skill("any")
        async def handle(_: object) -> None:
            raise starling.Retry("busy", after=0.01)

        await ended.wait()
    assert reported == [{"epoch": "1", "reason": "busy", "retry": True, "retry_after_ms": 10}]


async def test_errors_say_how_to_find_a_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.delenv("STARLING_NODE", raising=False)
    for node, error, words in (
        (None, starling.NoNode, "none of your nodes is running .*\n  try: run starling dev"),
        ("dev-2", starling.DevNotRunning, "none is running\n  try: run starling dev"),
        ("10.0.0.1:7847", starling.AddressUnsupported, "Unix socket"),
        (f"{tmp_path}/none", starling.NodeUnreachable, "No such file"),
    ):
        with pytest.raises(error, match=words):
            await starling.connect(node=node)
    with pytest.raises(starling.Failed, match="not connected"):
        await starling.connect().get("a")


async def test_an_offer_from_a_handler_names_its_task() -> None:
    task = {"id": "0a", "epoch": "1", "payload": 1}
    reported: asyncio.Future[Any] = asyncio.get_running_loop().create_future()

    def answer(method: str, path: str, fields: Any) -> Any:
        if path.startswith("/v1/serve"):
            return [("task", task)]
        if path.endswith("/finish"):
            reported.set_result(fields["result"])
        return {"counts": True, "id": "0b", "state": "done", "result": 7}

    async with fake_node(answer) as (node, where), starling.connect(node=where) as mesh:

        @mesh.skill("outer")
        async def outer(_: object) -> object:
            return [await mesh.offer("inner"), await mesh.offer("inner")]

        assert await reported == [7, 7]
    tried = [fields.get("within") for _, path, fields in node.asked if path == "/v1/tasks"]
    assert tried == ["0a", "0a"]


async def test_a_history_begins_with_the_oldest_change() -> None:
    def page(method: str, path: str, fields: Any) -> Any:
        if "after" in path:
            return {"items": [change("set", 1, "ann")], "last": "1", "more": False}
        changes = [change("add", None, "cid", amount=3), change("set", 2, "bob")]
        return {"items": changes, "last": "2", "more": True}

    def change(action: str, value: Any, agent: str, **more: Any) -> dict[str, Any]:
        return {"action": action, "value": value, "agent": agent, "version": agent, **more}

    async with fake_node(page) as (_, where), starling.connect(node=where) as mesh:
        changes = [(each.value, each.agent) for each in await mesh.history("a/b")]
    assert changes == [(1, "ann"), (2, "bob"), (3, "cid")]


def held(seconds: float, fence: int = 7) -> tuple[str, Any]:
    until = (time.clock_gettime(time.CLOCK_BOOTTIME) + seconds) * 1000
    return "held", {"fence": fence, "until_boot_ms": until}


async def test_a_newer_node_holds_a_lease_by_a_stream() -> None:
    """The stream breaks once; the lease goes on under the same session and fence."""
    streams = [[held(60), DROP], [held(60)]]

    def answer(method: str, path: str, fields: Any) -> Any:
        return {} if path.endswith("/release") else streams.pop(0)

    async with fake_node(answer) as (node, where), starling.connect("ann", node=where) as mesh:
        async with mesh.lease("nightly", term=2.0) as lease:
            while streams:
                await asyncio.sleep(0.01)
            assert (lease.fence, lease.is_held) == (7, True)
    first, second, release = [urlsplit(path) for _, path, _ in node.asked]
    asked = parse_qs(first.query)
    assert asked == {"holder": ["ann"], "term_ms": ["2000"], "session": asked["session"]}
    assert parse_qs(second.query) == {**asked, "fence": ["7"]}
    assert release.path == "/v1/leases/nightly/release"


@pytest.mark.parametrize(
    ("events", "error", "words"),
    [
        ([("over", {"holder": "bob", "fence": 3})], starling.NotApplied, "bob holds it"),
        ([held(60), ("over", {"holder": "bob"})], starling.LeaseLost, "bob holds it"),
        ([held(0.05)], starling.LeaseLost, "node is down or paused, or no quorum"),
    ],
)
async def test_such_a_lease_is_refused_or_lost(
    events: list[Any], error: type[starling.Error], words: str
) -> None:
    async with fake_node(lambda *_: events) as (_, where), starling.connect(node=where) as mesh:
        with pytest.raises(error, match=words) as failed:
            async with mesh.lease("nightly"):
                await asyncio.Event().wait()
    assert failed.value.changed == ("unknown" if error is starling.LeaseLost else "no")


async def test_a_failed_settlement_says_that_the_block_has_run() -> None:
    granted = {"id": "r-1", "limit": "credit", "agent": "", "state": "held", "repeated": False}
    granted |= {"amount": 10, "counted": 10, "since_at": None, "node": "", "conflicted": False}

    def answer(_method: str, path: str, _fields: Any) -> Any:
        return granted if path.endswith("reserve") else (503, {"name": "no_quorum"})

    async with fake_node(answer) as (_, where), starling.connect(node=where) as mesh:
        with pytest.raises(starling.NoQuorum, match="r-1") as failed:
            async with mesh.reserve("credit", 10, id="r-1") as hold:
                hold.settle(3)
    assert (failed.value.changed, failed.value.reservation) == ("yes", "r-1")


async def test_a_patch_of_none_and_options_as_a_prefix_are_not_sent() -> None:
    nothing: Any = None
    options: Any = {"top": 1}
    async with fake_node(lambda *_: DROP) as (node, where), starling.connect(node=where) as mesh:
        with pytest.raises(TypeError, match="patch"):
            await mesh.patch("a", nothing)
        with pytest.raises(TypeError, match="patch"):
            await mesh.commit([("patch", "a", None)])
        with pytest.raises(TypeError, match="prefix"):
            await mesh.marks(options)
    assert not node.asked


@pytest.mark.parametrize(
    ("second", "error"),
    [
        ((503, {"name": "not_ready", "changed": "no"}), starling.ConnectionLost),
        ((503, {"name": "overloaded", "changed": "no"}), starling.ConnectionLost),
        ((503, {"name": "no_quorum", "changed": "no"}), starling.NoQuorum),
        ((404, {"name": "key_missing", "changed": "no"}), starling.KeyMissing),
    ],
)
async def test_an_error_after_a_lost_response_says_that_the_outcome_is_unknown(
    second: Any, error: type[starling.Error]
) -> None:
    async with (
        fake_node(drops_once(second)) as (_, where),
        starling.connect(node=where, timeout=0.5) as mesh,
    ):
        with pytest.raises(error) as failed:
            await mesh.delete("a", id="order-17")
    assert failed.value.changed == "unknown"


async def test_a_node_that_dies_during_a_write_leaves_the_outcome_unknown() -> None:
    def die(*_: Any) -> Any:
        Path(where.removeprefix("unix:")).unlink()
        return DROP

    async with fake_node(die) as (_, where), starling.connect(node=where, timeout=0.5) as mesh:
        with pytest.raises(starling.ConnectionLost) as lost:
            await mesh.add("a", 1, id="order-17")
        assert lost.value.changed == "unknown"
        with pytest.raises(starling.NodeUnreachable) as unsent:
            await mesh.add("a", 1, id="order-18")
        assert unsent.value.changed == "no"


@pytest.mark.parametrize("id", [None, ""])
async def test_a_write_with_an_empty_id_is_not_repeated(id: str | None) -> None:
    async with (
        fake_node(drops_once({"version": "v"})) as (node, where),
        starling.connect(node=where) as mesh,
    ):
        with pytest.raises(starling.ConnectionLost):
            await mesh.add("a", 1, id=id)
    assert len(node.asked) == 1


async def test_an_act_whose_end_is_written_does_not_raise_lease_lost() -> None:
    """The lease expires while the first response to the end is lost and the second is awaited."""
    until: list[float] = []

    def answer(method: str, path: str, fields: Any) -> Any:
        if path.endswith("/begin"):
            name, lease = held(2.0)
            until.append(lease["until_boot_ms"] / 1000 + 0.1)
            return [(name, {**lease, "record": {}, "owners": {}, "unfinished": []})]
        is_early = time.clock_gettime(time.CLOCK_BOOTTIME) < until[0]
        return DROP if is_early else {"version": "2"}

    async with (
        fake_node(answer) as (_, where),
        starling.connect(node=where, timeout=30) as mesh,
        mesh.act("a", "call") as act,
    ):
        act.set(called=True)
