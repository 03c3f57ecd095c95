"""The locks, reservations, charges and votes of a fake task. No other task competes for them."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from ..limit_records import LimitReached
from ..limits import Amount
from ..named_errors import NoSuchOption
from ..records import Document
from ..steps.sections import given_name
from .fake_link import FakeLink


class FakeOwned:
    def __init__(self, limits: Mapping[str, Amount], answers: Mapping[str, Any]) -> None:
        self._limits = {name: Decimal(str(amount)) for name, amount in limits.items()}
        self._answers = answers
        self._charged: dict[str, Decimal] = {}
        self._settled: dict[str, str] = {}  # by stopped runs, by the id of the reservation

    def outcome(self, link: FakeLink, wait: Document) -> tuple[Any, Document]:
        """The value and the details of the wait's step."""
        if wait["kind"] == "lock":
            return None, {"key": wait["key"]}
        if wait["kind"] == "vote":
            return self._decide(wait["name"], wait["vote"]), {"id": wait["name"]}
        wanted = wait["reservation"]
        self._check_limit(link, wanted["limit"], Decimal(wanted["amount"]))
        return None, {**wanted, "id": wait["name"]}

    def spend(self, link: FakeLink, fields: Document) -> None:
        limit = fields["limit"]
        if "spent" in fields:
            self._settled[fields["id"]] = fields["spent"]
        elif "amount" in fields:
            self._charged[limit] = self._charged.get(limit, 0) + Decimal(fields["amount"])
        else:
            self._check_limit(link, limit, None)

    def spent(self, link: FakeLink) -> dict[str, Decimal]:
        totals = dict(self._charged)
        latest = link.delivery.choices.latest
        for name, step in link.steps.items():
            if step["kind"] == "reservation":
                held, end = step["details"], latest("released", name) or {"value": {}}
                unended = self._settled.get(held["id"], held["amount"])
                counted = Decimal(end["value"].get("spent", unended))
                totals[held["limit"]] = totals.get(held["limit"], 0) + counted
        return totals

    def _check_limit(self, link: FakeLink, limit: str, wanted: Decimal | None) -> None:
        if limit not in self._limits:
            return
        amount, spent = self._limits[limit], self.spent(link).get(limit, Decimal(0))
        free = max(amount - spent, Decimal(0))
        if not free or (wanted is not None and wanted > free):
            state: Document = {"name": limit, "unit": "", "per_ms": None, "resets_at": None}
            state |= {"amount": str(amount), "free": str(free), "spent": str(spent)}
            raise LimitReached(
                f"the limit {limit!r} is reached: {spent} of {amount} is spent"
                if wanted is None
                else f"cannot reserve {wanted} of {limit!r}: {free} of {amount} is free",
                "pass a larger amount in limits=",
                current=state | {"held": 0, "unreported": 0, "over": 0, "stale": False},
            )

    def _decide(self, name: str, vote: Document) -> Document:
        closed = {**vote, "name": name, "closed": True, "why": "no elector has voted"}
        name = name if name in self._answers else given_name(name)
        if name not in self._answers:
            default = vote.get("human", {}).get("default")
            return closed | {"decided": default, "by": "expired" if "human" in vote else None}
        if (option := self._answers[name]) not in vote["options"]:
            raise NoSuchOption(
                f"the outcome {option!r} of {name!r} is not one of its options",
                f"use one of {vote['options']}",
            )
        votes = [{"elector": each, "agent": each, "option": option} for each in vote["electors"]]
        return closed | {"decided": option, "by": "vote", "why": "majority", "votes": votes}
