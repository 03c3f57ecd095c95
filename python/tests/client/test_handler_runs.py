"""What every kind of handler has in common: a node's refusal, and a fresh context for each run."""

import asyncio
import contextvars
import subprocess
import uuid

import pytest

import starling
from starling.testing.private_mesh import PrivateMesh, _find_program

KINDS = ["task", "step", "group", "mail", "subscriber"]


async def serve(mesh, kind, handle):
    """Registers `handle` with one attempt, and returns a function that gives it a piece of work."""
    name = mesh.agent

    async def handler(_):
        await handle()

    async def with_step(_, task):
        await task.step("call", handle, attempts=1, backoff=0.01)

    if kind in ("task", "step"):
        mesh.skill(name, attempts=1)(handler if kind == "task" else with_step)
    elif kind == "mail":
        mesh.on_mail(handler, attempts=1)
    else:
        mesh.on(name, **({"group": name, "attempts": 1} if kind == "group" else {}))(handler)
    await mesh.ready()
    if kind in ("task", "step"):
        return lambda: mesh.offer(name, None, wait=False)
    return lambda: mesh.send(name, None) if kind == "mail" else mesh.publish(name, None)


@pytest.mark.usefixtures("dev")
@pytest.mark.parametrize("kind", KINDS[:-1])
async def test_a_refusal_of_the_node_uses_no_attempt(kind):
    refusals = [starling.Overloaded("full"), starling.NoQuorum("alone")]
    if kind != "step":
        refusals.append(ExceptionGroup("both", [*refusals]))
    done = asyncio.Event()

    async def handle():
        if refusals:
            raise refusals.pop()
        done.set()

    async with starling.connect("a" + uuid.uuid4().hex, timeout=30) as mesh:
        await (await serve(mesh, kind, handle))()
        await done.wait()


@pytest.mark.usefixtures("dev")
@pytest.mark.parametrize("kind", KINDS)
async def test_no_run_begins_with_the_context_variables_of_an_earlier_one(kind):
    tenant, seen = contextvars.ContextVar("tenant", default=""), asyncio.Queue()

    async def handle():
        seen.put_nowait(tenant.get())
        tenant.set("acme")

    async with starling.connect("a" + uuid.uuid4().hex, timeout=30) as mesh:
        give = await serve(mesh, kind, handle)
        await asyncio.gather(*(give() for _ in range(20)))
        assert [await seen.get() for _ in range(20)] == [""] * 20


def test_a_command_in_a_handler_asks_for_a_retry_when_there_is_no_quorum():
    def exit_code(**variables):
        words = [_find_program(), "register", "get", "leader", "--timeout=1s"]
        words += ["--node", three.address(3)]
        return subprocess.run(words, env=variables, capture_output=True, check=False).returncode

    with PrivateMesh() as three:
        three.cut(3)
        while exit_code() != 6:  # until the node has noticed the cut
            pass
        assert exit_code(STARLING_TASK_ID="1") == exit_code(STARLING_EVENT_ID="1") == 75
