"""An act may replace its own writes, but not those of a namesake or of a transaction."""

from __future__ import annotations

import asyncio
import http.client
import json
import subprocess
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import Any

import pytest

import starling
from starling.testing import PrivateMesh

DEPOSIT = {"credit": 500}


@pytest.fixture(scope="module")
def nodes() -> Iterator[PrivateMesh]:
    with PrivateMesh(2) as mesh, mesh.as_default():
        with mesh.connect_sync("eva") as eva:
            eva.apply_policy({"records": {"account/": {"strict": True}}})
        yield mesh


async def take_fee(mesh: starling.Mesh, key: str, meanwhile: Callable[[], Awaitable[Any]]) -> int:
    """Returns the credit: 90 if the act has written, and 500 if it has ended with a conflict."""
    await mesh.set(key, {"credit": 100})
    with suppress(starling.Conflict):
        async with mesh.act(key, "take the fee") as act:
            await meanwhile()
            act.set(credit=90)
    return int((await mesh.get(key, latest=True)).value["credit"])


async def use_tool(mesh: starling.Mesh, name: str, **arguments: Any) -> Any:
    block = {"type": "tool_use", "id": "1", "name": name, "input": arguments}
    return json.loads((await mesh.call_tool(block))["content"])


async def test_writes_from_the_block_are_the_acts_own(nodes: PrivateMesh) -> None:
    key = "account/own"
    async with nodes.connect("billing") as mesh:

        async def in_a_trace_and_another_act() -> None:
            async with mesh.trace("inner"), mesh.act("account/inner", "nested"):
                await asyncio.create_task(mesh.update(key, lambda _: DEPOSIT))

        def through_a_new_connection() -> None:
            with nodes.connect_sync("billing", node=2) as other:
                other.patch(key, DEPOSIT)

        run_in_executor = asyncio.get_running_loop().run_in_executor
        assert await take_fee(mesh, key, lambda: mesh.patch(key, DEPOSIT)) == 90
        assert await take_fee(mesh, key, in_a_trace_and_another_act) == 90
        assert (
            await take_fee(mesh, key, lambda: run_in_executor(None, through_a_new_connection)) == 90
        )
        assert (
            await take_fee(mesh, key, lambda: use_tool(mesh, "state_set", key=key, value=DEPOSIT))
            == 90
        )


async def test_a_namesakes_write_ends_the_act_with_a_conflict(nodes: PrivateMesh) -> None:
    key = "account/namesake"
    async with nodes.connect("billing") as mesh, nodes.connect("billing", node=2) as other:
        assert await take_fee(mesh, key, lambda: other.patch(key, DEPOSIT)) == 500
        began = asyncio.Event()

        async def another_handler() -> None:
            await began.wait()
            await mesh.patch(key, DEPOSIT)

        handler = asyncio.create_task(another_handler())

        async def let_it_write() -> None:
            began.set()
            await handler

        assert await take_fee(mesh, key, let_it_write) == 500


async def test_a_transaction_in_the_block_conflicts_only_on_its_fields(nodes: PrivateMesh) -> None:
    key = "account/transaction"
    async with nodes.connect("billing") as mesh:
        assert await take_fee(mesh, key, lambda: mesh.commit([("patch", key, DEPOSIT)])) == 500
        assert await take_fee(mesh, key, lambda: mesh.commit([("patch", key, {"note": 1})])) == 90


def test_threads_belong_to_the_blocking_act_that_gives_them_work(nodes: PrivateMesh) -> None:
    key = "account/threads"
    with nodes.connect_sync("billing") as mesh, ThreadPoolExecutor(1) as pool:
        with mesh.act(key, "take the fee") as act:
            mesh.patch(key, {"credit": 1})
            pool.submit(mesh.patch, key, {"credit": 2}).result()
            thread = threading.Thread(target=mesh.patch, args=(key, {"credit": 3}))
            thread.start()
            thread.join()
            act.set(credit=90)
        began = threading.Event()
        outside = pool.submit(lambda: began.wait() and mesh.patch(key, DEPOSIT))
        with pytest.raises(starling.Conflict), mesh.act(key, "take another fee") as act:
            began.set()
            outside.result()
            act.set(credit=80)


@pytest.mark.parametrize(
    ("unset", "code"),
    [((), 0), (("STARLING_ACT",), 0), (("TRACEPARENT",), 0), (("STARLING_ACT", "TRACEPARENT"), 5)],
)
@pytest.mark.parametrize("language", ["shell", "python"])
def test_the_program_of_the_act_command_writes_inside_it(
    nodes: PrivateMesh, language: str, unset: tuple[str, ...], code: int
) -> None:
    key = f"account/{language}/{'-'.join(unset) or 'both'}"
    script = (
        f"import starling\nwith starling.connect_sync('billing') as m: m.set({key!r}, {DEPOSIT})"
    )
    write = {
        "shell": [nodes.program, "set", key, json.dumps(DEPOSIT), "--as", "billing"],
        "python": [sys.executable, "-c", script],
    }[language]
    program = ["env", *(f"--unset={name}" for name in unset), *write]
    ended = nodes.run("act", key, "fee", "--as", "billing", "--set", "credit=90", "--", *program)
    assert ended.returncode == code, ended.stderr


async def test_the_program_of_a_model_writes_inside_its_act(nodes: PrivateMesh) -> None:
    key = "account/model"
    async with nodes.connect("model") as mesh, nodes.connect("model") as other:
        while [each.agent for each in await mesh.agents()].count("model") < 1:
            await asyncio.sleep(0.01)
        for credit, (writer, error) in enumerate([(mesh, None), (other, "conflict")]):
            begun = await use_tool(mesh, "act_begin", key=key, action="take the fee")
            await writer.patch(key, {"credit": credit})
            ended = await use_tool(mesh, "act_end", handle=begun["handle"], set={"credit": 90})
            assert ended.get("error") == error


class McpClient:
    """One session of `starling mcp --http`."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._headers = {"Content-Type": "application/json"}
        self._post("initialize", protocolVersion="2025-11-25", clientInfo={"name": "model"})

    def _post(self, method: str, **params: Any) -> Any:
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        with closing(http.client.HTTPConnection(self._address, timeout=50)) as connection:
            connection.request("POST", "/mcp", body, self._headers)
            response = connection.getresponse()
            self._headers.setdefault("Mcp-Session-Id", response.headers["Mcp-Session-Id"])
            return json.load(response)["result"]

    def use(self, name: str, **arguments: Any) -> Any:
        result = self._post("tools/call", name=name, arguments=arguments)
        return json.loads(result["content"][0]["text"])


def test_only_the_mcp_session_of_an_act_writes_inside_it(nodes: PrivateMesh) -> None:
    key = "account/mcp"
    command = [nodes.program, "mcp", "--http", "127.0.0.1:0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout is not None
            address = server.stdout.readline().split("http://")[1].split("/")[0]
            one, two = McpClient(address), McpClient(address)
            for credit, (writer, error) in enumerate([(one, None), (two, "conflict")]):
                handle = one.use("act_begin", key=key, action="take the fee")["handle"]
                assert "version" in writer.use("state_set", key=key, value={"credit": credit})
                assert one.use("act_end", handle=handle, set={"credit": 90}).get("error") == error
        finally:
            server.terminate()
