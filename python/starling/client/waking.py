"""Waking suspended tasks, so that new code can change what they wait for."""

from __future__ import annotations

from ..errors import Invalid
from ..transport.session import Session
from ..transport.wire import path_of

WAKE_WITHIN = 30.0  # seconds that a page of tasks may take


class Waking(Session):
    """Wakes suspended tasks."""

    async def wake(self, id: str | None = None, *, skill: str | None = None) -> list[str]:
        """Runs the handler of a suspended task again, although none of its waits has ended.

        Use it after a deploy that corrects a wait, such as the type of an event. With unchanged
        code, the task waits again. It keeps its events, answers, wake times and attempts.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            skill: Instead of `id`: wakes all suspended tasks of this skill.

        Returns:
            The ids of the woken tasks. A task that is running, has not started, awaits its check
            or has ended is not woken.

        Raises:
            NotFound: The mesh has no task with this id.
            NoQuorum: The voters have not woken a task in time. The call can be repeated.
        """
        if (id is None) == (skill is None) or not (id or skill):
            raise Invalid("wake() needs either the id of a task, or skill=")
        path = path_of("tasks", id, "wake") if id else path_of("skills", skill or "", "wake")
        woken: list[str] = []
        fields: dict[str, str] = {}
        while True:
            page = await self._node.call("POST", path, fields, safe=True, waits=WAKE_WITHIN)
            woken += page["items"]
            if not page["more"]:
                return woken
            fields = {"after": page["last"]}
