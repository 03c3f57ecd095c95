"""The world outside the mesh, which the test fakes with books.py, and what all agents share."""

import asyncio
import logging

import starling

EXPERT, OPTIONS, LIMIT, SPARE = "staff", ["yes", "no"], "budget", "spare"
PATIENT = {"attempts": 20, "backoff_max": 1}
ON_DISK = "x" * 1100  # a smaller value stays in memory under any policy


class InterferenceError(Exception):
    """Another agent changed the fields of an act, which therefore wrote nothing."""


# The errors after which the manual tells a client to repeat its call with the same id.
PASSING = (
    starling.NoQuorum, starling.Unknown, starling.NoNode, starling.NodeUnreachable,
    starling.Overloaded, starling.ShareUsed, starling.Lost, starling.ValueUnavailable,
    TimeoutError, InterferenceError,
)


def note(entry, *values):
    """Takes no time."""


async def outside(entry, *values):
    """Takes a moment."""


def outside_blocking(entry, *values):
    """The same, for a handler in a thread."""


async def persist(call, *arguments, **keywords):
    while True:
        try:
            return await call(*arguments, **keywords)
        except PASSING:
            await asyncio.sleep(0.3)


class Alarm(logging.Handler):
    """Retries would hide an error that no fault explains, so it fails the run."""

    def emit(self, record):
        print(record.getMessage())
        if " is stopped: " in record.getMessage():
            note("stops", record.getMessage())
        error = record.exc_info[1] if record.exc_info else None
        if isinstance(error, starling.NeedsKey) and "stepless" in record.getMessage():
            return
        if record.name == "asyncio" or not (error is None or is_expected(error)):
            note("fail", f"an agent logged {record.getMessage()}: {error!r}")


def is_expected(error):
    if isinstance(error, ExceptionGroup):
        return all(map(is_expected, error.exceptions))
    return isinstance(error, (*PASSING, ConnectionError))


def load():
    logging.getLogger().addHandler(Alarm(logging.WARNING))
    return note("load")
