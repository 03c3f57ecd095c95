"""Features: derived values with one versioned definition, which are computed once for all."""

from __future__ import annotations

import asyncio
import inspect
import math
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass, field
from typing import Any, Generic, Protocol, TypeVar

from .client.generics import UNTYPED, T, TypeOf
from .codec.decoding import decoded, shape_of
from .deploys.fingerprints import fingerprint_of
from .durations import Duration, in_seconds
from .feature_errors import FeatureMalformed
from .records import Document
from .tracing import current_trace
from .transport.wire import milliseconds, not_a_string, path_of, query_of
from .workers.feature_server import FeatureServer, current_computation
from .workers.handlers import SLOTS_MAX, check_handler, name_of, parameters_of
from .workers.supervisor import Registration, Supervisor

FeatureHandler = TypeVar("FeatureHandler", bound=Callable[[str], Any])

FEATURE_SLOTS = 16
WITHIN = 2.0
REQUESTS_MAX = 256  # of one client at a time; each waits on a connection of its own
DURATION_MAX = 366 * 86400.0  # seconds; the longest that the node accepts


@dataclass(slots=True)
class FeatureValue(Generic[T]):
    """The value of a feature for one subject."""

    name: str
    subject: str
    value: T
    age: float  # seconds since its computation ended
    version: int  # of the definition
    by: str  # the agent that computed it
    stale: bool = False  # it is older than max_age, and or_stale allowed that
    estimated: bool = False  # the age is a difference of two wall clocks
    behind: bool = False  # it was computed without some state that its requester had seen
    document: Document = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def of(cls, document: Document) -> FeatureValue[Any]:
        return cls(
            document["name"],
            document["subject"],
            document["value"],
            document["age_ms"] / 1000,
            document["version"],
            document["by"],
            document["stale"],
            document["estimated"],
            document["behind"],
            document,
        )


@dataclass(slots=True)
class FeatureInfo:
    """The registered definition of a feature."""

    name: str
    version: int
    fingerprint: str
    agent: str  # that registered this version
    nodes: list[str]  # the ids of the reachable nodes that have a server
    values: int  # how many are stored
    document: Document = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def of(cls, document: Document) -> FeatureInfo:
        return cls(
            document["name"],
            document["version"],
            document["fingerprint"],
            document["agent"],
            document["nodes"],
            document["values"],
            document,
        )


def check_feature_handler(handler: Callable[..., Any]) -> None:
    """Raises Invalid or TypeError unless the function can be called with a subject."""
    check_handler(handler)
    places = parameters_of(handler)
    needed = [each.name for each in places or () if each.default is each.empty]
    if len(needed) > 1 or (places == [] and not _takes_any_arguments(handler)):
        raise TypeError(
            f"{name_of(handler)}({', '.join(needed)}) must take one argument, which is the subject"
        )


def _takes_any_arguments(handler: Callable[..., Any]) -> bool:
    parameters = inspect.signature(handler).parameters.values()
    return any(each.kind is each.VAR_POSITIONAL for each in parameters)


def _checked(noun: str, text: object) -> str:
    if not isinstance(text, str):
        raise not_a_string(noun, text)
    if not text:
        raise FeatureMalformed(f"the {noun} is empty", "use a string with at least one character")
    return text


def _whole_number(keyword: str, number: object, most: int) -> int:
    if type(number) is not int or not 1 <= number <= most:
        raise FeatureMalformed(f"invalid {keyword}={number!r}", f"use an integer from 1 to {most}")
    return number


def _duration(keyword: str, seconds: Duration) -> str:
    """In milliseconds, as a string, because a query leaves out the number 0."""
    seconds = in_seconds(seconds)
    count = milliseconds(keyword, DURATION_MAX if seconds == math.inf else seconds)
    if seconds < 0:
        raise FeatureMalformed(f"invalid {keyword}={seconds!r}", "use 0 seconds or more")
    return str(min(count, round(1000 * DURATION_MAX)))


class FeatureDecorator(Protocol):
    def __call__(self, handler: FeatureHandler, /) -> FeatureHandler: ...


