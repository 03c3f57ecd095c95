"""The methods of the blocking client that hold something for a `with` block."""

from __future__ import annotations

from collections.abc import Iterable

from .blocking_parts import SyncAct, SyncClaim, SyncLease
from .limits import Amount, SyncHold
from .loop_thread import LoopThread
from .mesh import Mesh
from .watches import LeaseInfo


class SyncHolds:
    """Acts, claims, reservations and leases of a SyncMesh."""

    _mesh: Mesh

    @property
    def _loop(self) -> LoopThread:
        raise NotImplementedError

    def act(self, key: str, what: str, *, within: float = 30.0) -> SyncAct:
        """Opens an exclusive section on a strict key, for a `with` block. See Mesh.act."""
        return SyncAct(self._mesh.act(key, what, within=within), self._loop)

    def claim(
        self,
        patterns: str | Iterable[str],
        *,
        reason: str = "",
        project: str = "",
        under: str = "",
    ) -> SyncClaim:
        """Takes an advisory lock on paths, for a `with` block. See Mesh.claim."""
        claim = self._mesh.claim(patterns, reason=reason, project=project, under=under)
        return SyncClaim(claim, self._loop)

    def reserve(
        self,
        limit: str,
        amount: Amount,
        *,
        id: str | None = None,
        term: float = 600.0,
        unit: str | None = None,
    ) -> SyncHold:
        """Reserves an amount of a limit, for a `with` block. See Mesh.reserve."""
        return SyncHold(self._mesh.reserve(limit, amount, id=id, term=term, unit=unit), self._loop)

    def lease(
        self,
        name: str,
        *,
        term: float = 10.0,
        within: float = 0.0,
        holder: str | None = None,
        timeout_ms: int | None = None,
        term_ms: int | None = None,
    ) -> SyncLease:
        """Holds a lease while a `with` block runs. See Mesh.lease."""
        lease = self._mesh.lease(
            name, term=term, within=within, holder=holder, timeout_ms=timeout_ms, term_ms=term_ms
        )
        return SyncLease(lease, self._loop, self._lease_info)

    def _lease_info(self, name: str) -> LeaseInfo:
        return self._loop.run(self._mesh.lease_info(name))
