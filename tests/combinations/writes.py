"""The rows that write a key: each kind of write on each kind of key."""

from __future__ import annotations

import hashlib
import json
from typing import TYPE_CHECKING, Any, NamedTuple

import starling
from operation import Operation, Repeat, Site

if TYPE_CHECKING:
    from column import Column

PREFIX = "keys/"
BALLAST = "ballast/"  # values on disk that keep a node's peers busy
LONG_TTL = 3000 * 86_400  # longer than any context


class Kind(NamedTuple):
    name: str
    storage: str  # its KeyStorage in node/policy/key_storage.hpp
    rule: dict[str, Any]
    size: int  # of a value, in bytes


KINDS = (
    Kind("shared", "memory", {}, 10),
    Kind("large", "memory", {}, 70_000),
    Kind("disk", "disk", {"storage": "disk"}, 2_000),
    Kind("strict", "strict", {"strict": True}, 10),
    Kind("volatile", "transient", {"volatile": True, "ttl": "12h"}, 10),
)
RULES = {f"{PREFIX}{kind.name}/": kind.rule for kind in KINDS if kind.rule}
POLICY = {"records": {**RULES, BALLAST: {"storage": "disk"}}}


def abridged(value: Any) -> Any:
    """Keeps long strings out of messages and results, and still tells them apart."""
    if isinstance(value, dict):
        return {name: abridged(each) for name, each in value.items()}
    if isinstance(value, list):
        return [abridged(each) for each in value]
    if isinstance(value, str) and len(value) > 40:
        return hashlib.sha256(value.encode()).hexdigest()[:8]
    return value


class Write(Operation):
    verb: str
    requests = "WriteAsk"
    begins_empty = False

    def __init__(self, kind: Kind) -> None:
        super().__init__()
        self.kind = kind
        self.name = f"{self.verb}-{kind.name}"
        self.key = f"{PREFIX}{kind.name}/{self.verb}"
        self.body = self.name.ljust(kind.size, ".")
        self.needs_peers = kind.storage == "strict" or self.verb == "act"
        self.is_backed_up = kind.storage != "transient"

    async def prepare(self, column: Column) -> None:
        if not self.begins_empty:
            await column.office.set(self.key, {"count": 0, "body": self.body})

    async def read(self, mesh: starling.Mesh) -> Any:
        return abridged((await mesh.get(self.key)).value)

    async def read_otherwise(self, mesh: starling.Mesh) -> dict[str, Any]:
        listed = [each.value for each in await mesh.ls(self.key) if each.key == self.key]
        results = {"ls": abridged(listed[0] if listed else None)}
        if self.is_backed_up:  # SQL has no volatile keys either
            rows = await mesh.sql("select value from state where key = ?", self.key)
            results["sql"] = abridged(json.loads(str(rows[0][0])) if rows else None)
        return results

    def count(self, result: Any) -> int:
        """A value that has lost its body shows no effect, and not the absence of one either."""
        is_whole = result is not None and result.get("body") == abridged(self.body)
        return int(result["count"]) if is_whole else -1

    def versions(self, part: str = "") -> int:
        """An equal value cannot show how often it was written, but the returned versions do."""
        return max(1, len({version for each, version in self.effects if each == part}))


class Set(Write):
    verb, repeat = "set", Repeat.OVERWRITES

    def __init__(self, kind: Kind) -> None:
        super().__init__(kind)
        if "ttl" in kind.rule:
            self.repeat = Repeat.AGAIN

    async def do(self, site: Site) -> None:
        value = {"count": 1, "body": self.body}
        if site.event is not None:
            site.event.set(self.key, value)
        else:
            self.effects.append(("", await site.mesh.set(self.key, value, id=site.id)))

    def count(self, result: Any) -> int:
        return super().count(result) * self.versions()


class Delete(Write):
    verb, repeat, done_already = "delete", Repeat.SETTLES, "key_missing"

    async def do(self, site: Site) -> None:
        await site.mesh.delete(self.key, id=site.id)

    def count(self, result: Any) -> int:
        return 1 if result is None else super().count(result)


class Patch(Write):
    """Each execution patches another field, so that concurrent ones must merge."""

    verb, repeat = "patch", Repeat.AGAIN

    async def do(self, site: Site) -> None:
        part = f"part-{0 if site.id else self.executions}"
        self.effects.append((part, await site.mesh.patch(self.key, {part: 1}, id=site.id)))

    def count(self, result: Any) -> int:
        parts = [name for name in result or () if name.startswith("part-")]
        return super().count(result) or sum(map(self.versions, parts))


class Add(Write):
    verb, begins_empty = "add", True

    async def do(self, site: Site) -> None:
        await site.mesh.add(self.key, id=site.id)

    def count(self, result: Any) -> int:
        return int(result or 0)


class Insert(Write):
    verb, repeat, begins_empty = "insert", Repeat.OVERWRITES, True

    async def do(self, site: Site) -> None:
        self.effects.append(("", await site.mesh.insert(self.key, self.body, id=site.id)))

    def count(self, result: Any) -> int:
        if result is None:
            return 0
        return self.versions() if result == [abridged(self.body)] else -1


class AddExpiring(Add):
    verb = "add-expiring"

    async def do(self, site: Site) -> None:
        await site.mesh.add(self.key, ttl=LONG_TTL, id=site.id)


class InsertExpiring(Insert):
    verb, repeat = "insert-expiring", Repeat.AGAIN

    async def do(self, site: Site) -> None:
        version = await site.mesh.insert(self.key, self.body, ttl=LONG_TTL, id=site.id)
        self.effects.append(("", version))


class DeleteCounter(Delete):
    verb = "delete-counter"

    async def prepare(self, column: Column) -> None:
        await column.office.add(self.key, 5)

    def count(self, result: Any) -> int:
        return {None: 1, 5: 0}.get(result, -1)


class DeleteSet(Delete):
    verb = "delete-set"

    async def prepare(self, column: Column) -> None:
        await column.office.write([("insert", self.key, each) for each in range(3)])

    def count(self, result: Any) -> int:
        return 1 if result is None else 0 if sorted(result) == [0, 1, 2] else -1


class Update(Write):
    verb = "update"

    async def do(self, site: Site) -> None:
        await site.mesh.update(self.key, site.code.increment, id=site.id)


class Transact(Write):
    """It changes two keys alike, so that a reader can see whether it got half of it."""

    verb = "transact"

    @property
    def twin(self) -> str:
        return f"{self.key}-twin"

    async def prepare(self, column: Column) -> None:
        await super().prepare(column)
        await column.office.set(self.twin, {"count": 0, "body": self.body})

    async def do(self, site: Site) -> None:
        await site.mesh.transact([self.key, self.twin], site.code.increment_both, id=site.id)


class Act(Write):
    verb, requests = "act", "ActAsk ActEndAsk"

    async def do(self, site: Site) -> None:
        id = site.id or (f"count-{site.round}" if site.task else None)  # its changes vary
        async with site.mesh.act(self.key, "count", timeout=15, id=id) as act:
            act.set(count=act.record["count"] + 1)


WRITES: list[Operation] = [
    write(kind)
    for write in (Set, Delete, Patch, Add, Insert, Update, Transact, Act)
    for kind in KINDS
]
WRITES += [write(KINDS[0]) for write in (AddExpiring, InsertExpiring, DeleteCounter, DeleteSet)]