class Features(Supervisor):
    """Defines, reads and removes features."""

    def __init__(self, agent: str) -> None:
        super().__init__(agent)
        self._feature_requests = asyncio.Semaphore(REQUESTS_MAX)

    def _after_fork(self) -> None:
        super()._after_fork()
        self._feature_requests = asyncio.Semaphore(REQUESTS_MAX)

    def feature(
        self,
        name: str,
        *,
        version: int = 1,
        fingerprint: str | None = None,
        slots: int = FEATURE_SLOTS,
        run_limit: Duration | None = None,
    ) -> Callable[[FeatureHandler], FeatureHandler]:
        """Defines a feature and serves it: `@mesh.feature("customer.clv", version=3)`.

        The function receives the subject and returns the value. If it raises, every request that
        waits for it raises FeatureFailed. It may call get_feature(). A function that is not a
        coroutine runs in a thread. It stops serving when a higher version is registered.

        ready() raises FeatureTaken if this version has another definition, and FeatureOutdated if
        a higher version exists.

        Args:
            name: The feature.
            version: The version of the definition. Raise it whenever the meaning changes.
            fingerprint: Identifies the definition. The default is a hash of the function's own
                code and of the arguments of a functools.partial, without what it calls and without
                the values of outer variables.
            slots: How many computations run at a time.
            run_limit: How many seconds a computation may take. The default is no limit.

        Returns:
            A decorator, which returns the function unchanged.

        Raises:
            FeatureMalformed: An option is out of range.
            TypeError: The function does not take one argument.
        """
        _checked("feature's name", name)
        terms: Document = {
            "version": _whole_number("version", version, 2**32 - 1),
            "slots": _whole_number("slots", slots, SLOTS_MAX),
            "fingerprint": "" if fingerprint is None else _checked("fingerprint", fingerprint),
            "limit_ms": "" if run_limit is None else _duration("run_limit", run_limit),
        }
        if terms["limit_ms"] == "0":
            raise FeatureMalformed(
                f"invalid run_limit={run_limit!r}", "use 0.001 seconds or more, or None"
            )

        def serve(handler: FeatureHandler) -> FeatureHandler:
            check_feature_handler(handler)
            whole = terms | {"fingerprint": terms["fingerprint"] or fingerprint_of(handler)}

            def make() -> FeatureServer:
                return FeatureServer(self, name, handler, whole)

            self._begin(Registration(("feature", name), handler, make), replace=True)
            return handler

        return serve

    async def get_feature(
        self,
        name: str,
        subject: str,
        *,
        max_age: Duration | None = None,
        timeout: Duration = WITHIN,
        or_stale: bool = False,
        type: TypeOf[T] | None = UNTYPED,
    ) -> FeatureValue[T]:
        """Returns the value of a feature, and has it computed if none is young enough.

        Concurrent requests share one computation, and wait for it however long it takes.

        Args:
            name: The feature.
            subject: What the value is about, such as a customer's id.
            max_age: How many seconds old the value may be. The default is any age.
            timeout: How many seconds to wait while no server is available.
            or_stale: Without a server, return the last value, whatever its age.
            type: A class such as a dataclass, into which the value is decoded.

        Returns:
            The value with its `age`, `version` and `by`.

        Raises:
            FeatureUnserved: No server was available; see `.value` and `.age` for the last value.
            FeatureFailed: The computation raised an exception, or exceeded its limit.
            FeatureCycle: The feature depends on itself.
            ValueMismatch: The value does not fit `type`.
        """
        shape = None if type is None else shape_of(type)
        parent, trace = current_computation.get(), current_trace()
        query = {
            "subject": _checked("subject", subject),
            "max_age_ms": "" if max_age is None else _duration("max_age", max_age),
            "within_ms": _duration("timeout", timeout),
            "or_stale": bool(or_stale),
            "parent": parent and parent.id,
            "trace": trace and trace.id,
        }
        path = path_of("features", _checked("feature's name", name), "value") + query_of(query)
        node = self._node
        # The requests that occupy the connections may be waiting for this computation.
        async with nullcontext() if parent else self._feature_requests:
            found = FeatureValue.of(await node.call("GET", path, waits=math.inf))
        if shape is not None:
            found.value = decoded(shape, found.value, "value", f"the feature {name}")
        return found

    async def features(self) -> list[FeatureInfo]:
        """Returns the definitions of all features, in the order of their names."""
        pages = self._pages("/v1/features")
        return [FeatureInfo.of(each) async for page in pages for each in page["items"]]

    async def feature_values(self, name: str) -> list[FeatureValue[Any]]:
        """Lists the stored values of a feature. It computes nothing.

        Args:
            name: The feature.

        Returns:
            The values, in the order of their subjects.

        Raises:
            FeatureMissing: The feature is not defined.
        """
        pages = self._pages(path_of("features", _checked("feature's name", name), "values"))
        values = [FeatureValue.of(each) async for page in pages for each in page["items"]]
        return sorted(values, key=lambda each: each.subject)

    async def remove_feature(self, name: str) -> bool:
        """Removes a feature with all its values, and ends its servers.

        Args:
            name: The feature. Any version of it can be registered afterwards.

        Returns:
            False if it was not defined.
        """
        path = path_of("features", _checked("feature's name", name))
        return bool((await self._node.call("DELETE", path))["removed"])

    async def remove_feature_value(self, name: str, subject: str) -> bool:
        """Removes one value, so that the next request computes it again.

        A computation of it that is running starts again.

        Args:
            name: The feature.
            subject: The subject of the value.

        Returns:
            False if no value was stored.

        Raises:
            FeatureMissing: The feature is not defined.
        """
        path = path_of("features", _checked("feature's name", name), "value")
        query = query_of({"subject": _checked("subject", subject)})
        return bool((await self._node.call("DELETE", path + query))["removed"])
