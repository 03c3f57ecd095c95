"""Whether a run follows the path that earlier runs recorded (docs/internals/design/deploys.md).

A recorded call is *left* until this run makes it with the same work. A new call is a *twin* of a
left one, and would probably repeat it, if one of these signs holds:

  1. Same work. The digests are equal, unless the left call is unreached and its name still literal.
     A name that stood in the call itself must still stand in one.
  2. Same label. Both names are automatic, and have one skill, or one agent and operation.
  3. Gone. The left call's name was literal and no longer is, and a later call is still to come.

Signs 2 and 3 apply only to calls that come before the newest recorded one, unless the left call is
a half-done step, or `changed=` reuses it (pairing.py). Nothing here waits; holding.py does.

Invariants:
  I1  No call stops the run because of a record of the run's own build.
  I2  A call that was inserted before a recorded one is never the newest. So a run that has stopped
      stops again, and the old code still finds the end of its own path.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable, Iterator
from typing import Literal, TypeAlias

from ..codec.values import to_json
from ..records import Document
from ..steps.call_names import position
from ..steps.choices import Choices
from ..steps.recorded_calls import Recorded, is_internal, is_open, label_of, recorded_calls
from .builds import Build
from .pairing import KEEP_NAMES, Pairing
from .stops import NOUNS, Stop, Wanted, mismatch_of
from .work_digests import differ, digest_of_data

ASKED_BYTES = 15 * 1024  # the value of a choice has at most 16 KiB
NAMES_MAX = 32  # in each list of a report

Verdict: TypeAlias = Literal["same", "adds", "drops", "keeps", "stops", "replaces"]


class Path:
    """The recorded calls of a task, and those of them that one run has made so far."""

    def __init__(
        self, assignment: Document, steps: dict[str, Document], choices: Choices, build: Build
    ) -> None:
        self.build = build
        replay = assignment.get("replay") or {}
        self._last_build: str = replay.get("build", "")
        self.stop: Stop | None = None
        self.added: list[str] = []  # the new calls before the newest recorded one
        self.applied: set[str] = set()  # the entries of `changed=` that this run has needed
        self.warnings: list[str] = []  # not logged yet
        self.claims = 0
        self._steps, self._choices = steps, choices
        self._calls: dict[str, Recorded] = {}
        self._left: dict[str, Recorded] = {}
        self._altered: set[str] = set()  # left, but made with other work
        self._restated: set[str] = set()  # altered only in what they use
        self._matched: set[str] = set()  # the digests of the calls that have their recorded work
        self._blurred: set[str] = set()  # altered, but with one of those digests
        self._mismatched: list[str] = []
        self._made: set[str] = set()
        self._replaced: set[str] = set()  # by a call that "repeat" has let pass
        self._aliases: dict[str, str] = {}
        self._suspects: dict[str, str] = {}  # new calls by their twins, where I1 forbids a stop
        self._rivals: set[str] = set()  # recorded waits for the same events as a new one
        self._positions = {""}  # that this run has come to
        self._alike: dict[tuple[str, str], list[Recorded]] = {}  # by position and sign
        self._landmarks: dict[str, list[Recorded]] = {}  # those that can be newest, by position
        if choices.earlier or replay.get("path"):  # a half-done step may have no choice left
            self._read(recorded_calls(assignment, steps, choices))
        self.has_calls = bool(self._calls)  # otherwise each call only needs its mark

    @functools.cached_property
    def _pairing(self) -> Pairing:
        return Pairing(self.build, self._calls)

    def _read(self, calls: dict[str, Recorded]) -> None:
        self._calls = calls
        for name, call in calls.items():
            self._replaced.add(str(call.mark.get("replaces", "")))
            is_gone = self.is_gone(call)
            if call.is_left:
                self._left[name] = call
                if not (call.inside or call.mark.get("inserted")):
                    self._landmarks.setdefault(call.position, []).append(call)
            signs = [call.work, call.label and f"label {call.label}", "gone" if is_gone else ""]
            is_reused = self.build.changed and not call.label and self._pairing.is_reused(call)
            if (call.is_half_done or is_reused) and self._is_uncalled(call):
                signs.append("vacant")
            for sign in filter(None, signs) if call.has_effect else ():
                self._alike.setdefault((call.position, sign), []).append(call)

    # ---- for the step log

    def wanted(self, name: str, kind: str, work: str, asked: Document | None = None) -> Wanted:
        place = position.get()()
        call = Wanted(self._aliases.get(name, name), kind, work, asked, label_of(name))
        if "+" in work:
            call.work, _, call.uses = work.partition("+")
        if place:
            call.position = digest_of_data(*place)[:8]
            self._positions.add(call.position)
        return call

    def is_new(self, call: Wanted) -> bool:
        is_known = call.name in self._calls or call.name in self._choices.earlier
        return not (is_known or is_internal(call.name, call.kind))

    def has_result(self, name: str) -> bool:
        return name in self._steps

    def name_of(self, name: str) -> str:
        """The name under which a call is recorded, which `changed=` can make another one."""
        return self._aliases.get(name, name)

    def mark_of(self, call: Wanted) -> Document:
        """The value of the call's `began` choice."""
        mark, name, build = call.mark, call.name, self.build
        if call.work:
            mark["work"] = call.work
        if call.uses:
            mark["uses"] = call.uses
        if self._is_literal(name, call.label) if call.label else name in build.literals:
            mark["literal"] = "called" if name in build.called else True
        mark["build"] = build.digest
        if call.position:
            mark["position"] = call.position
        can_ask = call.work or call.kind == "sleep"  # otherwise it may not be JSON
        if call.asked and can_ask and len(to_json(call.asked)) <= ASKED_BYTES:
            mark["asked"] = call.asked
        if build.changed and call.kind == "step" and (key := build.key_for(name, call.label)):
            mark["changed"] = build.changed[key]  # for the receipts of its calls
        return mark

    def claim(self, call: Wanted) -> Stop | None:
        """The run makes a call that is not new. A question may get another name."""
        self.claims += 1
        if (record := self._calls.get(call.name)) is None:
            return None
        self._made.add(call.name)
        if call.kind in ("sleep", "event"):
            self._note_duration(call, record)
        is_restated = record.work == call.work and record.mark.get("uses", "") != call.uses
        is_restated = is_restated and self._is_deploy(record)  # otherwise only state differs
        is_altered = is_restated or differ(record.work, call.work)
        is_altered = is_altered and record.has_effect and not record.label
        is_altered = is_altered and call.name not in self._aliases.values()
        if record.kind == "step" and call.name not in self._steps:
            is_altered = False  # it runs again, or replays its failure
        if not is_altered:
            self._matched.update((call.work, call.work + call.uses))
            self._drop(call.name)
            return None
        if call.kind in NOUNS and record.kind == call.kind:
            return self._claim_question(call, record)
        self._altered.add(call.name)
        if is_restated:
            self._restated.add(call.name)
        # Skipped steps have not changed what this one captures.
        if call.work + call.uses * is_restated in self._matched:
            self._blurred.add(call.name)
        return None

    def _note_duration(self, call: Wanted, record: Recorded) -> None:
        old, new = ((x or {}).get("ms", -1) for x in (record.mark.get("asked"), call.asked))
        is_due = call.name not in self._steps and call.name not in self._mismatched
        if is_due and min(old, new) >= 0 and old != new and self._is_deploy(record):
            self._mismatched.append(call.name)
            self.warnings.append(
                f"the wait {call.name!r} now lasts {new / 1000:g} s, but it began with "
                f"{old / 1000:g} s and keeps its end; under a new name it would begin again"
            )

    def stop_at(self, name: str, reason: str, advice: str) -> Stop | None:
        """The code cannot use a record. That stops the run if another build has made it."""
        record = self._calls.get(name)
        if record is None or not (record.mark and self._is_deploy(record)):
            return None
        return Stop(reason, name, record.key, advice=advice)

    def _claim_question(self, call: Wanted, record: Recorded) -> Stop | None:
        """An answer belongs to the question that was asked."""
        name, choices = call.name, self._choices
        again = f"{name.encode()[:224].decode(errors='ignore')}/changed-{call.work[:8]}"
        was_asked = name in self._steps or is_open(name, choices)
        if choices.will_fail(name) or not was_asked:  # the mark is that of another try
            return None
        key = self.build.key_for(name)
        if again in self._calls or (key and self.build.changed[key] == "repeat"):
            if again not in self._calls:
                self.applied.add(str(key))
                self._note_new(call)
            self._drop(name)
            self._drop(again)
            self._made.add(again)
            call.name = self._aliases[name] = again
            call.mark["replaces"] = name
            return None
        if key:
            self.applied.add(key)
            self._drop(name)
            return None
        reason = mismatch_of(name, call.kind, call.asked, record.mark.get("asked"))
        if self._is_deploy(record):
            return Stop(reason, name, record.key, "answers")
        self.note_mismatch(name, reason)
        return None

    def note_mismatch(self, name: str, reason: str) -> None:
        """The run goes on with the outcome of another question, vote or reservation."""
        self.warnings.append(f"{reason}; the outcome belongs to the recorded one")
        self._drop(name)
        self._mismatched.append(name)

    def lacks_mark(self, name: str) -> bool:
        return name in self._calls and not self._calls[name].mark

    def asked(self, name: str, now: Document) -> Document | None:
        """The question that was asked, or None if only the mesh knows it."""
        name = self.name_of(name)
        record = self._calls.get(name)
        if record is None or not record.has_effect or name in self._choices.unfit:
            return now
        return record.mark.get("asked")

    def twin_of(self, call: Wanted) -> Recorded | None:
        """The record for which a new call must be held. `changed=` may then reuse it."""
        if self._choices.failures_of(call.name):  # its failure was struck, so it is tried again
            return None
        own = self.build.key_for(call.name) if self.build.changed else None
        for twin in self._twins(call):
            key = own or self.build.key_for(twin.name, twin.label)
            if self.build.changed[key] == "reuse" if key else self._is_deploy(twin):
                return next(filter(self._is_free, self._closest(call, twin)), twin)
        return self._pairing.rival_of(call) if self.applied and not own else None

    def _closest(self, call: Wanted, twin: Recorded) -> list[Recorded]:
        is_due = self.build.changed and self._pairing.is_reused(twin)
        return self._pairing.closest(call, twin) if is_due else [twin]

    def _is_free(self, call: Recorded) -> bool:
        return call.name not in self._made

    def resolve(self, call: Wanted, twin: Recorded) -> Stop | None:
        """The other branches have not made the twin. Without a stop, the call takes its name."""
        may_reuse = twin.kind == call.kind and twin.name not in self._altered
        key = self.build.key_for(call.name) or self.build.key_for(twin.name, twin.label)
        if may_reuse and self._is_doubtful(call, twin):
            return self._pairing.stop(call, twin)
        if not (key and may_reuse):
            if twin.label and twin.label == call.label:
                what = "another payload" if call.kind == "subtask" else "another input"
                reason = f"{call.label!r} would repeat the recorded {twin.label!r} with {what}"
            else:
                new, old = call.label or call.name, twin.label or twin.name
                reason = f"{new!r} would repeat the recorded {old!r}"
            if twin.name in self._altered:  # "repeat" would also skip the twin's new work
                reason += ", whose name now stands for other work"
                return Stop(reason, call.name, twin.key, "unfit", KEEP_NAMES)
            return Stop(reason, call.name, twin.key, "fits" if may_reuse else "unfit")
        self.applied.update(filter(None, [key, self.build.key_for(twin.name, twin.label)]))
        self._pairing.note(call, twin)
        self._drop(twin.name)
        self._made.add(twin.name)
        self._aliases[call.name] = twin.name
        call.name = twin.name
        return None

    def _is_doubtful(self, call: Wanted, twin: Recorded) -> bool:
        """Whether the record may stand for another call, even if `changed=` says "reuse"."""
        if not (self._is_free(twin) and twin in self._closest(call, twin)):
            return True
        is_late = not (twin.label or twin.work == call.work or (call.ahead and call.ahead[1]))
        return is_late and not (call.name in self._pairing.heirs and self._pairing.is_reused(twin))

    def stop_inside(self, step: str, reason: str) -> Stop:
        """The node has refused a call of this step, because of the receipt of other code."""
        struck = Recorded(step, "step", {}, self._last_build, label=label_of(step))
        record = self._calls.get(step, struck)
        if not self._is_deploy(record):  # such as an upgraded library
            reason += "; the build is the same, so a rollback needs another Agent(version=)"
        return Stop(reason, step, record.key)

    def stop_at_unfit(self, step: str, why: str) -> Stop | None:
        """An adapter cannot use the result of this step. None if I1 forbids a stop."""
        if (record := self._calls.get(step)) is None or not self._is_deploy(record):
            return None
        reason = f"the recorded {record.label or step!r} no longer fits ({why:.120})"
        return Stop(reason, step, record.key, "unfit")

    def admit(self, call: Wanted) -> None:
        """A new call goes ahead."""
        own = self.build.key_for(call.name) if self.build.changed else None
        if twin := next(self._twins(call), None):
            key = self.build.key_for(twin.name, twin.label)
            if not (own or key):
                self._suspects.setdefault(twin.name, call.label or call.name)
            elif key and self.build.changed[key] == "repeat":
                call.mark["replaces"] = twin.name
                self._replaced.add(twin.name)
            self.applied.update(filter(None, [own or key]))
        elif call.kind == "event":  # it would wait forever if its record has taken the event
            self._rivals.update(x.name for x in self._alike.get((call.position, call.work), ()))
        self._note_new(call)

    def _note_new(self, call: Wanted) -> None:
        if self._newest(call.position, of_present=True):
            call.mark["inserted"] = True  # I2
        if self._newest(call.position) and call.name not in self.added:
            self.added.append(call.name)

    # ---- for adapters

    def pass_over(self, names: Iterable[str]) -> None:
        """The run knows these calls from elsewhere, such as a checkpoint, and may skip them."""
        for name in list(names):
            self._drop(name)
            self._made.add(name)

    @property
    def left(self) -> list[str]:
        return list(self._left)

    # ---- verdicts

    @property
    def is_inside(self) -> bool:
        """Whether the run has yet to make the newest recorded call."""
        return any(self._newest(each) for each in self._positions)

    def missing(self) -> list[str]:
        """The recorded calls with an effect that the run has not reached."""
        return [x.name for x in self._reported() if x.name not in self._made]

    def altered(self) -> list[str]:
        """The calls of another build that got their recorded results for other work."""
        calls = (x for x in self._reported() if x.name in self._altered)
        names = [x.name for x in calls if self._is_deploy(x) or x.name in self._suspects]
        return self._mismatched + names

    def unrepeated(self) -> list[str]:
        """Says of each edited step that "repeat" does not apply to its recorded result."""
        keys = ((x, self.build.key_for(x)) for x in self.altered() if x not in self._mismatched)
        return [
            f'"repeat" does not run the finished {name!r} again, unless it gets a new name'
            for name, key in keys
            if key and self.build.changed[key] == "repeat"
        ][:NAMES_MAX]

    def verdict(self) -> Verdict:
        if self.stop is not None:
            return "stops"
        if self.missing():
            return "replaces" if self.added else "drops"
        return "adds" if self.added else "keeps" if self.altered() else "same"

    def report(self, *, has_ended: bool) -> Document:
        """The field `diverged` of a finish or a suspension, or nothing. It adds `warnings`."""
        if not (self._left or self._mismatched):
            return {}
        unused = self.missing()
        if not has_ended:  # a name that is still in the source may be reached later
            doubtful = self._rivals | self._suspects.keys()
            unused = [x for x in unused if x in doubtful or not self._is_literal(x, "")]
        unused, changed = unused[:NAMES_MAX], self.altered()[:NAMES_MAX]
        for name in (*unused, *changed):
            if name in self._suspects:
                self.warnings.append(
                    f"{self._suspects[name]!r} may have repeated the recorded {name!r}; the run "
                    "did not stop, because its code is unchanged (see Agent(version=))"
                )
        if unused:
            self.warnings.append(f"it has not used the recorded {_listed(unused)}")
        if names := [x for x in changed if x not in self._mismatched]:
            self.warnings.append(f"it has used the recorded {_listed(names)} for other work")
        self.warnings += self.unrepeated()
        if not (unused or changed):
            return {}
        return {"build": self.build.digest, "unused": unused, "changed": changed}

    def _reported(self) -> Iterator[Recorded]:
        for call in self._left.values():
            is_due = call.has_effect and call.position in self._positions and self._counts(call)
            if is_due and (call.name not in self._replaced or call.name in self._altered):
                yield call

    # ---- signs

    def _twins(self, call: Wanted) -> Iterator[Recorded]:
        def alike(sign: str) -> Iterator[Recorded]:
            found = self._alike.get((call.position, sign), [])
            while found and found[0].name in self._made and found[0].name not in self._left:
                del found[0]  # a long loop of equal calls would otherwise be quadratic
            return (each for each in found if each.name not in self._replaced)

        for each in alike(call.work):
            if each.name in self._made:
                is_moved = each.name in self._altered and each.name not in self._blurred
                if each.name in self._restated:
                    is_moved = is_moved and each.mark.get("uses", "") == call.uses
                is_twin = is_moved and self._counts(each)
            elif each.label or not each.mark.get("literal"):
                is_twin = self._counts(each)
            else:  # no resumed loop or new draft explains a name that has left the source
                is_twin = self._is_uncalled(each) and (each.is_left or not each.inside)
            if is_twin:
                yield each
        # Another branch may make the newest call while this one is held.
        place = call.position
        call.ahead = call.ahead or (self._newest(place), self._newest(place, of_present=True))
        is_early, newest = call.ahead
        if call.label and is_early:
            yield from filter(self._is_unreached, alike(f"label {call.label}"))
        gone = [x for x in alike("vacant") if self._is_unreached(x) and x.kind == call.kind]
        if newest and call.kind not in ("sleep", "lock"):
            gone += [x for x in alike("gone") if self._is_unreached(x) and x.order < newest.order]
        heirs = self._pairing.heirs
        if call.name in heirs or len(heirs) < len(set(gone)):  # else other calls will take them
            yield from sorted(gone, key=lambda each: (each.kind != call.kind, each.order))

    def _newest(self, place: str, *, of_present: bool = False) -> Recorded | None:
        """None once the run has made it. With `of_present`, gone calls do not count."""
        for call in reversed(self._landmarks.get(place, ())):
            if not (of_present and self.is_gone(call)):
                return call if self._is_unreached(call) else None
        return None

    def _counts(self, call: Recorded) -> bool:
        return call.name in self._left and not (call.before_save and self._choices.has_read_saved)

    def _is_unreached(self, call: Recorded) -> bool:
        return call.name not in self._made and self._counts(call)

    def _is_literal(self, name: str, label: str) -> bool:
        literals = self.build.literals
        return (
            label in literals or label.partition(".")[0] in literals if label else name in literals
        )

    def is_gone(self, call: Recorded) -> bool:
        return bool(call.mark.get("literal")) and not self._is_literal(call.name, call.label)

    def _is_uncalled(self, call: Recorded) -> bool:
        """The name of a renamed step often remains elsewhere, as in a log line."""
        was_argument = call.mark.get("literal") == "called"
        return self.is_gone(call) or (was_argument and call.name not in self.build.called)

    def _is_deploy(self, call: Recorded) -> bool:
        """I1"""
        return call.build != self.build.digest

    def _drop(self, name: str) -> None:
        self._left.pop(name, None)
        self._altered.discard(name)


def _listed(names: list[str]) -> str:
    return ", ".join(map(repr, names))
