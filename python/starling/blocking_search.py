"""The methods of the blocking client for similarity search."""

from __future__ import annotations

from collections.abc import Iterable

from .loop_thread import LoopThread
from .mesh import Mesh
from .search import Hit


class SyncSearch:
    """A base of SyncMesh, which defines the private members."""

    _mesh: Mesh

    @property
    def _loop(self) -> LoopThread:
        raise NotImplementedError

    def search(
        self,
        prefix: str,
        vector: Iterable[float],
        *,
        k: int = 10,
        where: str | None = None,
        exact: bool = False,
        with_vectors: bool = False,
    ) -> list[Hit]:
        """Finds the keys whose vectors are most similar to a vector. See Mesh.search."""
        return self._loop.run(
            self._mesh.search(
                prefix, vector, k=k, where=where, exact=exact, with_vectors=with_vectors
            )
        )

    def ensure_vector_index(
        self,
        prefix: str,
        dimensions: int,
        *,
        field: str = "embedding",
        metric: str = "cosine",
        index: str = "exact",
    ) -> None:
        """Adds a vector rule to the policy. See Mesh.ensure_vector_index."""
        self._loop.run(
            self._mesh.ensure_vector_index(
                prefix, dimensions, field=field, metric=metric, index=index
            )
        )
