"""How the calls of one pass over a handler differ from a task's record.

This stands in for the node, which would hold a call that `changed=` does not declare. Here such a
call goes ahead, so that one pass finds all differences.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator

from ..deploys.builds import Build
from ..deploys.holding import QUIET, Holding
from ..deploys.path import NOUNS, Path, Wanted, mark_in
from ..records import Document
from ..steps.call_names import SKILL_IN_NAME, label_of
from ..steps.delivery import Call, Link


@functools.lru_cache(maxsize=256)
def _pattern(key: str) -> re.Pattern[str]:
    parts = re.findall(r"\\.|.", key, re.DOTALL)
    return re.compile("".join(".*" if x == "*" else re.escape(x[-1]) for x in parts), re.DOTALL)


def pattern_for(name: str, kind: str) -> str:
    """It matches the call in all tasks. The operations of an agent share one."""
    label = label_of(name)
    is_of_agent = kind != "subtask" and "." in label
    text = re.sub(r"[\\*]", r"\\\g<0>", label.partition(".")[0] if is_of_agent else label or name)
    return f"{text}.*" if is_of_agent else re.sub(r"[0-9a-f]{16,}(-\d+)?", "*", text)


def lost_fields(stored: object, kept: object, depth: int = 16) -> Iterator[str]:
    """The paths of the fields that have a value in `stored`, and that `kept` lacks."""
    if depth and isinstance(stored, dict) and isinstance(kept, dict):
        for name, value in stored.items():
            if name in kept:
                yield from (f"{name}.{x}" for x in lost_fields(value, kept[name], depth - 1))
            elif value is not None:
                yield name
    elif depth and isinstance(stored, list) and isinstance(kept, list):
        for old, new in zip(stored, kept, strict=False):
            yield from lost_fields(old, new, depth - 1)


class Changes(Holding):
    """`is_deploy` says that another build has made the record, so code is compared.

    `may_guess` lets a marked record go to a call that is not marked, as in a worker.
    """

    unseen = QUIET

    def __init__(
        self, path: Path, link: Link, build: Build, *, is_deploy: bool, may_guess: bool
    ) -> None:
        super().__init__(path, link)
        self.edited: list[str] = []  # whatever keeps its recorded value under other code
        self.new: dict[str, Wanted] = {}
        self.made: set[str] = set()
        self.in_ended_lock = ""  # the first call that is added to the block of a released lock
        self.is_deploy = is_deploy
        self.guessed: dict[str, str] = {}  # the records that unmarked calls have got
        self._changed, self._build, self._may_guess = build.changed, build.digest, may_guess
        self._replacing: set[str] = set()  # the new names of dropped calls that do not fit
        self._applied: set[str] = set()
        self._invented: list[str] = []  # the new calls that the handler has had to wait for
        self._needed = 0  # so many of them came before a record
        self._owed = [name for name, record in path.records.items() if record.get("owed")]
        accepted = {x for x in path.records if self._is_accepted(x, "dropped_for")}
        self._repeated = [x for x in self._owed if self._keys(x, "repeat") and x not in accepted]
        path.pass_over([*accepted, *self._repeated])
        # A person has dropped these for another build, and has not seen the new calls of this one.
        self.inherited: set[str] = set()
        for name, record in path.records.items():
            mark = mark_in(record)
            if not mark.get("excused") or name in accepted or not is_deploy:
                continue
            if self._applies(name, "repeat"):
                self._repeated.append(name)
            elif not mark.get("position"):
                self.inherited.add(name)
        path.left.update(dict.fromkeys(x for x in path.records if x in self.inherited))

    @property
    def is_holding(self) -> bool:
        return bool(self._held) or self._path.stop is not None

    def added(self, *, is_cut_short: bool = False) -> list[str]:
        """The undeclared calls that must end before the run can reach some record."""
        names = list(self.new) if is_cut_short else self._invented[: self._needed]
        return [x for x in names if not (self._keys(x, "add") or x in self._replacing)]

    def missing(self, *, is_cut_short: bool) -> list[str]:
        """The unreached records that need a person, because a new call may repeat them.

        An entry of `changed=` may be older than the code, so it excuses none before an undeclared
        addition.
        """
        has_new = is_cut_short or bool(self.new.keys() - self._replacing)
        left = [x for x in self._path.left if has_new or x not in self.inherited]
        return left + [x for x in self._repeated if x not in self.made and self.added()]

    def applied(self) -> list[str]:
        """The entries of `changed=` that this pass has needed."""
        added = (key for x in self._invented[: self._needed] for key in self._keys(x, "add"))
        dropped = (key for x in self._owed if x not in self.made for key in self._keys(x, "repeat"))
        return sorted({*self._applied, *added, *dropped})

    def note_invented(self, name: str) -> None:
        if name in self.new:
            self._invented.append(name)

    def note_reopening(self, lock: str, call: str) -> None:
        """Another task may hold the lock before this one goes on, which no record can tell."""
        block = lock.partition("/again-")[0]
        if self.is_deploy and call in self.new and block in self._owed and not self.in_ended_lock:
            added, left = (repr(label_of(each) or each) for each in (call, block))
            self.in_ended_lock = f"adds {added} inside the lock {left}, whose block has ended"

    async def follow(self, call: Wanted, step: Call | None) -> None:
        path = self._path
        is_owed = call.name in path.left
        record = path.records.get(call.name)
        name = call.name
        await super().follow(call, step)
        if call.name in self._replacing:
            self.made.add(name)
        if path.is_new(call.name, call.kind):
            self.new[call.name] = call
            return
        self.made.add(call.name)
        if is_owed or call.name != call.given:
            self._needed = len(self._invented)
        is_compared = record is not None and self.is_deploy and call.name == call.given
        is_edited = record and is_compared and self._is_edited(call, record)
        is_declared = is_edited and self._applies(call.name, "reuse")
        if is_edited and not (is_declared or self._is_accepted(call.name, "reused_for")):
            self.edited.append(repr(label_of(call.name) or call.name))

    def _is_edited(self, call: Wanted, record: Document) -> bool:
        """A finished step without a digest may be edited too."""
        old, new = mark_in(record), call.mark
        if call.kind in NOUNS or label_of(call.name):
            return False
        if call.kind == "step":
            is_kept = record.get("has_result") or self._delivery.choices.will_fail(call.name)
            is_half_done = "receipts" in old and "work" in old
            is_other = any(old.get(each) != new.get(each) for each in ("work", "uses"))
            return bool(is_other and (is_kept or is_half_done))
        durations = {each["asked"].get("ms") for each in (old, new) if "asked" in each}
        is_retimed = len(durations) > 1 and not record.get("has_result")
        return is_retimed or old.get("work", new.get("work")) != new.get("work")

    def admit(self, fields: Document) -> Document:
        """The response to /admit. New calls wait only if "reuse" may give them a record."""
        calls = fields["calls"]
        for call in (each for each in calls if "differs" in each):
            return self._on_difference(call)
        marked = [x for x in fields["unreached"] if self._is_reused(x)]
        if marked and not fields["settled"]:
            return {}
        for call in calls:
            if record := self._record_for(call, marked):
                if call.get("key_read"):
                    return _stop(call, f"the step_key of {call['name']!r} is read too early", [])
                self._applies(record, "reuse")
                self._applies(call["name"], "reuse")
                return {"admitted": [{"name": call["name"], "recorded": record}]}
        return {"admitted": [{"name": x["name"], "recorded": x["name"]} for x in calls]}

    def _on_difference(self, call: Document) -> Document:
        name, record = call["name"], self._path.records[call["name"]]
        may_reuse = record["kind"] == call["kind"] and not call["differs"].startswith("type: ")
        if call["differs"].startswith("shared: "):
            return self._on_shared(name, call["differs"].removeprefix("shared: "))
        if self._applies(name, "repeat") or self._is_accepted(name, "dropped_for"):
            self._replacing.add(f"{name}/changed")
            return {"admitted": [{"name": name, "recorded": f"{name}/changed"}]}
        if may_reuse and (self._applies(name, "reuse") or self._is_accepted(name, "reused_for")):
            return {"admitted": [{"name": name, "recorded": name}]}
        options = ["--drop", "--reuse"] if may_reuse else ["--drop"]
        return _stop(call, call["differs"].removeprefix("type: "), options)

    def _on_shared(self, record: str, reason: str) -> Document:
        names = [record, *(x for x, each in self._path.aliases.items() if each == record != x)]
        old, *_ = patterns = [pattern_for(x, self._path.records[record]["kind"]) for x in names]
        choices = [
            [["--rename", f"{old}={each}"], *(["--add", x] for x in patterns if x != each)]
            for each in patterns
        ]
        return {"stop": {"reason": reason, "choices": choices}}

    def _record_for(self, call: Document, marked: list[str]) -> str:
        records, name = self._path.records, call["name"]
        alike = [each for each in marked if records[each]["kind"] == call["kind"]]
        if not alike or self._keys(name, "add"):
            return ""
        if self._keys(name, "reuse"):
            return alike[0]
        record = next((each for each in alike if label_of(each) == label_of(name)), alike[0])
        if not (label_of(name) and label_of(record)):
            return ""
        if label_of(record) == label_of(name) or self._is_accepted(record, "reused_for"):
            return record
        if not self._may_guess:
            return ""
        self.guessed[name] = alike[0]
        return alike[0]

    def _is_accepted(self, name: str, member: str) -> bool:
        """Whether an acceptance has dropped or reused the record for this build."""
        builds = mark_in(self._path.records.get(name, {})).get(member, ())
        return self._build in builds or (bool(builds) and not self.is_deploy)

    def _is_reused(self, name: str) -> bool:
        return bool(self._keys(name, "reuse")) or self._is_accepted(name, "reused_for")

    def _keys(self, name: str, remedy: str) -> list[str]:
        label = label_of(name)
        return [
            key
            for key, each in self._changed.items()
            if each == remedy
            and (label == key[:SKILL_IN_NAME] or any(map(_pattern(key).fullmatch, {name, label})))
        ]

    def _applies(self, name: str, remedy: str) -> bool:
        self._applied.update(keys := self._keys(name, remedy))
        return bool(keys)

    def _has_working_steps(self) -> bool:
        return False

    def _awaits_timeout(self) -> bool:
        return False


def _stop(call: Document, reason: str, options: list[str]) -> Document:
    name = pattern_for(call["name"], call["kind"])
    return {"stop": {"reason": reason, "choices": [[[option, name]] for option in options]}}
