"""Acts: an agent does something about a strict key, and nobody else does meanwhile.

async with ──waits for its turn──> begun ──block──> written, and over
              └── a rule refuses: Deferred            └── raised, or Conflict: nothing is written
"""

from __future__ import annotations

import asyncio
import copy
from contextlib import suppress
from types import TracebackType
from typing import TYPE_CHECKING, Any

from .errors import Error
from .leases import Lease
from .named_errors import ActOver, NotOwner, TypeMismatch
from .stored import as_stored, check_limits, is_identical
from .tracing import fresh_id

if TYPE_CHECKING:
    from .mesh import Mesh

TERM = 6.0  # seconds that an agent may be cut off before others take it for dead


def _owners_of(key: str, policy: Any) -> dict[str, str]:
    """The owner of each field under the longest matching prefix; "" is the whole record."""
    records = (policy or {}).get("records") or {}
    prefix = max((each for each in records if key.startswith(each)), key=len, default=None)
    owners = records.get(prefix, {}).get("owners") or {}
    return {"": owners} if isinstance(owners, str) else dict(owners)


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

    `record` is the value at the start of the act. `unfinished` lists earlier acts whose agents
    failed before ending them; their external side effects may have happened. Fields passed to
    `set(field=value)` are written when the block exits, unless it raises. `fence` is a fencing
    token that increases with each act on the key; pass it to systems that can check it.

    An act does not block ordinary writes. If another agent changed a field passed to `set`, or
    deleted the record, the block raises Conflict: nothing is written, and the next act finds this
    one in `unfinished`.
    """

    def __init__(self, mesh: Mesh, key: str, what: str, within: float) -> None:
        self.key = key
        self.what = what
        self.id = fresh_id()
        self.record: Any = None
        self.unfinished: list[dict[str, Any]] = []
        self._changes: dict[str, Any] = {}
        self._before: Any = None  # `record`, which the caller may modify
        self._owners: dict[str, str] = {}
        self._is_over = False
        self._mesh = mesh
        self._lease = Lease(mesh, f"act/{key}", TERM, within, {})

    def __repr__(self) -> str:
        return f"<act {self.what} on {self.key}: {'runs' if self._lease.is_held else 'over'}>"

    @property
    def fence(self) -> int:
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
        """Waits for its turn and asks the rules; `block` is cancelled when the turn is lost."""
        if self._is_over:  # under the old id the node would take this act for a repetition
            self.id, self._changes, self._is_over = fresh_id(), {}, False
        await self._lease.begin(block)
        try:
            await self._tell("begin")
            await self._read()
        except BaseException:
            await self._lease.end()
            raise

    async def _read(self) -> None:
        try:
            policy = await self._mesh.get("starling/policy")
            record = await self._mesh.get(self.key)
        except Error as error:
            error.changed = "yes"  # the record shows that the act began
            self._is_over = True
            raise
        self.record, self._before = record.value, copy.deepcopy(record.value)
        self._owners = _owners_of(self.key, policy.value)
        self.unfinished = [act for act in record.document.get("acts", []) if not act["runs"]]

    async def conclude(self, error: BaseException | None) -> None:
        """Tells the end; others have their turn once the lease ends."""
        self._is_over = True
        if self._lease.why is not None:
            return  # the block ends with LeaseLost, which says that nothing was written
        if error is None:
            self._lease.ignore_loss()  # only the node's response says whether the end was written
            await self._tell("end", value=self._changes or None, replace=True)
        else:
            with suppress(Error):  # then the next one is told of it
                await self._tell("fail")

    async def __aenter__(self) -> Act:
        await self.begin(asyncio.current_task())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        try:
            await self.conclude(error)
        finally:
            await self._lease.__aexit__(kind, error, at)

    async def _tell(self, action: str, **more: Any) -> None:
        step = {"action": action, "key": self.key, "act": self.id, **more}
        fields = self._mesh._signed(self.what, {"steps": [step], "id": f"{self.id}/{action}"})
        await self._mesh._write("POST", "/v1/state", fields)
