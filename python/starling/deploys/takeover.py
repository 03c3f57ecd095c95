"""A starting worker and the tasks that other builds have left unfinished."""

from __future__ import annotations

from contextlib import suppress
from contextvars import ContextVar

from ..errors import Error
from ..transport.local_node import LocalNode, log
from ..transport.wire import given, path_of, query_of
from .builds import Build

is_reloading = ContextVar("starling_reloading", default=False)  # `run --reload` accepts each edit


async def look_for_tasks(node: LocalNode, skill: str, agent: str, build: Build) -> None:
    """Warns of the tasks that this build may not continue, with the command that accepts them."""
    code = given(agent=agent or None, revision=build.revision or None)
    if is_reloading.get():
        try:
            path = path_of("skills", skill, "accept")
            await node.call("POST", path, code | {"to": build.digest}, safe=True)
        except Error as error:
            log.warning("skill %s: the tasks of earlier code are not accepted: %s", skill, error)
    with suppress(Error):  # as with a token that may not read tasks
        query = query_of(code | {"skill": skill, "build": build.digest})
        for each in (await node.call("GET", "/v1/stranded" + query))["items"]:
            log.warning("%s", each["message"])
