"""Passing unfinished tasks to another build of their handler."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from ..errors import Failed, Invalid
from ..records import Document
from ..transport.session import Session
from ..transport.wire import given, path_of, query_of

ACCEPT_WITHIN = 30.0  # seconds for the node to list the tasks and store the acceptance


@dataclass(slots=True)
class StrandedTasks:
    """The unfinished tasks of a skill that no attached worker may continue."""

    skill: str
    tasks: int
    builds: list[str]  # that own them
    command: str  # that passes them on


class Accepting(Session):
    """Finds and accepts the tasks of other builds."""

    async def accept_tasks(
        self,
        id: str | None = None,
        *,
        skill: str | None = None,
        add: Iterable[str] = (),
        drop: Iterable[str] = (),
        rename: Mapping[str, str] | None = None,
        reuse: Iterable[str] = (),
        from_builds: Iterable[str] = (),
        to: str | None = None,
        agent: str | None = None,
        revision: str | None = None,
        afresh: bool = False,
    ) -> int:
        """Lets another build continue a task, or all unfinished tasks of a skill.

        A task belongs to the build that last recorded for it. In the names of steps and waits, `*`
        matches any text, and an unnamed subtask has the name of its skill.

        Args:
            id: The `id` of a TaskInfo, or the `id=` that the task was offered with.
            skill: Instead of `id`: the skill whose tasks are accepted.
            add: New calls that may begin before the run has reached all recorded ones.
            drop: Recorded calls that the new code leaves out, or makes again in another form.
            rename: The new name of each recorded call that has one.
            reuse: Recorded calls whose outcomes the new code takes, although its calls differ.
            from_builds: Only the tasks of these builds. The default is all builds of the agent.
            to: The new build. The default is the newest attached one with the same agent name.
            agent, revision: The agent name and revision of a build `to` that is not attached.
            afresh: With `id`: the next run discards the task's records, and repeats their effects.
                Any worker may make it, unless `to` or `agent` says which.

        Returns:
            The number of tasks.

        Raises:
            NotFound: The mesh has no such task, or no attached build to pass it to.
            Failed: A node did not respond, so some builds may be missing. Repeat the call.
        """
        if (id is None) == (skill is None) or not (id or skill):
            raise Invalid("accept_tasks() needs either the id of a task, or skill=")
        fields: Document = given(to=to, agent=agent, revision=revision, rename=dict(rename or {}))
        fields |= {"afresh": afresh} if afresh else {}
        for name, each in {"add": add, "drop": drop, "reuse": reuse, "from": from_builds}.items():
            fields[name] = [each] if isinstance(each, str) else list(each)
        path = path_of("tasks", id, "accept") if id else path_of("skills", skill or "", "accept")
        done = await self._node.call("POST", path, fields, safe=True, waits=ACCEPT_WITHIN)
        return int(_complete(done, "yes")["tasks"])

    async def stranded_tasks(self, skill: str | None = None) -> list[StrandedTasks]:
        """Counts the unfinished tasks, also sleeping ones, that wait for an acceptance.

        Args:
            skill: Only this skill.

        Raises:
            Failed: A node did not respond, so the counts would be incomplete.
        """
        path = "/v1/stranded" + query_of(given(skill=skill))
        found = _complete(await self._node.call("GET", path, waits=ACCEPT_WITHIN), "no")["items"]
        return [StrandedTasks(x["skill"], x["tasks"], x["builds"], x["command"]) for x in found]


def _complete(answer: Document, changed: str) -> Document:
    if answer.get("partial"):
        raise Failed(
            "the list of tasks may be incomplete, because a node did not respond",
            "check starling members, and repeat the call",
            changed=changed,
        )
    return answer
