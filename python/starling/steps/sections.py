"""A section is a step whose function is treated like a handler: the tool call of a durable agent.

The names of its calls begin with its own, because a tool uses the same names each time that the
model calls it. While it awaits a wait, the run can be suspended, and the function then runs again.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from ..codec.values import well_formed
from .delivery import Call, Delivery
from .enclosing import enclosing_step

if TYPE_CHECKING:
    from .step_log import StepLog


def in_section(log: object, name: str) -> str:
    """The full name of a call."""
    name, inside = well_formed(name), enclosing_step()
    step = inside[1] if inside and inside[0] is log else None
    while step is not None and not step.is_section:
        step = step.inside
    return f"{step.name}/{name}" if step and name and isinstance(name, str) else name


def name_of_wait(log: StepLog, name: str) -> str:
    """A tool call that is not a section has its own waits too.

    Its steps keep the task's names, because released programs pay with their keys.
    """
    name, inside = well_formed(name), enclosing_step()
    step = tool = inside[1] if inside and inside[0] is log else None
    while tool is not None and not tool.is_tool:
        tool = tool.inside
    if not (step and tool and name and isinstance(name, str)):
        return in_section(log, name)
    own = f"{tool.name}/{name}"
    if tool.is_section or log.has_begun(own) or not log.has_begun(name):
        return own
    # Earlier releases gave the wait the task's name.
    began_in = (log.noted("began", name) or {}).get("inside")
    return name if began_in == step.name or not (began_in or log.has_used(name)) else own


def name_of_reservation(name: str) -> str:
    """A tool call may reserve, and all its tries share the reservation.

    That is what a block around the step would do, so the node is not told that it is inside.
    """
    inside = enclosing_step()
    is_in_tool = inside and inside[1].is_tool and name and isinstance(name, str)
    return f"{inside[1].name}/{name}" if inside and is_in_tool else name


def given_name(name: str) -> str:
    """Reverses in_section(). A section has an automatic name."""
    return re.sub(r"^.*?-[0-9a-f]{16}-\d+/", "", name)


def working_steps(delivery: Delivery, *, of_tools: bool = False) -> set[Call]:
    """The running steps and saves that prevent a suspension.

    With `of_tools`, any tool call that awaits a wait is left out, as a section is.
    """
    working = set(delivery.running)
    if of_tools or any(call.is_section for call in working):
        for wait in (call for call in delivery.open.values() if call.kind != "step"):
            step = wait.inside
            while step is not None and (step.is_section or (of_tools and step.is_tool)):
                working.discard(step)
                step = step.inside
    return working
