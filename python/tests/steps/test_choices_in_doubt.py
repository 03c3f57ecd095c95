"""A run that has met a changed call leaves no choice behind, whatever its client sends."""

import asyncio
from contextlib import suppress

import pytest

import starling
from starling.testing import simulate

# What a client that does not know the error sends when its handler goes on to a fallback.
UNWINDING = [
    {"how": "failed", "name": "work", "value": {"type": "CallChanged", "message": ""}},
    {"how": "gave_up", "name": "pause", "kind": "sleep"},
    {"how": "released", "name": "lock"},
    {"how": "began", "name": "fallback"},
]


def function_in(path, source):
    path.write_text(source)
    scope = {"__name__": "shop"}
    exec(compile(source, str(path), "exec"), scope)
    return scope["pay"]


@simulate(seeds=0, faults=())
async def test_the_node_stores_no_failure_release_or_fallback_after_a_changed_call(sim, tmp_path):
    async with starling.connect("shop") as mesh:
        pay, refusals = function_in(tmp_path / "shop.py", "pay = lambda paid: 10\n"), []

        @mesh.skill("job")
        async def handle(_, task):
            async def work():
                with suppress(starling.CallChanged):
                    await mesh.update("paid", pay)
                    raise ConnectionError
                choices = [{"number": 100 + n, **each} for n, each in enumerate(UNWINDING)]
                fields = {"epoch": task._log.link.epoch, "steps": ["fallback"], "choices": choices}
                try:
                    await mesh._node.call("POST", f"/v1/tasks/{task.id}/begin", fields)
                except starling.CallChanged as refusal:
                    refusals.append(refusal)

            async with task.lock("lock", "account"):
                await task.step("work", work)

        with pytest.raises(starling.DeadLettered):
            await mesh.offer("job", id="job", attempts=1)
        pay = function_in(tmp_path / "shop.py", "pay = lambda paid: 1200\n")
        await mesh.requeue_dead_letter("job")
        await asyncio.sleep(30)  # the node first holds the write
        task = await mesh.task("job")
        assert (task.why, len(refusals)) == ("diverged", 1)
        replay = (await mesh._node.call("GET", f"/v1/tasks/{task.id}/replay"))["replay"]
        assert [each for each in replay["choices"] if each["number"] >= 100] == []
