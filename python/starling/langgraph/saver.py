"""LangGraph's checkpointer. Every node reads a thread's newest checkpoint."""

from __future__ import annotations

import builtins
import weakref
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    WRITES_IDX_MAP,
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
    DeltaChannelHistory,
    get_checkpoint_id,
    get_checkpoint_metadata,
)
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.store.base import TTLConfig

from ..blocking import SyncMesh
from ..errors import Invalid
from ..mesh import Mesh
from .expiry import Expiry, checked_ttl
from .history import History, Place, Saved, Value, Write
from .link import Link, checked_prefix, digest
from .thread_log import ThreadLog
from .turns import no_checkpoint

CACHED = 256  # threads; the others are read from the node again

Found = tuple[str, Place, Saved, list[Write]]  # a checkpoint with its thread id and writes


def _config(thread_id: str, namespace: str, id: str) -> RunnableConfig:
    names = {"thread_id": thread_id, "checkpoint_ns": namespace, "checkpoint_id": id}
    return {"configurable": names}


def _address(config: RunnableConfig) -> tuple[str, str, str | None]:
    names = config.get("configurable", {})
    if names.get("thread_id") is None:
        raise Invalid("the config has no thread_id", 'pass {"configurable": {"thread_id": "t1"}}')
    return str(names["thread_id"]), names.get("checkpoint_ns") or "", get_checkpoint_id(config)


def _several(ids: Sequence[str]) -> list[str]:
    if isinstance(ids, str):
        raise TypeError(f"expected a list of ids, but got the string {ids!r:.60}")
    return [str(id) for id in ids]


def _found(history: History, place: Place) -> Found:
    return history.thread_id or "", place, history.checkpoints[place], history.writes_of(place)


