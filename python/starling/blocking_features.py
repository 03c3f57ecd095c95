"""The methods of the blocking client for features whose signatures must be repeated."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .features import FEATURE_SLOTS, WITHIN, FeatureHandler, FeatureValue
from .generics import UNTYPED, T, TypeOf
from .handlers import Handler
from .loop_thread import LoopThread
from .mesh import Mesh


class SyncFeatures:
    """A base of SyncMesh, which defines the private members."""

    _mesh: Mesh

    @property
    def _loop(self) -> LoopThread:
        raise NotImplementedError

    def _registering(self, decorator: Callable[[Handler], Handler]) -> Callable[[Handler], Handler]:
        raise NotImplementedError

    def feature(
        self,
        name: str,
        *,
        version: int = 1,
        fingerprint: str | None = None,
        slots: int = FEATURE_SLOTS,
        limit: float | None = None,
    ) -> Callable[[FeatureHandler], FeatureHandler]:
        """Defines a feature and serves it. See Mesh.feature."""
        decorator: Callable[[Any], Any] = self._mesh.feature(
            name, version=version, fingerprint=fingerprint, slots=slots, limit=limit
        )
        return self._registering(decorator)

    def get_feature(
        self,
        name: str,
        subject: str,
        *,
        max_age: float | None = None,
        within: float = WITHIN,
        or_stale: bool = False,
        type: TypeOf[T] | None = UNTYPED,
    ) -> FeatureValue[T]:
        """Returns the value of a feature. See Mesh.get_feature."""
        return self._loop.run(
            self._mesh.get_feature(
                name, subject, max_age=max_age, within=within, or_stale=or_stale, type=type
            )
        )
