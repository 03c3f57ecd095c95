"""The recorded calls that a run has yet to reach (docs/internals/design/deploys.md).

The node says which of them the run owes, and under which names. Nothing here waits, and nothing
compares code: holding.py asks the node about a call that does not follow the record.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from ..codec.values import to_json
from ..records import Document
from ..steps.call_names import is_internal, position
from ..steps.choices import Choices
from .work_digests import digest_of_data

ASKED_BYTES = 15 * 1024  # the value of a choice has at most 16 KiB
NOUNS = {"human": "question", "vote": "vote", "reservation": "reservation", "lock": "lock"}


@dataclass(slots=True, eq=False)
class Wanted:
    """A call that the handler is making."""

    given: str  # the handler's name for it
    name: str  # under which it is recorded
    kind: str
    mark: Document  # the value of its `began` choice
    differs: str = ""  # from its record


class Path:
    """It starts from the task's assignment."""

    def __init__(self, assignment: Document, steps: dict[str, Document], choices: Choices) -> None:
        listed = (assignment.get("replay") or {}).get("path", ())
        self.records: dict[str, Document] = {each["name"]: each for each in listed}
        self.aliases = aliases_in(assignment)
        self.stop: Document | None = None  # with its `reason`, and the rest of /decline's fields
        self.keys_read: set[str] = set()  # the names that the handler has passed to step_key
        self.reached = 0  # a count of the calls that have had a record
        self.left: dict[str, None] = {}  # owed and unreached, oldest first
        # A graph resumes from its checkpoint, so it owes only the calls of the nodes that run.
        self._elsewhere: dict[str, dict[str, None]] = {"": self.left}
        self._steps, self._choices = steps, choices
        for each in (x for x in listed if x.get("owed")):
            self._elsewhere.setdefault(mark_in(each).get("position", ""), {})[each["name"]] = None

    def name_of(self, name: str) -> str:
        """The name under which a call is recorded, which an acceptance can make another one."""
        return self.aliases.get(name, name)

    def wanted(self, name: str, kind: str, work: str, asked: Document | None) -> Wanted:
        mark: Document = {}
        if work:
            mark["work"], _, uses = work.partition("+")
            if uses:
                mark["uses"] = uses
        can_ask = work or kind == "sleep"  # otherwise it may not be JSON
        if asked and can_ask and len(to_json(asked)) <= ASKED_BYTES:
            mark["asked"] = asked
        if place := position.get()():
            mark["position"] = digest_of_data(*place)[:8]
            self.left.update(self._elsewhere.pop(mark["position"], {}))
        return Wanted(name, self.name_of(name), kind, mark)

    def is_new(self, name: str, kind: str) -> bool:
        return not (self._choices.knows(name) or is_internal(name, kind))

    def reach(self, call: Wanted) -> str:
        """The run makes a call that is not new. Returns how it differs from its record."""
        name, choices = call.name, self._choices
        self.count_reached(name)
        if (record := self.records.get(name)) is None or choices.will_fail(name):
            return ""
        has_ended = name in self._steps and not choices.was_tried(name)
        if not (has_ended or "receipts" in mark_in(record) or self.is_open_wait(name)):
            del self.records[name]  # this is another try, which has a mark of its own
            return ""
        if record["kind"] != call.kind:
            return f"{name!r:.60} is now a {call.kind}, but it was recorded as a {record['kind']}"
        old, new = mark_in(record), call.mark
        member = "work" if "work" in old and "work" in new else "asked"
        if call.kind not in NOUNS or member not in old or old[member] == new.get(member):
            return ""
        return mismatch_of(name, call.kind, new.get("asked"), old.get("asked"))

    def count_reached(self, name: str) -> None:
        self.reached += 1
        self._pass(name)

    def is_open_wait(self, name: str) -> bool:
        """Whether the newest try of a wait has begun, and has neither failed nor been given up."""
        began = self._choices.latest("began", name)
        if began is None or began.get("kind", "step") == "step":
            return False
        ends = (self._choices.latest(how, name) for how in ("failed", "gave_up"))
        return all(not each or each["number"] < began["number"] for each in ends)

    def asked(self, name: str, now: Document) -> Document | None:
        """The question that was asked, or None if only the mesh knows it."""
        record = self.records.get(name := self.name_of(name))
        is_asked_now = record is None or name in self._choices.unfit
        return now if is_asked_now else mark_in(self.records[name]).get("asked")

    def pass_over(self, names: Iterable[str]) -> None:
        """The run no longer owes these calls, as when it knows them from a checkpoint."""
        for name in list(names):
            self._pass(name)

    def _pass(self, name: str) -> None:
        self.left.pop(name, None)
        if len(self._elsewhere) == 1:
            return
        if place := mark_in(self.records.get(name, {})).get("position"):
            self._elsewhere.get(place, {}).pop(name, None)

    def note_saved_read(self) -> None:
        if not self._choices.has_read_saved:
            self._choices.has_read_saved = True
            self.pass_over(x for x, record in self.records.items() if record.get("unless_saved"))


def aliases_in(assignment: Document) -> dict[str, str]:
    listed = (assignment.get("replay") or {}).get("aliases") or ()
    return {each["name"]: each["recorded"] for each in listed}


def mark_in(record: Document) -> Document:
    mark = record.get("mark")
    return mark if isinstance(mark, dict) else {}


def mismatch_of(name: str, kind: str, now: Document | None, asked: Document | None) -> str:
    """Says how a question, vote, reservation or lock differs from its record."""
    start = f"the {NOUNS[kind]} {name!r:.60}"
    for member in {**asked, **now} if asked and now else ():
        if asked and now and (new := now.get(member)) != (old := asked.get(member)):
            what = {"question": "text", "to": "addressee"}.get(member, member)
            return f"{start} now has the {what} {new!r:.70}, but it was recorded with {old!r:.70}"
    return f"{start} differs from the recorded one"
