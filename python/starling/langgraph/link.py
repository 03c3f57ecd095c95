"""Runs calls in the event loop of a mesh, for blocking and asyncio callers in any thread."""

from __future__ import annotations

import asyncio
import base64
import hashlib
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from ..blocking import SyncMesh
from ..errors import Invalid
from ..mesh import Mesh
from ..named_errors import KeyMissing
from ..steps import step_ids

T = TypeVar("T")

STEPS_MAX = 256  # of one write


def digest(text: str) -> str:
    """Returns 16 characters that stand for any text in a segment of a key."""
    hashed = hashlib.blake2b(text.encode(errors="surrogatepass"), digest_size=12)
    return base64.urlsafe_b64encode(hashed.digest()).decode()


def checked_prefix(prefix: str) -> str:
    if not (isinstance(prefix, str) and prefix.endswith("/") and len(prefix.encode()) <= 64):
        raise Invalid(f"invalid prefix={prefix!r}", 'pass up to 64 bytes that end with "/"')
    return prefix


async def discard(mesh: Mesh, keys: list[str]) -> None:
    """Deletes keys, which another client may be deleting too."""
    for at in range(0, len(keys), STEPS_MAX):
        batch = keys[at : at + STEPS_MAX]
        try:
            await mesh.write([("delete", key) for key in batch])
        except KeyMissing:
            for key in batch:
                with suppress(KeyMissing):
                    await mesh.delete(key)


async def _outside_steps(work: Coroutine[Any, Any, T]) -> T:
    """A repeated step stores other checkpoints and items, so none of its writes may be skipped."""
    with step_ids.inside(""):
        return await work


class Link:
    """LangGraph calls blocking and asyncio methods of one object, whichever client it has."""

    def __init__(self, client: Mesh | SyncMesh) -> None:
        if not isinstance(client, Mesh | SyncMesh):
            raise TypeError(f"expected the result of connect() or connect_sync(): {client!r:.60}")
        self._client = client
        self.mesh = client._mesh if isinstance(client, SyncMesh) else client

    def _loop(self) -> asyncio.AbstractEventLoop:
        client = self._client
        return client._loop._loop if isinstance(client, SyncMesh) else client._node._loop

    async def call(self, work: Coroutine[Any, Any, T]) -> T:
        loop, work = self._loop(), _outside_steps(work)
        if loop is asyncio.get_running_loop() or not loop.is_running():
            return await work  # the mesh reports a loop that has ended
        return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, loop))

    def block(self, work: Coroutine[Any, Any, T]) -> T:
        if isinstance(self._client, SyncMesh):
            return self._client._loop.run(_outside_steps(work))
        loop, current = self._loop(), None
        with suppress(RuntimeError):
            current = asyncio.get_running_loop()
        if loop is current or not loop.is_running():
            work.close()
            raise Invalid(
                "a blocking call of LangGraph would wait for the event loop of its mesh forever",
                "await the asyncio method, such as ainvoke(), or use starling.connect_sync()",
            )
        return asyncio.run_coroutine_threadsafe(_outside_steps(work), loop).result()
