"""The overloads of Mesh.offer, for the blocking client."""

from __future__ import annotations

from abc import abstractmethod
from typing import Any, Literal, Unpack, overload

from ..blocking_task import AnyTaskFirst
from ..mesh import Mesh
from ..records import TaskInfo
from .generics import UNTYPED, T, TypeOf
from .handler_types import D, DataFirst, NoData, Payload, Unsolved
from .loop_thread import LoopThread
from .offers import OfferOptions


class SyncOffers:
    """A part of SyncMesh."""

    _mesh: Mesh

    @property
    @abstractmethod
    def _loop(self) -> LoopThread: ...

    @overload
    def offer(
        self,
        skill: str,
        data: Any = None,
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    def offer(
        self, skill: str, data: Any = None, *, wait: Literal[False], **options: Unpack[OfferOptions]
    ) -> TaskInfo: ...

    @overload
    def offer(
        self, skill: str, data: Any = None, *, wait: bool, **options: Unpack[OfferOptions]
    ) -> Any: ...

    @overload
    def offer(
        self,
        skill: AnyTaskFirst[D, T],
        data: Payload[D, Unsolved],
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    def offer(
        self,
        skill: DataFirst[D, T],
        data: Payload[D, Unsolved],
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    def offer(
        self,
        skill: NoData[T] | AnyTaskFirst[None, T],
        data: None = None,
        *,
        returns: TypeOf[T] | None = UNTYPED,
        wait: Literal[True] = True,
        **options: Unpack[OfferOptions],
    ) -> T: ...

    @overload
    def offer(
        self,
        skill: AnyTaskFirst[D, Any],
        data: Payload[D, Unsolved],
        *,
        wait: Literal[False],
        **options: Unpack[OfferOptions],
    ) -> TaskInfo: ...

    @overload
    def offer(
        self,
        skill: DataFirst[D, Any],
        data: Payload[D, Unsolved],
        *,
        wait: Literal[False],
        **options: Unpack[OfferOptions],
    ) -> TaskInfo: ...

    @overload
    def offer(
        self,
        skill: NoData[Any] | AnyTaskFirst[None, Any],
        data: None = None,
        *,
        wait: Literal[False],
        **options: Unpack[OfferOptions],
    ) -> TaskInfo: ...

    def offer(self, *args: Any, **options: Any) -> Any:
        return self._loop.run(self._mesh.offer(*args, **options))
