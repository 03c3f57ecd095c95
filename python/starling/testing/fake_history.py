"""The choices of a fake task, which are struck as a node strikes them (design/choices.md).

tests/replay/rules.json holds this and the node to the same rules.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable

from ..records import Document
from ..steps.call_names import is_internal
from ..steps.choices import is_failure


class FakeHistory:
    def __init__(self) -> None:
        self.choices: list[Document] = []
        self._failures = Counter[str]()
        self._began: dict[str, Document] = {}  # by name; a strike does not remove these
        self._inside: dict[str, dict[str, None]] = {}  # the calls of each step
        self._before_save: set[str] = set()
        self._reactions: set[str] = set()  # they began after a failure that was struck

    def replay(self) -> Document:
        """That part of an assignment."""
        failed, built_until = self._failed(), self._built_until()
        got = {each["name"] for each in self.choices if each["how"] == "got"}
        nested = {inner for step in got | failed.keys() for inner in self._nested_in(step)}
        path = []
        for name in dict.fromkeys(x["name"] for x in self.choices if x["name"] in self._began):
            began, is_built_on = self._began[name], failed.get(name, built_until) < built_until
            kind, is_saved = began.get("kind", "step"), name in self._before_save
            is_exempt = name in nested or name in self._reactions or is_internal(name, kind)
            path.append(
                {
                    "name": name,
                    "kind": kind,
                    "inside": began.get("inside", ""),
                    "mark": began.get("value"),
                    "before_save": is_saved,
                    "owed": (name in got or is_built_on) and not is_exempt,
                    "unless_saved": is_saved or kind in ("sleep", "event"),
                }
            )
        keys = [{"name": x, "key": "", "failures": n} for x, n in self._failures.items() if n]
        return {"choices": self.choices, "keys": keys, "mesh": "fake", "rules": 2, "path": path}

    def add(self, choice: Document) -> list[Document]:
        """Returns the nested calls that the choice has struck."""
        name = choice["name"]
        self._failures[name] += is_failure(choice)
        self.choices.append({**choice, "failures": self._failures[name]})
        if choice["how"] == "began":
            self._began[name] = choice
            self._inside.setdefault(choice.get("inside", ""), {})[name] = None
        if not is_failure(choice):
            return []
        nested = self._nested_in(name)
        # Those that have succeeded since keep only their results.
        escaped = {*(choice.get("value") or {}).get("escaped", ()), *nested - self._failed().keys()}
        failed = self._strike(nested, escaped)
        struck = [("failed", each) for each in failed]
        struck += [("gave_up", each) for each in nested if self._strike_last_gave_up(each)]
        return [{"number": choice["number"], "how": how, "name": each} for how, each in struck]

    def note_save(self) -> None:
        self._before_save = set(self._began)
        for choice in self.choices:
            choice["before_save"] = choice["how"] in ("failed", "gave_up")

    def fail_attempt(self, escaped: Collection[str]) -> None:
        self._strike(self._began, escaped)

    def _strike(self, names: Iterable[str], escaped: Collection[str]) -> list[str]:
        failed, built_until = self._failed(), self._built_until()
        tried = {each["name"] for each in self.choices if is_failure(each)}
        tried -= {each["name"] for each in self.choices if each.get("retries")}
        struck = [
            name
            for name in names
            if name in tried and (name in escaped or failed.get(name, -1) > built_until)
        ]
        first = min((failed[name] for name in struck if name in failed), default=len(self.choices))
        self._reactions |= {x["name"] for x in self.choices[first:] if x["how"] == "began"}
        self.choices = [each for each in self.choices if each["name"] not in struck]
        return struck

    def _strike_last_gave_up(self, name: str) -> bool:
        """A wait after which nothing began was cancelled together with its step."""
        for choice in reversed(self.choices):
            if choice["name"] == name and choice["how"] == "gave_up":
                self.choices.remove(choice)
                return True
            if choice["name"] == name or choice["how"] == "began":
                break
        return False

    def _nested_in(self, step: str) -> list[str]:
        names = [step]
        for outer in names:
            names += [name for name in self._inside.get(outer, ()) if name not in names]
        return names[1:]

    def _failed(self) -> dict[str, int]:
        """The index of each call's last outcome, if that is a failure."""
        ends = ("got", "failed", "gave_up")
        last = {x["name"]: n for n, x in enumerate(self.choices) if x["how"] in ends}
        return {name: n for name, n in last.items() if is_failure(self.choices[n])}

    def _built_until(self) -> int:
        failed = self._failed()
        building = (
            n
            for n, each in enumerate(self.choices)
            if each["how"] == "began" and each.get("kind") != "sleep" and each["name"] not in failed
        )
        return max(building, default=-1)
