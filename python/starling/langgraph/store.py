"""LangGraph's store: items in shared keys, with expiry and similarity search.

    PREFIX/items/LABEL/LABEL/=KEY                      {namespace, key, value, .., vectors}
    PREFIX/vectors/DIMENSIONS/LABEL/LABEL/=KEY/PUT/N   {item, embedding}

Labels and keys are hashed. An item names its vectors and is written after them, so a search ignores
the vectors of a put that was overwritten or did not finish.
"""

from __future__ import annotations

import asyncio
import json
import operator
import secrets
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from langgraph.store.base import (
    BaseStore,
    GetOp,
    IndexConfig,
    Item,
    ListNamespacesOp,
    MatchCondition,
    Op,
    PutOp,
    Result,
    SearchItem,
    SearchOp,
    TTLConfig,
)
from langgraph.store.base.embed import ensure_embeddings, get_text_at_path

from ..blocking import SyncMesh
from ..errors import Conflict, Error, Invalid
from ..mesh import Mesh
from ..named_errors import VectorIndexMissing
from ..records import Record
from ..transport.local_node import log
from .link import Link, checked_prefix, digest, discard
from .options import RENEW_AFTER, TTL_OPTIONS, check_minutes, check_options, is_number

LABELS_IN_KEY = 8  # a key has at most 256 bytes, so only the item stores the other labels
HITS_MAX = 1000  # of one search of the node
ORDERS = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le}

Scored = tuple[Record[Any], float | None]


def _folder(namespace: tuple[str, ...]) -> str:
    return "".join(f"{digest(label)}/" for label in namespace[:LABELS_IN_KEY])


def _path(namespace: tuple[str, ...], key: str) -> str:
    return f"{_folder(namespace)}={digest(json.dumps([*namespace, key]))}"


def _fields(record: Record[Any]) -> dict[str, Any]:
    names = ("key", "value", "created_at", "updated_at")
    return {"namespace": tuple(record.value["namespace"])} | {n: record.value[n] for n in names}


def _check_paths(name: str, paths: Any) -> None:
    if isinstance(paths, str):
        raise Invalid(f"invalid {name}={paths!r:.60}", f"pass a list, such as [{paths!r:.60}]")


def _check_filter(wanted: Any) -> None:
    if not isinstance(wanted, dict):
        return
    has_operators = any(name.startswith("$") for name in wanted)
    for name, operand in wanted.items():
        if not has_operators:
            _check_filter(operand)
        elif name not in ("$eq", "$ne", *ORDERS):
            raise Invalid(
                f"unknown operator {name!r} in a filter", f"use $eq, $ne, {', '.join(ORDERS)}"
            )
        elif name in ORDERS and not (is_number(operand) or isinstance(operand, str)):
            raise Invalid(
                f"invalid operand {operand!r:.60} of {name} in a filter",
                "pass a number or a string",
            )


def _holds(value: Any, name: str, operand: Any) -> bool:
    if name in ("$eq", "$ne"):
        return bool(value == operand) == (name == "$eq")
    with suppress(TypeError, ValueError):  # a missing field, or one of another type, does not match
        if isinstance(value, str) != isinstance(operand, str):
            value, operand = (float(x) if isinstance(x, str) else x for x in (value, operand))
        return bool(ORDERS[name](value, operand))
    return False


def _matches(value: Any, wanted: Any) -> bool:
    if not isinstance(wanted, dict):
        return bool(value == (list(wanted) if isinstance(wanted, tuple) else wanted))
    if any(name.startswith("$") for name in wanted):
        return all(_holds(value, name, operand) for name, operand in wanted.items())
    return isinstance(value, dict) and all(_matches(value.get(n), w) for n, w in wanted.items())


def _is_wanted(record: Record[Any], op: SearchOp) -> bool:
    labels = record.value["namespace"][: len(op.namespace_prefix)]
    return labels == list(op.namespace_prefix) and _matches(record.value["value"], op.filter or {})


def _fits(namespace: tuple[str, ...], condition: MatchCondition) -> bool:
    step = 1 if condition.match_type == "prefix" else -1
    pairs = zip(namespace[::step], condition.path[::step], strict=False)
    return len(namespace) >= len(condition.path) and all(b in ("*", a) for a, b in pairs)


