"""Limits that all agents share: `async with mesh.reserve("credit/acme", 600) as held:`."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, suppress
from decimal import ROUND_CEILING, Context, Decimal, InvalidOperation
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeAlias

from .client.loop_thread import LoopThread
from .durations import Duration, in_seconds
from .errors import Error, Invalid
from .limit_records import AmountInvalid, LimitInfo, Reservation
from .named_errors import IdDiffers
from .steps import step_ids
from .steps.hold_replay import HoldReplay
from .tracing import fresh_id
from .transport.local_node import log
from .transport.session import Session
from .transport.wire import given, milliseconds, path_of

Amount: TypeAlias = Decimal | int | float | str

_AMOUNT_MAX = 10**12
_DECIMALS = 6
_cancellations: set[asyncio.Task[None]] = set()  # the loop keeps only weak references


def _cost(amount: Amount) -> Decimal:
    """Rounds up as the node does. A float keeps 15 digits, so that 0.1 + 0.2 is 0.3."""
    try:
        return _exact(amount)
    except AmountInvalid:
        with suppress(InvalidOperation):
            number = Decimal(f"{amount:.15g}" if isinstance(amount, float) else amount)
            if 0 < number <= _AMOUNT_MAX:
                return number.quantize(Decimal(f"1e-{_DECIMALS}"), ROUND_CEILING, Context(prec=28))
        raise


def _key(id: str | None) -> str:
    if id == "":
        raise Invalid("id is empty", "pass an id, or omit it")
    return id or step_ids.provisional() or fresh_id()


def _exact(amount: Amount) -> Decimal:
    """Checks an amount here too, because Hold.settle() must fail before its block ends."""
    if isinstance(amount, bool) or not isinstance(amount, Decimal | int | float | str):
        raise TypeError(f"an amount must be a Decimal, int, float or str, not {amount!r:.60}")
    try:
        number = Decimal(float.__repr__(amount) if isinstance(amount, float) else amount)
    except InvalidOperation:
        number = Decimal("NaN")
    if not number.is_finite():
        why = "it is not a number"
    elif number < 0:
        why = "it is negative"
    elif number > _AMOUNT_MAX:
        why = "it is larger than 10^12"
    else:
        _, digits, exponent = number.as_tuple()
        excess = -int(exponent) - _DECIMALS
        if excess <= 0 or not any(digits[-excess:]):
            return number
        why = "it has more than 6 decimal places"
    shown = amount if isinstance(amount, str) else str(number)
    raise AmountInvalid(
        f"invalid amount {shown!r:.60}: {why}",
        "use a number from 0 to 10^12; round a computed float, as with round(x, 6)",
        code="E454",
    )


def _settled_once(hold: object, before: Decimal | None, spent: Amount) -> Decimal:
    cost = _cost(spent)
    if before and before != cost:
        raise IdDiffers(
            f"{hold!r} has already settled {before}, not {cost}",
            "add up the costs, and settle once",
            code="E323",
        )
    return cost


class Hold:
    """A reservation for the time of a block: `async with mesh.reserve(name, 600) as held:`.

    The settlement is sent when the block ends, also if it raises. Without one, the whole amount
    counts as spent, because the work may have been done. `repeated` is true if an earlier call with
    this id made the reservation, and has not settled it. The block then runs again. If the
    settlement fails, the error's `changed` is "yes", and its `reservation` is the id to settle.
    """

    reservation: Reservation

    def __init__(
        self, mesh: Limits, limit: str, amount: Amount, id: str | None, fields: dict[str, Any]
    ) -> None:
        self.limit = limit
        self.amount = _cost(amount)
        self.id = _key(id)
        self.repeated = False
        self._mesh = mesh
        self._fields = {**fields, "amount": str(self.amount), "id": self.id, "unique": not id}
        self._spent: Decimal | None = None
        self._is_open = False
        self._was_used = False
        self._given_id = id
        self._replay: HoldReplay | None = None
        self._watching = ExitStack()

    def __repr__(self) -> str:
        return f"<hold {self.id} on {self.amount} of {self.limit}>"

    def settle(self, spent: Amount) -> None:
        """Sets what was really spent. The rest is free again when the block ends.

        Args:
            spent: 0 cancels the reservation. An amount above the hold is taken from what is free,
                and the rest is recorded as over. It is rounded up to 6 decimal places.

        Raises:
            AmountInvalid: The amount is negative, not finite or too large.
            IdDiffers: An earlier call in this block has settled another amount above 0.
            Invalid: The block has ended; use `mesh.settle`.
        """
        if not self._is_open:
            raise Invalid(f"{self!r} is not open", f"use mesh.settle({self.id!r}, amount)")
        self._spent = _settled_once(self, self._spent, spent)
        if self._replay:
            self._replay.on_settled(self._spent)

    async def begin(self) -> None:
        """Makes the reservation."""
        if self._was_used:
            raise Invalid(f"{self!r} was already used", "call mesh.reserve() for each block")
        self._was_used = True
        self._replay = HoldReplay.of(self)
        await (self._replay.begin() if self._replay else self._reserve())
        self._is_open = True

    def _watch_calls(self) -> None:
        """Runs in the context of the block, which begin() of a blocking client does not."""
        if self._replay:
            self._watching.enter_context(self._replay.watching())

    def _renew_id(self) -> None:
        self._fields["id"] = _key(None)

    async def _reserve(self) -> None:
        path = path_of("limits", self.limit, "reserve")
        if self._fields["unique"]:
            document = await self._reserve_or_cancel(path)
        else:
            # A cancelled call disconnects, which ends its wait. An earlier grant stays for a retry.
            document = await self._mesh._post(path, self._fields)
        self.reservation = Reservation.of(document)
        self.id = self.reservation.id
        is_random = self._fields["unique"] and self.id == self._fields["id"]
        self.repeated = document["repeated"] and not is_random

    async def _reserve_or_cancel(self, path: str) -> Any:
        request = asyncio.ensure_future(self._mesh._post(path, self._fields))
        try:
            return await asyncio.shield(request)
        except asyncio.CancelledError:
            cancellation = asyncio.create_task(self._cancel(request))
            _cancellations.add(cancellation)
            cancellation.add_done_callback(_cancellations.discard)
            raise

    async def _cancel(self, request: asyncio.Future[Any]) -> None:
        """Frees a grant whose block never ran."""
        with suppress(Error):
            granted = await request
            if granted["id"] == self.id or not granted["repeated"]:  # or an earlier run used it
                await self._mesh.settle(granted["id"], 0, limit=self.limit)

    async def conclude(self, error: BaseException | None) -> None:
        """Sends the settlement, or ends the hold without one."""
        self._is_open = False
        await (self._replay.conclude(error) if self._replay else self._settle(error))

    async def _settle(self, error: BaseException | None) -> None:
        if not self._given_id and self.reservation.state == "settled":
            return  # a step that repeats after a crash keeps its first settlement
        try:
            if self._spent is not None:
                self.reservation = await self._mesh.settle(self.id, self._spent, limit=self.limit)
            elif self.reservation.state == "held":
                path = path_of("reservations", self.id, "end")
                ended = await self._mesh._post(path, {"limit": self.limit})
                self.reservation = Reservation.of(ended)
        except Error as failure:
            if error is None and self._spent is not None:
                failure.message += f" (the block has run; settle {self!r} with {self._spent})"
                failure.args, failure.changed = (failure.message,), "yes"
                failure.document |= {"changed": "yes", "reservation": self.id}
                raise
            log.warning("%r counts in full: %s", self, failure.message)

    async def __aenter__(self) -> Hold:
        await self.begin()
        self._watch_calls()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self._watching.close()
        await self.conclude(error)


class SyncHold:
    """A Hold for blocking code: `with mesh.reserve("credit/acme", 600) as held:`."""

    limit: str
    id: str
    amount: Decimal
    repeated: bool
    reservation: Reservation

    def __init__(self, hold: Hold, loop: LoopThread) -> None:
        self._hold = hold
        self._loop = loop

    if not TYPE_CHECKING:  # so that type checkers report a misspelt attribute

        def __getattr__(self, name: str) -> Any:
            return getattr(self._hold, name)

    def __repr__(self) -> str:
        return repr(self._hold)

    def settle(self, spent: Amount) -> None:
        """Sets what was really spent. See Hold.settle."""
        self._hold.settle(spent)

    def __enter__(self) -> SyncHold:
        self._loop.run(self._hold.begin())
        self._hold._watch_calls()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self._hold._watching.close()
        if not self._loop.is_inherited:  # otherwise the parent settles it
            self._loop.run(self._hold.conclude(error))


class Limits(Session):
    """Budgets that hold across agents and partitions. Amounts are exact to 6 decimal places."""

    async def _post(self, path: str, fields: dict[str, Any]) -> Any:
        return await self._node.call("POST", path, fields, safe=True)

    def _quorum_wait(self) -> dict[str, int]:
        """The node gives up before this client does, so that the error names the cause."""
        return {"timeout_ms": milliseconds("timeout", min(0.8 * self._node.timeout, 60))}

    def reserve(
        self,
        limit: str,
        amount: Amount,
        *,
        id: str | None = None,
        term: Duration = 600.0,
        unit: str | None = None,
    ) -> Hold:
        """Reserves an amount for a block: `async with mesh.reserve("credit/acme", 600) as held:`.

        Call `held.settle(spent)` in the block. Otherwise the whole amount counts as spent.
        In the handler of a task, prefer Task.reserve.

        Args:
            limit: The name of the limit.
            amount: The most that the block may spend. It is rounded up to 6 decimal places.
            id: An idempotency key. A repeated call, at any node, gets the same reservation.
            term: After this many seconds the hold is listed as unsettled. It still counts.
            unit: Refuse the reservation unless the limit has this unit.

        Returns:
            A context manager, which raises the errors below.

        Raises:
            LimitReached: Too little is free; see `.free`, `.holders` and `.resets`.
            ShareUsed: This node has used its share and cannot reach the others.
            LimitMissing: There is no such limit.
            IdDiffers: The id has reserved another amount, or its reservation was cancelled.
            ReservationSettled: The reservation with this id is already settled.
            AmountInvalid: The amount is 0, negative, not finite or too large.
        """
        term = in_seconds(term)
        fields = {"agent": self.agent, "term_ms": milliseconds("term", term), **given(unit=unit)}
        return Hold(self, limit, amount, id, fields | self._quorum_wait())

    async def settle(self, id: str, spent: Amount, *, limit: str | None = None) -> Reservation:
        """Records what a reservation really cost, also after its hold has ended. It is idempotent.

        Args:
            id: The id of the reservation, which any node may have granted.
            spent: What was spent, rounded up to 6 decimal places; 0 cancels the reservation.
            limit: The limit, if several have a reservation with this id.

        Raises:
            ReservationMissing: No node has the reservation.
            ReservationUnreachable: The node that may have it does not respond.
            IdDiffers: It was settled with another amount above 0.
        """
        fields = given(amount=str(_cost(spent)), limit=limit)
        return Reservation.of(await self._post(path_of("reservations", id, "settle"), fields))

    async def return_amount(
        self, reservation: str, amount: Amount, *, id: str | None = None, limit: str | None = None
    ) -> Reservation:
        """Frees a part of what a reservation counts, as for a refund.

        Args:
            reservation: The id of the reservation.
            amount: What to give back.
            id: An idempotency key for this return.
            limit: The limit, if several have a reservation with this id.

        Raises:
            AmountInvalid: The amount is more than the reservation counts.
            ReservationMissing: No node has the reservation.
        """
        fields = given(amount=str(_exact(amount)), id=_key(id), limit=limit)
        path = path_of("reservations", reservation, "return")
        return Reservation.of(await self._post(path, fields))

    async def set_limit(
        self, name: str, amount: Amount, *, unit: str | None = None, per: Duration | None = None
    ) -> LimitInfo:
        """Creates a limit, or raises or lowers it. What was spent still counts.

        Args:
            name: Such as "credit/acme".
            amount: The most that all agents together may spend.
            unit: A label such as "EUR".
            per: The length of a period in seconds; 86400 begins at midnight UTC.

        Raises:
            LimitDiffers: The limit exists with another unit or period.
            NoQuorum: A quorum of voters is not reachable.
        """
        per_ms = None if per is None else milliseconds("per", per)
        fields = given(amount=str(_exact(amount)), unit=unit, per_ms=per_ms) | self._quorum_wait()
        return LimitInfo.of(await self._post(path_of("limits", name), fields))

    async def limit(self, name: str) -> LimitInfo:
        """Returns a limit with what is free, its shares and its holders.

        Args:
            name: The name of the limit.

        Raises:
            LimitMissing: There is no such limit.
        """
        return LimitInfo.of(await self._node.call("GET", path_of("limits", name)))

    async def limits(self, prefix: str = "") -> list[LimitInfo]:
        """Returns the limits with their totals.

        Args:
            prefix: Only limits whose names start with this.
        """
        limits: list[LimitInfo] = []
        async for page in self._pages("/v1/limits", prefix=prefix):
            limits += map(LimitInfo.of, page["items"])
        return limits

    async def remove_limit(self, name: str) -> None:
        """Removes a limit with its reservations.

        Args:
            name: The name of the limit.

        Raises:
            LimitMissing: There is no such limit.
        """
        await self._node.call("DELETE", path_of("limits", name), self._quorum_wait())

    async def reconcile_limit(
        self, name: str, node: str, spent: Amount, *, stopped: bool = False
    ) -> LimitInfo:
        """Replaces the share of a node that is gone with what it really spent.

        Args:
            name: The name of the limit.
            node: The node's name or id.
            spent: The total that was spent from its share in this period.
            stopped: You guarantee that the node does not run, although it has not left the mesh.

        Raises:
            ShareInUse: The node may still grant from its share.
            ShareMissing: The node has no share of this limit.
        """
        fields = {"node": node, "spent": str(_exact(spent)), "stopped": stopped}
        path = path_of("limits", name, "reconcile")
        return LimitInfo.of(await self._node.call("POST", path, fields, waits=self._node.timeout))