class Saver(BaseCheckpointSaver[int]):
    """Stores the checkpoints of a graph in the mesh: `builder.compile(checkpointer=Saver(mesh))`.

    Reads and writes of a thread are linearizable, and need a quorum of the voters. A checkpoint is
    refused with Conflict if another run has advanced the thread since the run read it.
    Reading a checkpoint that has been pruned raises NotFound.

    Args:
        mesh: A client from connect() or connect_sync().
        keep: How many checkpoints of a thread are retained. None retains all.
        ttl: `default_ttl`, the minutes after which an idle thread is deleted, with
            `refresh_on_read` and `sweep_interval_minutes`. None keeps threads for ever.
        prefix: The beginning of the names of the keys and registers.
        serde: LangGraph's serializer.
    """

    def __init__(
        self,
        mesh: Mesh | SyncMesh,
        *,
        keep: int | None = 20,
        ttl: TTLConfig | None = None,
        prefix: str = "langgraph/",
        serde: SerializerProtocol | None = None,
    ) -> None:
        if keep is not None and (type(keep) is not int or keep < 1):
            raise Invalid(f"invalid keep={keep!r}", "pass 1 or more, or None to retain all")
        super().__init__(serde=serde)
        self._link = Link(mesh)
        self._keep = keep
        self._prefix = checked_prefix(prefix) + "threads/"
        self._expiry: Expiry | None = None
        if ttl is not None and (seconds := checked_ttl(ttl)):
            self._expiry = Expiry(self._link.mesh, prefix, seconds, ttl)
        self._logs = weakref.WeakValueDictionary[str, ThreadLog]()
        self._recent: dict[str, ThreadLog] = {}  # in the order of their last use

    # ---- the asyncio methods

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        found = await self._link.call(self._get(config))
        return self._loaded(found) if found else None

    async def alist(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[CheckpointTuple]:
        for found in await self._link.call(self._list(config, filter, before, limit)):
            yield self._loaded(found)

    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return await self._link.call(self._put(config, checkpoint, metadata, new_versions))

    async def aput_writes(
        self,
        config: RunnableConfig,
        writes: Sequence[tuple[str, Any]],
        task_id: str,
        task_path: str = "",
    ) -> None:
        await self._link.call(self._put_writes(config, writes, task_id, task_path))

    async def adelete_thread(self, thread_id: str) -> None:
        await self.aprune([thread_id], strategy="delete")

    async def adelete_for_runs(self, run_ids: Sequence[str]) -> None:
        await self._link.call(self._delete_runs(_several(run_ids)))

    async def acopy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        await self._link.call(self._copy(str(source_thread_id), str(target_thread_id)))

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await self._link.call(self._prune(_several(thread_ids), strategy))

    async def aget_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        return await self._link.call(self._deltas(config, channels))

    # ---- the blocking methods

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        found = self._link.block(self._get(config))
        return self._loaded(found) if found else None

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        return map(self._loaded, self._link.block(self._list(config, filter, before, limit)))

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return self._link.block(self._put(config, checkpoint, metadata, new_versions))

    def put_writes(
        self,
        config: RunnableConfig,
        writes: Sequence[tuple[str, Any]],
        task_id: str,
        task_path: str = "",
    ) -> None:
        self._link.block(self._put_writes(config, writes, task_id, task_path))

    def delete_thread(self, thread_id: str) -> None:
        self.prune([thread_id], strategy="delete")

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        self._link.block(self._delete_runs(_several(run_ids)))

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        self._link.block(self._copy(str(source_thread_id), str(target_thread_id)))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        self._link.block(self._prune(_several(thread_ids), strategy))

    def get_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        return self._link.block(self._deltas(config, channels))

    # ---- serialization

    def _dump(self, value: Any) -> Value:
        is_list = type(value) is list
        return Value(is_list, [*map(self.serde.dumps_typed, value if is_list else [value])])

    def _load(self, value: Value) -> Any:
        items = [*map(self.serde.loads_typed, value.pieces)]
        return items if value.is_list else items[0]

    def _loaded(self, found: Found) -> CheckpointTuple:
        thread_id, (namespace, id), saved, writes = found
        checkpoint = self.serde.loads_typed(saved.body)
        checkpoint["channel_versions"] = dict(saved.versions)
        checkpoint["channel_values"] = {name: self._load(v) for name, v in saved.values.items()}
        return CheckpointTuple(
            _config(thread_id, namespace, id),
            checkpoint,
            self.serde.loads_typed(saved.metadata),
            _config(thread_id, namespace, saved.parent) if saved.parent else None,
            [(write.task, write.channel, self._load(write.value)) for write in writes],
        )

    # ---- what runs in the event loop of the mesh

    def _log(self, thread_id: str) -> ThreadLog:
        name, mesh = self._prefix + digest(thread_id), self._link.mesh
        if self._expiry:
            self._expiry.start(lambda each: ThreadLog(mesh, each).expire())
        log = self._logs.get(name)
        if log is None:
            log = self._logs[name] = ThreadLog(mesh, name, self._expiry)
        self._recent.pop(name, None)
        self._recent[name] = log
        if len(self._recent) > CACHED:
            del self._recent[next(iter(self._recent))]
        return log

    async def _all_logs(self) -> AsyncIterator[ThreadLog]:
        for name in await self._link.mesh.registers(self._prefix):
            yield self._logs.get(name) or ThreadLog(self._link.mesh, name, self._expiry)

    async def _get(self, config: RunnableConfig) -> Found | None:
        thread_id, namespace, id = _address(config)
        log = self._log(thread_id)

        def look(history: History) -> Found | None:
            if not namespace:
                log.turns.read(history, id)
            place = (namespace, id or history.newest(namespace) or "")
            if place in history.checkpoints:
                return _found(history, place)
            if id and history.has_gaps():  # after None, LangGraph would run from an empty state
                raise no_checkpoint(thread_id, id)
            return None

        found = await log.read(look)
        await log.renew()
        return found

    async def _list(
        self,
        config: RunnableConfig | None,
        filter: dict[str, Any] | None,
        before: RunnableConfig | None,
        limit: int | None,
    ) -> builtins.list[Found]:
        names = config.get("configurable", {}) if config else {}
        bound = get_checkpoint_id(before) if before else None

        def matches(place: Place, saved: Saved) -> bool:
            metadata = self.serde.loads_typed(saved.metadata) if filter else {}
            return (
                names.get("checkpoint_ns") in (None, place[0])
                and names.get("checkpoint_id") in (None, "", place[1])
                and all(metadata.get(name) == value for name, value in (filter or {}).items())
            )

        def look(history: History) -> builtins.list[Found]:
            places, ids = [*history.checkpoints], [id for _, id in history.checkpoints]
            if bound in ids:
                places = places[: ids.index(bound)]
            elif bound:
                places = [place for place in places if place[1] < bound]
            chosen = [each for each in places[::-1] if matches(each, history.checkpoints[each])]
            return [_found(history, place) for place in chosen[:limit]]

        if names.get("thread_id") is not None:
            return await self._log(str(names["thread_id"])).read(look)
        found = [each async for log in self._all_logs() for each in await log.read(look)]
        return sorted(found, key=lambda each: each[1][1], reverse=True)[:limit]

    async def _put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        thread_id, namespace, parent = _address(config)
        log, id = self._log(thread_id), checkpoint["id"]
        body: dict[str, Any] = dict(checkpoint)
        values, versions = body.pop("channel_values"), dict(body.pop("channel_versions"))
        saved = Saved(
            parent,
            self.serde.dumps_typed(body),
            self.serde.dumps_typed(get_checkpoint_metadata(config, metadata)),
            (metadata.get("parents") or {}).get(""),
            [*(metadata.get("counters_since_delta_snapshot") or ())],
            versions,
        )
        earlier = log.history.checkpoints.get((namespace, parent or ""))
        for channel, value in values.items():
            if (
                earlier
                and channel not in new_versions
                and channel in earlier.values
                and earlier.versions.get(channel, ()) == versions.get(channel)
            ):
                saved.values[channel] = earlier.values[channel]
            else:
                saved.values[channel] = self._dump(value)
        is_copy = metadata.get("source") == "fork"

        def edit(history: History) -> None:
            if namespace:
                log.turns.check_exists(history, thread_id)
            else:
                log.turns.check_put(history, thread_id, parent, id, is_copy)
            history.name(thread_id)
            history.put((namespace, id), saved)
            if self._keep is not None:
                history.prune(self._keep)

        await log.change(edit)
        if not namespace:
            log.turns.put(id)
        return _config(thread_id, namespace, id)

    async def _put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task: str, path: str
    ) -> None:
        thread_id, namespace, id = _address(config)
        log = self._log(thread_id)
        dumped = [
            Write(path, task, WRITES_IDX_MAP.get(channel, number), channel, self._dump(value))
            for number, (channel, value) in enumerate(writes)
        ]

        def edit(history: History) -> None:
            log.turns.check_exists(history, thread_id, id)
            history.name(thread_id)
            history.add_writes((namespace, id or ""), dumped)

        await log.change(edit)

    async def _prune(self, thread_ids: Sequence[str], strategy: str) -> None:
        if strategy not in ("keep_latest", "delete"):
            raise Invalid(f"invalid strategy={strategy!r}", 'pass "keep_latest" or "delete"')

        def edit(history: History) -> None:
            if strategy == "delete":
                history.drop({*history.checkpoints, *history.writes})
            else:
                history.prune(1)

        for thread_id in thread_ids:
            await self._log(thread_id).change(edit, compacts=True)

    async def _delete_runs(self, run_ids: Sequence[str]) -> None:
        def places(history: History) -> builtins.list[Place]:
            return [
                place
                for place, saved in history.checkpoints.items()
                if str(self.serde.loads_typed(saved.metadata).get("run_id")) in run_ids
            ]

        if run_ids:
            async for log in self._all_logs():
                if await log.read(places):
                    await log.change(lambda history: history.drop(places(history)), compacts=True)

    async def _copy(self, source: str, target: str) -> None:
        original = await self._log(source).read(History.compacted)

        def edit(history: History) -> None:
            history.name(target)
            history.copy_from(original)

        await self._log(target).change(edit, compacts=True)

    async def _deltas(
        self, config: RunnableConfig, channels: Sequence[str]
    ) -> dict[str, DeltaChannelHistory]:
        """As the base class does it, but with one read of the thread for all ancestors."""
        thread_id, namespace, id = _address(config)

        def collect(history: History, channel: str) -> DeltaChannelHistory:
            start = (namespace, id or history.newest(namespace) or "")
            found: DeltaChannelHistory = {"writes": []}
            for place in history.ancestors(start) if start in history.checkpoints else ():
                writes = [write for write in history.writes_of(place) if write.channel == channel]
                found["writes"][:0] = [(w.task, channel, self._load(w.value)) for w in writes]
                if channel in history.checkpoints[place].values:
                    found["seed"] = self._load(history.checkpoints[place].values[channel])
                    break
            return found

        return await self._log(thread_id).read(lambda h: {c: collect(h, c) for c in channels})
