"""Agreement: registers and decisions, which a majority of the mesh's voters keeps."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, overload

from .client.generics import T, TypeOf
from .codec.decoding import decoded, shape_of
from .durations import Duration, in_seconds
from .records import Decision, Register
from .steps import step_ids
from .tracing import fresh_id
from .transport.session import Session
from .transport.wire import duration_field, given, milliseconds, path_of, query_of, timeout_field


class Agreement(Session):
    """Registers hold one value each, with one history. Decisions are questions to nodes."""

    @overload
    async def register_get(self, name: str, *, type: TypeOf[T]) -> Register[T | None]: ...

    @overload
    async def register_get(self, name: str, *, type: None = None) -> Register[Any]: ...

    async def register_get(self, name: str, *, type: Any = None) -> Register[Any]:
        """Reads a register from a quorum.

        Args:
            name: The name of the register.
            type: A class into which the value is decoded.

        Returns:
            The register, which is falsy if it is empty.

        Raises:
            NoQuorum: Too few voters are reachable.
            ValueMismatch: A value does not fit `type`.
        """
        shape = None if type is None else shape_of(type)
        query = query_of({"timeout_ms": self._timeout_ms})
        answer = await self._node.call("GET", path_of("registers", name) + query)
        register = Register.of(name, answer)
        if shape is not None and register:
            register.value = decoded(shape, register.value, "value", f"register {name}")
        return register

    async def register_cas(
        self,
        /,
        name: str,
        value: Any,
        *,
        if_version: int | None,
        id: str | None = None,
        timeout: Duration | None = None,
        remove: bool | None = None,
    ) -> Register:
        """Sets a register if it has the expected version.

        Args:
            name: The name of the register.
            value: The new value.
            if_version: The expected version: 0 means absent, and None matches any.
            id: An idempotency key.
            timeout: How long the node keeps trying.
            remove: Remove the value instead, as register_delete() does.

        Returns:
            The changed register.

        Raises:
            NotApplied: The version differs. The error has the current `.value` and `.version`.
            Unknown: The change may have been applied; see register_settle().
            NoQuorum: Too few voters are reachable.
        """
        more = given(timeout_ms=timeout_field(timeout), remove=remove)
        return await self._change(name, {"value": value, **more}, if_version, id)

    async def register_delete(
        self, name: str, *, if_version: int | None, id: str | None = None
    ) -> Register:
        """Removes a register's value if it has this version. The version keeps increasing.

        Args:
            name, if_version, id: As for register_cas().

        Returns:
            The empty register.

        Raises:
            NotApplied: The version differs. The error has the current `.value` and `.version`.
            Unknown: The change may have been applied; see register_settle().
            NoQuorum: Too few voters are reachable.
        """
        return await self._change(name, {"remove": True}, if_version, id)

    async def _change(
        self, name: str, fields: dict[str, Any], if_version: int | None, id: str | None
    ) -> Register:
        fields["operation"] = id or step_ids.provisional() or fresh_id()
        if if_version is not None:
            fields["expected"] = if_version
        return Register.of(name, await self._agree(path_of("registers", name), fields))

    async def register_settle(self, name: str, id: str) -> Register:
        """Determines the outcome of the operation with this `id` after it raised Unknown.

        Args:
            name: The name of the register.
            id: The `id` of the operation.

        Returns:
            The register, if the operation was applied.

        Raises:
            NotApplied: The operation was not applied.
            NoQuorum: Too few voters are reachable.
        """
        path = path_of("registers", name, "settle")
        return Register.of(name, await self._agree(path, {"operation": id}))

    async def propose(
        self,
        /,
        name: str,
        question: str,
        options: Iterable[str],
        *,
        status_quo: str,
        electors: Iterable[str] = (),
        within: Duration = 3600.0,
        timeout: Duration | None = None,
    ) -> Decision:
        """Proposes a decision.

        Args:
            name: The name of the decision.
            question: The question, for people.
            options: The options to vote on.
            status_quo: The option that applies if none gets a majority of the electors.
            electors: Agent names or node ids. The default is the voters of the mesh.
            within: How many seconds voting stays open.
            timeout: How long the node keeps trying.

        Returns:
            The open decision.

        Raises:
            NoQuorum: Too few voters are reachable.
        """
        fields = {
            "question": question,
            "options": options if isinstance(options, str) else list(options),
            "status_quo": status_quo,
            "electors": electors if isinstance(electors, str) else list(electors),
            "within_ms": duration_field("within", within),
            **given(timeout_ms=timeout_field(timeout)),
        }
        return Decision.of(await self._agree(path_of("decisions", name), fields, safe=False))

    async def decision(self, name: str, *, wait: Duration = 0.0) -> Decision:
        """Reads a decision, or the vote that decide() opened under this id.

        Args:
            name: The name of the decision.
            wait: How many seconds to wait for it to close.

        Returns:
            Its votes and outcome.

        Raises:
            NoQuorum: Too few voters are reachable.
        """
        wait = in_seconds(wait)
        timeout = milliseconds("wait", wait) or self._timeout_ms
        query = query_of({"timeout_ms": timeout, "wait": "true" if wait else ""})
        answer = await self._node.call("GET", path_of("decisions", name) + query, waits=wait)
        return Decision.of(answer)

    async def registers(self, prefix: str = "") -> list[str]:
        """Returns the names of registers with this prefix. Read one with register_get().

        Args:
            prefix: The beginning of the names.

        Raises:
            NoQuorum: Too few voters are reachable.
        """
        return await self._names("registers", prefix)

    async def leases(self, prefix: str = "") -> list[str]:
        """Returns the names of held leases. A lease that has just ended may be included.

        Args:
            prefix: The beginning of the names.

        Raises:
            NoQuorum: Too few voters are reachable.
        """
        return await self._names("leases", prefix)

    async def decisions(self, prefix: str = "", *, all: bool = False) -> list[str]:
        """Returns the names of decisions that are open or closed within the last day.

        Args:
            prefix: The beginning of the names.
            all: Also list older decisions, which are retained for 400 days. One whose name was
                proposed again appears as NAME@TIME; pass that name to decision().

        Raises:
            NoQuorum: Too few voters are reachable.
        """
        return await self._names("decisions", prefix, all="true" if all else "")

    async def _names(self, what: str, prefix: str, **more: str) -> list[str]:
        names: list[str] = []
        query = {"prefix": prefix, "timeout_ms": self._timeout_ms, **more}
        async for page in self._pages(path_of(what), **query):
            names += page["items"]
        return names

    @property
    def _timeout_ms(self) -> int:
        return round(self._node.timeout * 1000)

    async def _agree(self, path: str, fields: dict[str, Any], safe: bool = True) -> Any:
        fields.setdefault("timeout_ms", self._timeout_ms)
        return await self._node.call("POST", path, fields, safe=safe)
