"""The choices of a task: what its handler did with each call (docs/internals/design/choices.md).

A run replays the choices of earlier runs, and sends its own with its next request.

Invariants:
  I1  A request carries the oldest choices that no response has acknowledged, in their order.
  I2  A replayed choice is not sent again.
  I3  A task without a key has no choices.
  I4  Requests repeat the failure of a step until /begin has said which nested calls it has struck.
"""

from __future__ import annotations

from collections.abc import Iterable, Set
from typing import Any

from ..codec.values import PlainList, to_json
from ..records import Document

BATCH_MAX = 1000  # choices in one request
BATCH_BYTES = 256 * 1024
REPEATED_MAX = 32  # failures that a request repeats
FEW = 8  # so many choices fit into a request, whatever their values

_NO_NAMES = frozenset[str]()
_IN_SEQUENCE = ("began", "got")
_ENDS = ("got", "failed", "gave_up")
_OF_CALLS = ("began", "got", "failed", "struck", "rejected")  # a failing run still sends these


class Choices:
    """It starts from the task's assignment."""

    def __init__(self, assignment: Document) -> None:
        replay = assignment.get("replay")
        self.are_stored = replay is not None  # the task has a key
        said = (replay or {}).get
        unfit = said("unfit")  # waits whose values have ended an earlier life
        self.unfit: Set[str] = set(unfit) if unfit else _NO_NAMES
        self.spares_fallbacks: bool = said("rules", 1) >= 2  # the task began at level 15
        self.has_replayed = False
        self.has_read_saved = False
        self.all: list[Document] = []  # of all runs, oldest first
        self.defaults: dict[str, list[Document]] = {}  # their parts, by call (stable_values.py)
        self._task: str = assignment.get("id", "")
        self._suffix: str = said("key_suffix", "")
        self._keys: dict[str, str] = {}
        self._failures: dict[str, int] = {}
        self._tries: dict[str, list[int]] = {}  # how each try of a name ended, as indexes of `all`
        self._passed: dict[str, int] = {}  # the number of those that this run has gone past
        self._latest: dict[tuple[str, str], Document] = {}
        self._nested: dict[str, set[str]] = {}
        self._path: list[Document] = said("path", [])
        self._called: set[str] = set()  # the earlier calls that this run has made too
        self._doubtful: dict[str, set[str]] = {}  # nested calls that may be struck, by failed step
        self._unanswered: dict[int, tuple[Document, int]] = {}  # I4: with their indexes in `all`
        self._first = self._next = said("next_choice", 0)
        self._own: list[Document] = []
        self._droppable: set[int] = set()  # by number
        self._sent = self._acknowledged = self._urgent = 0  # lengths of prefixes of `_own`
        self._is_plain = True  # no own choice has a value of the application
        for each in said("keys", ()):
            self._keys[each["name"]] = each["key"]
            self._failures[each["name"]] = each.get("failures", 0)
        for choice in said("choices", ()):
            self._add(choice)
        self._first_own = len(self.all)
        calls = (*self.all, *assignment.get("steps", ()))
        self.earlier: Set[str] = {each["name"] for each in calls} if calls else _NO_NAMES
        self._listed = {each["name"] for each in self._path}

    def knows(self, name: str) -> bool:
        """Whether an earlier try has begun the call. It may have left only receipts or a key."""
        is_listed = name in self._listed or name in self._keys
        return is_listed or name in self.earlier or self.failures_of(name) > 0

    def key_of(self, name: str) -> str:
        return self._keys.get(name) or f"{self._task}/{name}{self._suffix}"

    def failures_of(self, name: str) -> int:
        """The failed and cancelled tries of a step in all runs, including struck ones."""
        return self._failures.get(name, 0)

    def latest(self, how: str, name: str) -> Document | None:
        """`how` is any kind but "got"."""
        return self._latest.get((how, name))

    # ---- replaying

    def next_try(self, name: str) -> int | None:
        """The index of the choice that the next call of this name replays."""
        if name in self.earlier:
            self._called.add(name)
        tries = self._tries.get(name)
        while tries and (passed := self._passed.get(name, 0)) < len(tries):
            choice = self.all[tries[passed]]
            # A loop that resumes from the saved value has already gone past that failure.
            if not (self.has_read_saved and choice.get("before_save")):
                return tries[passed]
            self.pass_try(name)
        return None

    def index_of_outcome(self, name: str) -> int:
        """The place in `all` of the first outcome that the run has not replayed, or the end."""
        left = self._tries.get(name, [])[self._passed.get(name, 0) :]
        return left[0] if left else len(self.all)

    def will_fail(self, name: str) -> bool:
        index = self.next_try(name)
        return index is not None and self.all[index]["how"] != "got"

    def was_tried(self, name: str) -> bool:
        return name in self._passed

    def pass_try(self, name: str) -> None:
        self._passed[name] = self._passed.get(name, 0) + 1

    def pass_first_got(self, name: str) -> bool:
        """Goes past the call if it is outside steps, and its only try gave the handler a result."""
        tries = self._tries.get(name)
        if not tries or len(tries) > 1 or name in self._passed or name not in self.earlier:
            return False
        if self.has_setback(name):
            return False
        choice, began = self.all[tries[0]], self._latest.get(("began", name))
        if choice["how"] != "got" or choice.get("before_save") or (began and began.get("inside")):
            return False
        self._called.add(name)
        self._passed[name], self.has_replayed = 1, True
        return True

    def strike_try(self, name: str) -> None:
        """Strikes the `gave_up` that the handler has not repeated, and later ones of that name."""
        tries, passed = self._tries[name], self._passed.get(name, 0)
        for index in tries[passed:]:
            if self.all[index]["how"] == "gave_up":
                tries.remove(index)
                self.note("struck", name)

    def nest(self, name: str, step: str) -> None:
        self._nested.setdefault(step, set()).add(name)

    def missed_fallback(self, name: str) -> str | None:
        """The call that an earlier run made after this replayed failure, and this run has not."""
        tries = self._tries.get(name, ())
        if not tries or self._passed.get(name, 0) < len(tries) or tries[-1] >= self._first_own:
            return None
        failure = self.all[tries[-1]]
        if not is_failure(failure) or (self.has_read_saved and failure.get("before_save")):
            return None
        inside = self._latest.get(("began", name), {}).get("inside") or ""
        later = self.all[tries[-1] + 1 : self._first_own]
        exempt = {each["name"] for each in later if is_failure(each)} | self._called
        exempt |= {each["name"] for each in self._path if not each.get("left", True)}
        began = (x for x in later if x["how"] == "began" and (x.get("inside") or "") == inside)
        names = [each["name"] for each in began if each.get("kind") != "sleep"]
        missed = (x for x in names if x not in exempt and not x.startswith("starling/"))
        return next(missed, None) or self._missed_writer(name, inside)

    def _missed_writer(self, name: str, inside: str) -> str | None:
        """A fallback that has written and then failed may have no choices left."""
        is_later = False
        for each in self._path:
            is_missed = each["name"] not in self._called and (each.get("inside") or "") == inside
            mark = each.get("mark")
            has_written = each.get("owed") and isinstance(mark, dict) and "receipts" in mark
            if is_later and is_missed and has_written:
                return str(each["name"])
            is_later = is_later or (each["name"] == name and bool(each.get("built_on")))
        return None

    # ---- strikes

    def rewind(self, step: str) -> set[str]:
        """Returns the calls inside a step that has failed, which its next try makes again."""
        names, left = set(), [step]
        while left:
            nested = self._nested.pop(left.pop(), set())
            names |= nested
            left += nested
        for name in names:
            self._passed.pop(name, None)
        ends = ((name, self.all[n]) for name in names for n in self._tries.get(name, ()))
        doubtful = {name for name, choice in ends if choice["how"] != "got"}
        if doubtful:
            self._doubtful[step] = doubtful
        return names

    def has_setback(self, name: str) -> bool:
        return name in self._failures or (bool(self._doubtful) and self.awaits_strikes(name))

    def awaits_strikes(self, name: str) -> bool:
        return any(name in names for names in self._doubtful.values())

    def take_strikes(self, sent: Document, report: Document) -> None:
        """`report` is the response of /begin to the request `sent`."""
        for choice in sent.get("choices", ()) if self._unanswered else ():
            if choice["number"] in self._unanswered:
                _, index = self._unanswered.pop(choice["number"])
                self._doubtful.pop(choice["name"], None)
                for each in report.get("struck") or ():
                    if each["number"] == choice["number"]:
                        self._strike(each["how"], each["name"], index)

    def _strike(self, how: str, name: str, before: int) -> None:
        tries = self._tries.get(name, [])
        struck = [n for n in tries if n < before and how in ("failed", self.all[n]["how"])]
        for index in struck if how == "failed" else struck[-1:]:
            tries.remove(index)

    # ---- recording

    def note(self, how: str, name: str, *, keep: bool = False, **fields: Any) -> None:
        """With `keep`, the choice is also sent if the run fails."""
        choice = {"number": self._next, "how": how, "name": name, **fields}
        has_failed = how not in _IN_SEQUENCE and is_failure(choice)
        if has_failed:
            self._failures[name] = self.failures_of(name) + 1
        if not self.are_stored:
            return
        self._own.append(choice)
        if how not in _IN_SEQUENCE or "concurrent" in fields:
            self._urgent = len(self._own)
            if not keep and how not in _OF_CALLS:
                self._droppable.add(self._next)
            if has_failed and name in self._doubtful:
                self._unanswered[self._next] = choice, len(self.all)
        if "value" in fields and (how != "began" or "asked" in fields["value"]):
            self._is_plain = False
        self._next += 1
        self._add({**choice, "failures": self._failures[name]} if how == "failed" else choice)
        if how in _ENDS:
            self._passed[name] = len(self._tries[name])

    def _add(self, choice: Document) -> None:
        how, name = choice["how"], choice["name"]
        if how != "got":
            self._latest[how, name] = choice
        if how == "got" and "value" in choice and _has_defaults(part := choice["value"]):
            self.defaults.setdefault(name, []).append(part)  # it follows the call's own `got`
        elif how in _ENDS:
            self._tries.setdefault(name, []).append(len(self.all))
        elif how == "began" and choice.get("inside"):
            self.nest(name, choice["inside"])
        self.all.append(choice)

    # ---- sending

    @property
    def are_urgent(self) -> bool:
        """Whether a quorum must store a choice before another step may begin."""
        return self._urgent > self._acknowledged

    def unsent(self) -> set[str]:
        """The kinds of the choices that no request has carried, up to the last urgent one."""
        return {choice["how"] for choice in self._own[self._sent : self._urgent]}

    def drop_unsent(self) -> None:
        """A failing handler cancels its calls as it unwinds, but it does not go past them."""
        tail = self._own[self._sent :]
        self._own[self._sent :] = [each for each in tail if each["number"] not in self._droppable]
        self._urgent = min(self._urgent, len(self._own))

    def batch(self) -> tuple[Document, int, bool]:
        """The fields for a request, the mark for acknowledge(), and whether choices are left."""
        if not self.are_stored:
            return {}, 0, False
        repeated = self._repeated() if self._unanswered else []
        end = self._acknowledged + BATCH_MAX - len(repeated)
        choices, size = self._own[self._acknowledged : end], 0
        for count, choice in enumerate(choices) if len(choices) > FEW else ():
            size += len(to_json(choice)) if "value" in choice else len(choice["name"])
            if size > BATCH_BYTES:
                del choices[count + 1 :]
                break
        mark = self._acknowledged + len(choices)
        if mark > self._sent:
            self._sent = mark
        choices = repeated + choices if repeated else choices
        fields: Document = {"choices": PlainList(choices) if self._is_plain else choices}
        if self.has_replayed or self.has_read_saved:
            fields["replayed"] = True
        return fields, mark, mark < len(self._own)

    def _repeated(self) -> list[Document]:
        """I4"""
        last = self._own[self._acknowledged - 1]["number"] if self._acknowledged else -1
        return [choice for n, (choice, _) in self._unanswered.items() if n <= last][:REPEATED_MAX]

    def acknowledge(self, mark: int) -> None:
        if mark > self._acknowledged:
            self._acknowledged = mark

    def continue_as(self, assignment: Document) -> bool:
        """Whether another award has only this run's new choices. If so, the rest are sent again."""
        if not self.are_stored:
            return True
        replay = assignment["replay"]
        if self._unanswered:  # the node knows their strikes only under the earlier award
            return False
        if not self._first <= replay.get("next_choice", 0) <= self._next:
            return False
        own = {each["number"]: (each["how"], each["name"]) for each in self._own}
        for each in replay.get("choices", ()):
            number = each.get("number", 0)
            if number >= self._first and own.get(number) != (each["how"], each["name"]):
                return False
        self._sent = self._acknowledged = sum(n < replay.get("next_choice", 0) for n in own)
        return True


def _has_defaults(value: object) -> bool:
    return isinstance(value, dict) and "defaults" in value


def is_failure(choice: Document) -> bool:
    """A cancelled step counts as failed."""
    how: str = choice["how"]
    return how == "failed" or (how == "gave_up" and choice.get("kind", "step") == "step")


def failed_steps(choices: Iterable[Document]) -> dict[str, bool]:
    """The steps without `attempts=` whose last try failed, and whether each was built on."""
    began: dict[str, tuple[int, str]] = {}
    ends: dict[str, tuple[int, Document]] = {}
    for index, choice in enumerate(choices):
        if choice["how"] == "began":
            began.setdefault(choice["name"], (index, choice.get("kind", "step")))
        elif choice["how"] in _ENDS:
            ends[choice["name"]] = index, choice
    steps = {name for name, (_, kind) in began.items() if kind == "step"}
    failed = {name: index for name, (index, choice) in ends.items() if is_failure(choice)}
    built = (n for name, (n, kind) in began.items() if kind != "sleep" and name not in failed)
    last = max(built, default=-1)
    return {
        name: index < last
        for name, index in failed.items()
        if name in steps and not ends[name][1].get("retries")
    }
