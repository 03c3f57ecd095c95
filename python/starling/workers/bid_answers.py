"""Sends the answers of bid functions to the node, several in one request.

A request costs far more than a simple bid function, and a round waits for its last bid. Answers
that become ready in one iteration of the event loop therefore share a request, even if they belong
to different agents of this process. No answer waits for a bid function that is still running.
"""

from __future__ import annotations

import asyncio
from typing import NamedTuple, TypeAlias

from ..errors import Error
from ..records import Document
from ..transport.local_node import LocalNode, log

BATCH_MAX = 256  # answers in one request

_Destination: TypeAlias = tuple[asyncio.AbstractEventLoop, str]  # with the path of the node


class _Answer(NamedTuple):
    node: LocalNode
    skill: str
    fields: Document


_ready: dict[_Destination, list[_Answer]] = {}  # each entry is used only by its loop's thread
_requests: set[asyncio.Task[None]] = set()  # an event loop holds its tasks only weakly


def send_answer(node: LocalNode, skill: str, fields: Document) -> None:
    """Sends an item of POST /v1/bid-answers in the background. A lost one shows as a late bid."""
    loop = asyncio.get_running_loop()
    destination = loop, node.path
    if destination not in _ready:
        _ready[destination] = []
        loop.call_soon(_start_requests, destination)
    _ready[destination].append(_Answer(node, skill, fields))


def _start_requests(destination: _Destination) -> None:
    answers = _ready.pop(destination)
    for first in range(0, len(answers), BATCH_MAX):
        request = asyncio.create_task(_post(answers[first : first + BATCH_MAX]))
        _requests.add(request)
        request.add_done_callback(_requests.discard)


async def _post(answers: list[_Answer]) -> None:
    """Uses the connections of one agent, or of the next if that agent closes meanwhile."""
    body = {"items": [answer.fields for answer in answers]}
    for node in dict.fromkeys(answer.node for answer in answers):
        try:
            receipts = await node.call("POST", "/v1/bid-answers", body, safe=True)
        except Error as error:
            if node.is_closed:
                continue
            log.warning("%d bids were not submitted: %s", len(answers), error)
            return
        for answer, receipt in zip(answers, receipts["items"], strict=True):
            if receipt.get("error"):
                log.error("skill %s: %s", answer.skill, receipt["error"])
        return
