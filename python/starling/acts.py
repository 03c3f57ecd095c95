"""Acts: exclusive sections on a strict key.

async with ──waits for other acts──> running ──the block ends──> written
              └── the policy refuses: Deferred   └── raised, Conflict or LeaseLost: not written
"""

from __future__ import annotations

import asyncio
import copy
import os
from contextlib import ExitStack
from types import TracebackType
from typing import Any

from .client import act_scopes
from .codec.stored import as_stored, check_limits, is_identical
from .leases import NodeLock
from .named_errors import ActOver, BrokenContract, NotOwner, TypeMismatch
from .steps import step_pools
from .tracing import caused_by, fresh_id
from .transport.session import Session
from .transport.wire import given, path_of


def _field_of(value: Any, field: str) -> Any:
    if not field:
        return value
    return value.get(field) if isinstance(value, dict) else None


def _with_fields(record: dict[str, Any] | None, changes: dict[str, Any]) -> dict[str, Any]:
    kept = {name: value for name, value in (record or {}).items() if name not in changes}
    return kept | {name: value for name, value in changes.items() if value is not None}


class Act:
    """An exclusive section on a strict key.

    `async with mesh.act("customer/acme", "upsell") as act:`

    `record` is the value at the start of the act. `unfinished` lists earlier acts that ended
    with a crash or an exception; their external side effects may have happened. Fields passed to
    `set(field=value)` are written when the block exits, unless it raises. `fence` is a fencing
    token that increases with each act on the key; pass it to systems that can check it.

    An act does not block ordinary writes. If a transaction, or a write from outside the block,
    changed a field passed to `set` or deleted the record, the block raises Conflict: nothing is
    written, and the next act finds this one in `unfinished`. If the block raises LeaseLost, nothing
    is written either.
    """

    def __init__(
        self, mesh: Session, key: str, what: str, within: float, write_id: str | None = None
    ) -> None:
        self.key = key
        self.what = what
        self.id = fresh_id()
        self.record: Any = None
        self.unfinished: list[dict[str, Any]] = []
        self._changes: dict[str, Any] = {}
        self._before: Any = None  # `record`, which the caller may modify
        self._owners: dict[str, str] = {}
        self._is_over = False
        self._traceparent = ""  # the act's step, which causes the calls in its block
        self._scope = ExitStack()
        self._acts: tuple[act_scopes.Scope, ...] = ()  # this one, and those around it
        self._mesh, self._write_id = mesh, write_id
        self._lease = NodeLock(mesh, f"act/{key}", within)
        self._lease._guards_only = False

    def __repr__(self) -> str:
        return f"<act {self.what} on {self.key}: {'runs' if self._lease.is_held else 'over'}>"

    @property
    def fence(self) -> int:
        """The fencing token, which increases with each act on the key."""
        return self._lease.fence

    def set(self, /, **fields: Any) -> None:
        """Fields to write as the block ends; None removes one. The values are copied.

        Each value replaces its field: nested maps are not merged. Raises at once, and keeps none of
        these fields, if one belongs to another agent (NotOwner) or cannot be stored (TypeError,
        Invalid), or if the record is not a map (TypeMismatch).
        """
        if self._is_over:
            raise ActOver(
                f"the act {self.what!r} on {self.key!r} has ended, so set() would write nothing",
                "call act.set() inside the with block",
            )
        changes = {**self._changes, **as_stored(fields)}
        if not changes:
            return
        if self._before is not None and not isinstance(self._before, dict):
            raise TypeMismatch(
                f"cannot set a field of '{self.key}': its value is not a map",
                "store a map under the key first",
                code="E306",
            )
        check_limits(_with_fields(None, changes))
        self._check_owners(_with_fields(self._before, changes))
        self._changes = changes

    def _check_owners(self, after: Any) -> None:
        """An early warning. The node checks the owners again when the act ends."""
        for field, owner in self._owners.items():
            stays = is_identical(_field_of(self._before, field), _field_of(after, field))
            if owner != self._mesh.agent and not stays:
                raise NotOwner(
                    f"'{self.key}': {field or 'it'} belongs to {owner}",
                    f"ask {owner} to change it",
                    code="E333",
                    agent=owner,
                    rule=field,
                )

    async def begin(self, block: asyncio.Task[Any] | None) -> None:
        """Waits for other acts and checks the policy. `block` is cancelled if the act is lost."""
        self._lease.check_unused()
        if self._lease.path:  # under the old id the node would take this act for a repetition
            self.id = fresh_id()
        if self._is_over:
            self._changes, self._is_over = {}, False
        fields = self._mesh._signed(self.what, {"id": self.id})
        fields["what"] = fields.pop("reason", "")
        self._lease.path, self._lease.fields = path_of("acts", self.key, "begin"), fields
        connection = self._mesh._node.number
        own = act_scopes.Scope(self.id, os.getpid(), connection, act_scopes.next_number())
        self._acts = (own, *act_scopes.current())
        with act_scopes.inside(self._acts):
            begun = await self._lease.begin(block)
        self.record, self._before = begun["record"], copy.deepcopy(begun["record"])
        self._owners, self.unfinished = begun["owners"], begun["unfinished"]
        self._traceparent = begun.get("traceparent") or ""

    def _enter_block(self) -> None:
        """From here on, the calls of this context are made inside the act."""
        step_pools.install()
        self._scope.enter_context(caused_by(self._traceparent))
        self._scope.enter_context(act_scopes.inside(self._acts))

    async def conclude(self, error: BaseException | None) -> None:
        """Ends the act. It writes the fields unless the block raised `error`."""
        self._is_over = True
        if self._lease.why is not None or self._lease._is_inherited:
            return  # a lost act ends with LeaseLost, which says that nothing was written
        self._lease.ignore_loss()  # only the node's response says whether the end was written
        if error is None:
            try:
                await self._end(changes=self._changes or None, **given(write_id=self._write_id))
            except (NotOwner, BrokenContract):  # the node waits for corrected changes
                await self._lease.abandon()
                raise
        else:  # nothing says which of the block's effects have happened
            await self._lease.abandon()

    async def __aenter__(self) -> Act:
        await self.begin(asyncio.current_task())
        self._enter_block()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self._scope.close()
        try:
            await self.conclude(error)
        finally:
            await self._lease.__aexit__(kind, error, at)

    async def _end(self, **fields: Any) -> None:
        path = path_of("acts", self.key, "end")
        await self._mesh._node.call("POST", path, {"id": self.id, **fields}, safe=True)
