"""Rolling deploys: a worker leaves a value that it cannot decode to a worker with other code.

Each worker publishes its build, and a digest of its payload's type as a label. The tag of a
decline names both, so the task's attempts show which code has already failed to decode it.

Invariants:
  I1  A worker declines only while a worker with other code could still take the task.
  I2  A worker that does not publish its code never declines, because others could not tell that it
      has. Two workers thus never leave a task to each other.
"""

from __future__ import annotations

import hashlib
import json
import math
import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ..bids import PAYLOAD_LABEL
from ..codec.shapes import Definitions, Shape
from ..errors import Error, Invalid, NotFound, ValueMismatch
from ..records import Document
from ..task import Task
from ..transport.local_node import log
from ..transport.session import Session
from ..transport.wire import path_of
from ..workers.inputs import Undecodable, payload_shapes_of
from ..workers.runs import Outcome, reason_of

LISTING_LASTS = 1.0  # seconds for which a burst of declines shares one listing of the workers

_PREFIX = "undecodable in build "
_REFUSALS = ("unmatched", "declined")  # outcomes of a bid


class _Other(NamedTuple):
    node: str
    agent: str
    code: str
    revision: str


class Rollout:
    """The code of one worker, as the other workers of its skill see it."""

    def __init__(self, session: Session, skill: str, handler: Callable[..., Any], build: str):
        self._session = session
        self._skill = skill
        self._own = {PAYLOAD_LABEL: _digest_of(payload_shapes_of(handler))}
        self._code = _code_of({"build": build, "labels": self._own})
        self._is_published = True
        self._others: list[_Other] = []
        self._listed_at = -math.inf

    def published_with(self, labels: Mapping[str, Any]) -> dict[str, Any]:
        """Adds its label to the user's own."""
        for name in sorted(labels.keys() & self._own.keys()):
            raise Invalid(f"the label name {name!r} is reserved", "rename the label")
        return {**labels, **self._own}

    def gives_way(self, refusal: Invalid) -> bool:
        """Whether to serve without the label, because the user's own leave no room for it."""
        if not (self._is_published and refusal.field == "labels"):
            return False
        self._is_published = False
        log.warning("the labels of %s leave no room for that of a rolling deploy", self._skill)
        return True

    async def decline(self, task: Task[Any], outcome: Outcome) -> Document | None:
        """Returns the fields of a decline if the run cannot decode, and other code may."""
        if not (self._is_published and _is_undecodable(task, outcome)):  # I2
            return None
        fields = {"reason": reason_of(f"{_PREFIX}{self._code}: {outcome.reason}")}
        try:
            if not (shown := await self._task_for_other_code(task.id)):
                return None
            if any("tag" in each for each in shown["attempts"]):  # a node of 0.4.0 would refuse it
                fields["tag"] = self._code
        except (Invalid, NotFound):  # no later run would be told either
            return None
        except Error as error:
            log.warning("cannot list the workers of %s: %s", self._skill, error.message)
        log.warning("task %s is left to a worker with other code: %s", task.id, outcome.reason)
        return fields

    async def _task_for_other_code(self, id: str) -> Document | None:
        """Returns the task, if a worker whose code has not tried it could take it."""
        if not self._others or time.monotonic() - self._listed_at > LISTING_LASTS:
            self._others, self._listed_at = await self._list_others(), time.monotonic()
        if not (others := self._others):
            return None
        shown: Document = await self._session._node.call("GET", path_of("tasks", id))
        return shown if any(_may_decode(each, shown) for each in others) else None  # I1

    async def _list_others(self) -> list[_Other]:
        found = [
            _Other(agent["node"], agent["agent"], _code_of(worker), worker["revision"])
            async for page in self._session._pages("/v1/agents")
            for agent in page["items"]
            if agent["session"] != self._session._session  # its other handler has been replaced
            for worker in agent.get("workers", ())
            if worker["skill"] == self._skill
        ]
        return [each for each in found if each.code != self._code]


def _is_undecodable(task: Task[Any], outcome: Outcome) -> bool:
    """A result that the run's own step has just returned is not recorded, and does not count."""
    if isinstance(outcome.error, Undecodable):
        return True
    if outcome.end != "failed" or outcome.raised is None:
        return False
    steps = task._log
    return any(
        isinstance(each.error, ValueMismatch) and each.names and each.names[0] in steps.recorded
        for each in steps.failures.behind(outcome.raised)
    )


def _may_decode(other: _Other, task: Document) -> bool:
    if (owner := task.get("owner")) and not other.code.startswith(f"{owner['build']}/"):
        is_same_revision = other.revision and other.revision == owner.get("revision")
        if not (is_same_revision and other.agent == owner["agent"]):
            return False  # it would need an acceptance
    tried = list(filter(_tried_by, task["attempts"]))
    if other.code in map(_tried_by, tried):
        return False
    # Two processes of one agent can share a node, so a bid does not identify its worker.
    bids = [x for x in task["bids"] if (x["node"], x["agent"]) == (other.node, other.agent)]
    refused = [x for x in bids if x["outcome"] in _REFUSALS]
    is_by_code = any(bid["reason"] == each["reason"] for bid in refused for each in tried)
    return is_by_code or not bids or len(refused) < len(bids)


def _tried_by(attempt: Document) -> str:
    """The code that has failed to decode. With release 0.4.0, only the reason names it."""
    in_reason = re.match(f"{_PREFIX}(.*?/[0-9a-f]*): ", attempt["reason"])
    return attempt.get("tag") or (in_reason[1] if in_reason else "")


def _code_of(worker: Document) -> str:
    return f"{worker['build']}/{(worker['labels'] or {}).get(PAYLOAD_LABEL, '')}"


def _digest_of(shapes: list[Shape]) -> str:
    """The type may come from a library, whose source is not part of the build."""
    definitions, described = Definitions(), list[object]()
    for shape in shapes:
        described.append(shape.expected)
        with suppress(Exception):  # some pydantic models have no JSON Schema
            described.append(shape.schema(definitions))
    text = json.dumps([described, definitions.schemas], sort_keys=True, default=lambda _: None)
    return hashlib.sha256(text.encode()).hexdigest()[:8]
