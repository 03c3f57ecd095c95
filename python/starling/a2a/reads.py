"""Reads of tasks that raise NoQuorum instead of returning what may be outdated.

A node merges what the nodes that it can reach know about a task. Only the task's coordinator knows
that it runs, so a partitioned node shows a running task as open, and does not find a new one.

The node marks a response as partial until it has declared the silent nodes dead. After that, only
its status shows the partition. A partial response alone proves nothing: a node that has a quorum
also returns them, while one link is broken and in a mesh of more than 64 nodes.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import aclosing
from typing import TypeVar

from ..errors import NoQuorum
from ..listings import TASKS_PER_PAGE
from ..mesh import Mesh
from ..named_errors import TaskNotFound
from ..records import TaskInfo

T = TypeVar("T")

PROBE = "a2a/quorum"  # a register that is only read, which needs a quorum


async def _confirmed(mesh: Mesh, found: T, is_partial: bool, read: Callable[[], Awaitable[T]]) -> T:
    status = (await mesh.status()).document
    if not status["ready"] or status["voters_available"] < status["voters_needed"]:
        raise NoQuorum("the gateway's node has no quorum", "check starling members")
    if not is_partial:
        return found
    await mesh.register_get(PROBE)
    return await read()  # the partition may have ended after the first read


async def read_task(mesh: Mesh, id: str) -> TaskInfo:
    """A task that has ended needs no quorum."""
    try:
        info = await mesh.task(id)
    except TaskNotFound:  # the replicas that have it may not have responded
        if not (late := await _confirmed(mesh, None, True, lambda: mesh.task(id))):
            raise
        info = late
    else:
        if info.state in ("dead", "cancelled") or "result" in info.document:
            return info
        info = await _confirmed(mesh, info, info.document["partial"], lambda: mesh.task(id))
    if info.document["partial"] and info.state == "open":
        raise NoQuorum(f"the coordinator of task {id} may not have responded")
    return info


async def read_tasks(mesh: Mesh, skill: str, text: str, newest: int) -> list[TaskInfo]:
    """As Mesh.tasks, which only logs that a listing is partial."""
    found: list[TaskInfo] = []
    is_partial = False
    pages = mesh._pages("/v1/tasks", skill=skill, q=text, newest=True, max=TASKS_PER_PAGE)
    async with aclosing(pages):
        async for page in pages:
            found += map(TaskInfo.of, page["items"])
            is_partial = is_partial or page["partial"]
            if len(found) >= newest:
                break
    return await _confirmed(
        mesh, found[:newest], is_partial, lambda: mesh.tasks(skill=skill, text=text, newest=newest)
    )
