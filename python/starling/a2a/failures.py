"""Decides what a caller learns about a failure. Callers may be outside the operator's company.

A caller gets the cause of its own mistakes, and the reason that a handler gave on purpose. Other
texts may hold secrets, so they remain in the gateway's log or in the dead letter.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

from .. import named_errors as named
from ..adapters.extras import needs
from ..errors import Error, Invalid, NoQuorum, Overloaded, Refused, Unknown
from ..records import TaskInfo
from ..transport.local_node import log

with needs("a2a"):
    from a2a.utils import errors

REUSED = "the message id was already used with other content; give each message its own id"
TRANSIENT = (NoQuorum, Overloaded, Unknown)
_RETRYABLE = (*TRANSIENT, named.NodeClosed, named.NodeUnreachable, named.ValueUnavailable)

# These are Invalid or Refused, but only the gateway's operator can correct them.
_MISCONFIGURED = (
    named.AgentElsewhere,
    named.AgentMismatch,
    named.NotOwner,
    named.ScopeMissing,
    named.ServerUntrusted,
    named.TlsRequired,
    named.TokenExpired,
    named.TokenRefused,
    named.TokenRevoked,
)

# A node begins the reason with "failed: " if the worker asked for no retry, as Reject does.
# Starling's own workers also do that, with texts that the handler's author did not choose.
_DELIBERATE = re.compile(
    r"deadline: |failed: (?!"
    r"exit code \d|the result cannot be stored: "  # standard error, and an exception
    r"|invalid interrupt: |the question ['\"]|an answer violates its "  # of a served graph
    r")"
)


def public_reason(info: TaskInfo) -> str:
    """Returns the text of the status of a task that has ended."""
    if info.state == "dead" and not _DELIBERATE.match(info.why):
        return f"the task failed; the agent's operator can find the cause under its id {info.id}"
    return "" if info.state == "done" else info.why


def public_error(error: Exception) -> errors.A2AError:
    """Logs an error that the caller did not cause, and returns one without its text."""
    log.error("an A2A request failed: %s", error, exc_info=not isinstance(error, Error) and error)
    if isinstance(error, _RETRYABLE):
        return errors.InternalError(
            "unavailable: the gateway cannot reach enough of its mesh; repeat the same request "
            "later, with the same message id if it has one",
            {"retryable": "true"},
        )
    return errors.InternalError("the gateway failed; its operator can find the cause in its log")


@contextmanager
def as_a2a_errors() -> Iterator[None]:
    try:
        yield
    except errors.A2AError:
        raise
    except named.KeyDiffers:
        raise errors.InvalidParamsError(REUSED) from None
    except _MISCONFIGURED as error:
        raise public_error(error) from None
    except (Invalid, Refused, named.QuestionClosed) as error:
        raise errors.InvalidParamsError(error.message) from None
    except Exception as error:  # the SDK would send its text to the caller
        raise public_error(error) from None
