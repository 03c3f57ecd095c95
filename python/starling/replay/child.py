"""The process in which `python -m starling replay` loads the agent and replays its tasks.

It exchanges lines of JSON with process.py: the options for the agent's skills, and then each
assignment for a verdict.
"""

from __future__ import annotations

import asyncio
import dataclasses
import logging
import os
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from ..agent import Agent
from ..agent_run import AgentRun, _call_hook
from ..codec.values import from_json, to_json
from ..errors import Error
from ..records import Document
from ..transport.local_node import log
from ..workers.launcher import load_agent
from ..workers.runs import exit_now, reason_of
from . import guard
from .mesh import DryMesh
from .process import LINE_MAX, TICK
from .runner import replay
from .verdicts import Verdict


def main() -> None:
    channel = socket.socket(fileno=int(sys.argv[1]))
    channel.set_inheritable(False)
    sys.argv[1:] = []  # they are not meant for the module
    threading.Thread(target=_follow_parent, args=(os.getppid(),), daemon=True).start()
    with channel.makefile("rb") as file:
        options = from_json(file.readline())
    try:
        agent = load_agent(options["target"])
        # The guard would not see the sockets of a loop such as uvloop.
        asyncio.SelectorEventLoop().run_until_complete(serve(agent, channel, options))
    except Exception as error:
        frames = traceback.extract_tb(error.__traceback__)
        is_own = not any(frame.name in ("<module>", "_call_hook") for frame in frames[1:])
        if isinstance(error, Error) and is_own:
            said = {"error": error.message, "hint": error.hint}
        else:
            traceback.print_exception(error)
            text = f"{options['target']} cannot start: {type(error).__name__}: {reason_of(error)}"
            said = {"error": text, "hint": "see the traceback above"}
        channel.setblocking(True)
        channel.sendall(to_json(said) + b"\n")
    exit_now(0)


def _follow_parent(parent: int) -> None:
    """A handler that hangs must not outlive a command that was killed."""
    while os.getppid() == parent:
        time.sleep(1.0)
    os._exit(1)


async def serve(agent: Agent, channel: socket.socket, options: Document) -> None:
    """The options are `target`, `node`, `hooks`, `has_mesh` and `timeout`."""
    definition = agent._definition
    mesh = await _load(agent, options)
    node = mesh._node if options["has_mesh"] else None
    reader, writer = await asyncio.open_connection(sock=channel, limit=LINE_MAX)

    def send(message: Document) -> None:
        writer.write(to_json(message) + b"\n")

    async def answer(line: bytes) -> None:
        assignment = from_json(line)
        skill = mesh.collected[assignment["skill"]]
        try:
            verdict, is_stuck = await replay(skill, assignment, line, options["timeout"], node)
        except Exception as error:
            detail = f"its record cannot be read: {type(error).__name__}: {reason_of(error, 80)}"
            verdict, is_stuck = Verdict("unknown", detail), False
        send({"id": assignment["id"], "verdict": dataclasses.asdict(verdict), "is_stuck": is_stuck})

    log.setLevel(logging.ERROR)  # the report has what a worker would warn of
    threading.excepthook = _unless_refused(threading.excepthook)
    guard.install(options["has_mesh"])
    builds = {name: skill.build for name, skill in mesh.collected.items()}
    skills = {
        name: {"build": x.digest, "revision": x.revision, "changed": list(x.changed)}
        for name, x in builds.items()
    }
    send(
        {
            "name": agent.name,
            "node": mesh._where,
            "skills": skills,
            "hooks": len(definition.startup),
        }
    )
    async with asyncio.TaskGroup() as jobs:
        beat = jobs.create_task(_beat(send))
        while line := await reader.readline():
            jobs.create_task(answer(line))
        beat.cancel()
    for hook in reversed(definition.shutdown) if options["hooks"] else ():
        try:
            with guard.trusted():
                await _call_hook(hook)
        except Exception as error:
            log.error("a shutdown hook failed", exc_info=error)


async def _load(agent: Agent, options: Document) -> DryMesh:
    definition, checker = agent._definition, agent._checker
    node = agent._where if options["node"] is None else options["node"]
    mesh = DryMesh(agent.name, node, checker._timeout, agent._version)
    mesh._revision = agent._revision
    if options["has_mesh"]:
        await mesh.__aenter__()
    else:
        mesh.stay_offline()
    definition.runs.append(AgentRun(definition, mesh))
    for hook in definition.startup if options["hooks"] else ():
        await _call_hook(hook)
    for registration in list(definition.handlers.values()):
        registration(mesh)
    return mesh


async def _beat(send: Callable[[Document], None]) -> None:
    while True:
        await asyncio.sleep(TICK)
        send({})


def _unless_refused(hook: Callable[[Any], object]) -> Callable[[Any], object]:
    return lambda end: None if isinstance(end.exc_value, asyncio.CancelledError) else hook(end)