class Store(BaseStore):
    """Stores the long-term memory of graphs in the mesh: `builder.compile(store=Store(mesh))`.

    Items are eventually consistent. Each node reads and writes them without a quorum.

    Args:
        mesh: A client from connect() or connect_sync().
        index: LangGraph's `dims`, `embed` and `fields`, which enable `search(query=...)`.
        ttl: LangGraph's `default_ttl` in minutes, and `refresh_on_read`.
        prefix: The beginning of the keys.
    """

    supports_ttl = True

    def __init__(
        self,
        mesh: Mesh | SyncMesh,
        *,
        index: IndexConfig | None = None,
        ttl: TTLConfig | None = None,
        prefix: str = "langgraph/",
    ) -> None:
        if index is not None:
            check_options("index", index, ("dims", "embed", "fields"))
            _check_paths("fields", index.get("fields"))
            if not (index.get("dims") and index.get("embed")):
                raise Invalid("the index lacks dims or embed", 'pass {"dims": 384, "embed": model}')
        if ttl is not None:
            check_options("ttl", ttl, TTL_OPTIONS)
            check_minutes("default_ttl", ttl.get("default_ttl"))
        self._link = Link(mesh)
        self._mesh = self._link.mesh
        self._items = checked_prefix(prefix) + "items/"
        self.ttl_config = ttl
        self.index_config = index
        self.embeddings = ensure_embeddings(index["embed"]) if index else None
        self._dimensions = index["dims"] if index else 0
        self._vectors = f"{prefix}vectors/{self._dimensions}/"
        self._is_indexed = False
        self._renewal_errors: set[str] = set()  # the names of those that were logged

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        work, embed = [(op, self._texts(op)) for op in ops], self.embeddings
        vectors: list[list[list[float]]] = []
        for op, texts in work:
            if not (texts and embed):
                vectors.append([])
            elif isinstance(op, SearchOp):
                vectors.append([embed.embed_query(texts[0])])
            else:
                vectors.append(embed.embed_documents(texts))
        return self._link.block(self._run([op for op, _ in work], vectors))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        work, embed = [(op, self._texts(op)) for op in ops], self.embeddings
        vectors: list[list[list[float]]] = []
        for op, texts in work:
            if not (texts and embed):
                vectors.append([])
            elif isinstance(op, SearchOp):
                vectors.append([await embed.aembed_query(texts[0])])
            else:
                vectors.append(await embed.aembed_documents(texts))
        return await self._link.call(self._run([op for op, _ in work], vectors))

    def _texts(self, op: Op) -> list[str]:
        """Checks an operation, and returns what it needs embedded."""
        if isinstance(op, PutOp):
            check_minutes("ttl", op.ttl)
            _check_paths("index", op.index)
        elif isinstance(op, SearchOp):
            _check_filter(op.filter)
        if isinstance(op, SearchOp) and op.query:
            if not self.index_config:
                raise Invalid(
                    "a search with a query needs an index",
                    'use Store(mesh, index={"dims": 384, "embed": model})',
                )
            return [op.query]
        if isinstance(op, PutOp) and self.index_config and op.value and op.index is not False:
            paths = (self.index_config.get("fields") or ["$"]) if op.index is None else op.index
            return [text for path in paths for text in get_text_at_path(dict(op.value), path)]
        return []

    # ---- what runs in the event loop of the mesh

    async def _run(self, ops: list[Op], vectors: list[list[list[float]]]) -> list[Result]:
        if any(vectors) and not self._is_indexed:
            await self._mesh.ensure_vector_index(self._vectors, self._dimensions)
            self._is_indexed = True
        results: list[Result] = []
        for op, embedded in zip(ops, vectors, strict=True):
            if isinstance(op, GetOp):
                results.append(await self._get(op))
            elif isinstance(op, PutOp):
                await self._put(op, embedded)
                results.append(None)
            elif min(op.limit, op.offset) < 0:
                raise Invalid(f"invalid limit={op.limit} or offset={op.offset}", "pass 0 or more")
            elif isinstance(op, SearchOp):
                results.append(await self._search(op, embedded))
            else:
                results.append(await self._namespaces(op))
        return results

    async def _get(self, op: GetOp) -> Item | None:
        record = await self._mesh.get(self._items + _path(op.namespace, op.key))
        if record and op.refresh_ttl:
            await self._renew(record)
        return Item(**_fields(record)) if record else None

    async def _put(self, op: PutOp, vectors: list[list[float]]) -> None:
        path = _path(op.namespace, op.key)
        key, ttl = self._items + path, None if op.ttl is None else op.ttl * 60
        old = (await self._mesh.get(key)).value or {}
        if op.value is None:
            await discard(self._mesh, [key])
        else:
            now, put = datetime.now(UTC).isoformat(), secrets.token_hex(4)
            names = [f"{self._vectors}{path}/{put}/{n}" for n in range(len(vectors))]
            for name, vector in zip(names, vectors, strict=True):
                await self._mesh.set(name, {"item": key, "embedding": vector}, ttl=ttl)
            item = {"namespace": op.namespace, "key": op.key, "value": dict(op.value), "ttl": ttl}
            times = {"created_at": old.get("created_at", now), "updated_at": now}
            try:
                await self._mesh.set(key, item | times | {"vectors": names}, ttl=ttl)
            except (Invalid, TypeError):
                await discard(self._mesh, names)
                raise
        await discard(self._mesh, old.get("vectors", []))

    async def _renew(self, item: Record[Any]) -> None:
        """Restarts the time to live of an item and its vectors. It only logs a failure."""
        ttl = item.value["ttl"]
        if ttl is None or (item.age or 0) < ttl * RENEW_AFTER:
            return
        try:
            for record in [item, *[await self._mesh.get(key) for key in item.value["vectors"]]]:
                if record:
                    with suppress(Conflict):  # it was overwritten meanwhile
                        await self._mesh.set(
                            record.key, record.value, ttl=ttl, if_version=record.version
                        )
        except Error as error:
            if error.name not in self._renewal_errors:
                self._renewal_errors.add(error.name)
                log.warning("a read did not restart the time to live of an item: %s", error.message)

    async def _scan(self, op: SearchOp) -> list[Record[Any]]:
        records: list[Record[Any]] = await self._mesh.ls(self._items + _folder(op.namespace_prefix))
        return [record for record in records if _is_wanted(record, op)]

    async def _search(self, op: SearchOp, query: list[list[float]]) -> list[SearchItem]:
        found: list[Scored]
        if query:
            try:
                found = await self._nearest(op, query[0])
            except VectorIndexMissing:  # another policy has been applied since the first use
                await self._mesh.ensure_vector_index(self._vectors, self._dimensions)
                found = await self._nearest(op, query[0])
        else:
            records = await self._scan(op)
            records.sort(key=lambda record: record.value["updated_at"], reverse=True)
            found = [(record, None) for record in records]
        page = found[op.offset : op.offset + op.limit]
        if op.refresh_ttl:
            await asyncio.gather(*(self._renew(record) for record, _ in page))
        return [SearchItem(**_fields(record), score=score) for record, score in page]

    async def _nearest(self, op: SearchOp, vector: list[float]) -> list[Scored]:
        """Returns the best matching items first, each with the score of its best vector."""
        wanted, folder = op.offset + op.limit, self._vectors + _folder(op.namespace_prefix)
        items: dict[str, Record[Any]] = {}
        for k in sorted({min(4 * wanted + 1, HITS_MAX), HITS_MAX}):
            hits = await self._mesh.search(folder, vector, k=k)
            best: dict[str, Scored] = {}
            for hit in hits:
                key = hit.value["item"]
                if key not in items:
                    items[key] = await self._mesh.get(key)
                item = items[key]
                if item and hit.key in item.value["vectors"] and _is_wanted(item, op):
                    best.setdefault(key, (item, hit.score))
                if len(best) >= wanted:
                    break
            if len(best) >= wanted or len(hits) < k:
                return list(best.values())
        # The filter rejects most of the nearest vectors, so score the items that it accepts.
        scored: list[Scored] = []
        for item in await self._scan(op):
            names = [name for name in item.value["vectors"] if name.startswith(self._vectors)]
            if names:
                own = await self._mesh.search(names[0].rpartition("/")[0] + "/", vector, k=1)
                scored += [(item, hit.score) for hit in own]
        return sorted(scored, key=lambda each: -(each[1] or 0))

    async def _namespaces(self, op: ListNamespacesOp) -> list[tuple[str, ...]]:
        records: list[Record[Any]] = await self._mesh.ls(self._items)
        namespaces = {tuple(record.value["namespace"]) for record in records}
        conditions = op.match_conditions or ()
        chosen = {ns[: op.max_depth] for ns in namespaces if all(_fits(ns, c) for c in conditions)}
        return sorted(chosen)[op.offset : op.offset + op.limit]
