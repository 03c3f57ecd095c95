"""Keeps the TLS connections of ended locks, so that the next lock needs no handshake."""

from __future__ import annotations

import asyncio

from .event_stream import EventStream

SPARE_MAX = 8


class SpareStreams:
    def __init__(self, loop: asyncio.AbstractEventLoop, idle_seconds: float) -> None:
        self._loop = loop
        self._idle_seconds = idle_seconds
        self._expiries: dict[EventStream, asyncio.TimerHandle] = {}

    def end(self, stream: EventStream, was_released: bool) -> None:
        """The node ends a chunked stream at the goodbye, and any other when it is closed.

        A proxy does not pass the goodbye on, so a stream is kept only if it ends in any case.
        """
        if not stream.is_idle:
            stream.say_goodbye()
        if not stream.is_chunked or not (stream.is_idle or was_released):
            stream.close()
            return
        if len(self._expiries) >= SPARE_MAX:
            self._close(next(iter(self._expiries)))
        self._expiries[stream] = self._loop.call_later(self._idle_seconds, self._close, stream)

    def take(self) -> EventStream | None:
        stream = next((each for each in reversed(self._expiries) if each.is_idle), None)
        if stream is not None:
            self._expiries.pop(stream).cancel()
            stream.reset()
        return stream

    def _close(self, stream: EventStream) -> None:
        self._expiries.pop(stream).cancel()
        stream.close()
