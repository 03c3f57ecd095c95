"""Schedules: the mesh offers a task at each due time of a cron expression or an interval."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from .client.offers import Prefer
from .durations import Duration
from .records import Document, TaskInfo, seconds, time_of
from .transport.session import Session
from .transport.wire import duration_field, given, milliseconds, not_a_string, path_of


@dataclass(slots=True, repr=False)
class ScheduleInfo:
    """The definition and the state of a schedule."""

    name: str
    skill: str
    data: Any  # the payload of each task
    cron: str | None
    tz: str | None  # the time zone of `cron`
    every: float | None  # seconds, if it has no `cron`
    paused: bool
    next: datetime | None  # the next due time; None during a pause
    last: datetime | None  # the due time of the latest task
    last_task: str | None  # the key of that task, for mesh.task() and mesh.result()
    runs: int  # tasks that it has made
    skipped: int  # due times at which the previous task was unfinished
    missed: int  # due times in an outage, and those whose task was refused
    error: str | None  # why the latest task was refused
    document: Document = field(default_factory=dict, compare=False)

    @classmethod
    def of(cls, document: Document) -> ScheduleInfo:
        return cls(
            document["name"],
            document["skill"],
            document["payload"],
            document["cron"],
            document["tz"],
            seconds(document["every_ms"]),
            document["paused"],
            time_of(document["next_at"]),
            time_of(document["last_at"]),
            document["last_task"],
            document["runs"],
            document["skipped"],
            document["missed"],
            document["error"],
            document,
        )

    def __repr__(self) -> str:
        when = f"{self.cron} {self.tz}" if self.cron else f"every {self.every:g} s"
        state = "paused" if self.paused else f"next {self.next}"
        return f"<schedule {self.name}: {self.skill}, {when}, {state}>"


class Schedules(Session):
    """Repeated tasks. The mesh stores a schedule, so it outlives the agent that set it."""

    async def schedule(
        self,
        name: str,
        skill: str,
        data: Any = None,
        *,
        cron: str | None = None,
        tz: str | None = None,
        every: Duration | None = None,
        overlap: Literal["skip", "allow"] = "skip",
        catch_up: Duration | None = None,
        within: Duration | None = None,
        require: str | None = None,
        prefer: Prefer = None,
        priority: int | None = None,
        attempts: int | None = None,
        run_limit: Duration | None = None,
    ) -> ScheduleInfo:
        """Creates a schedule, or replaces its definition. The same definition changes nothing.

        Args:
            name: The name of the schedule.
            skill: The skill that a worker needs.
            data: The payload of each task, up to 32 KiB.
            cron: A cron expression of five fields, such as "30 2 * * *".
            tz: The time zone of `cron`, such as "Europe/Berlin". The default is UTC.
            every: Instead of `cron`, an interval in whole seconds.
            overlap: With "skip", a due time makes no task while the previous one is unfinished.
            catch_up: After an outage, the latest due time still runs if it is younger than this
                many seconds. The default is an hour.
            within, require, prefer, priority, attempts, run_limit: For each task, as in offer().

        Raises:
            ScheduleMalformed: The name, the times or the payload are invalid.
            ZoneUnknown: The node's machine does not have the time zone.
            NoQuorum: A quorum of voters is not reachable.
        """
        if tz is not None and not isinstance(tz, str):
            raise not_a_string("time zone", tz)
        fields = {"skill": skill, "payload": data, "agent": self.agent} | given(
            cron=cron,
            tz=tz,
            every_ms=None if every is None else milliseconds("every", every),
            overlap=overlap,
            catch_up_ms=None if catch_up is None else milliseconds("catch_up", catch_up),
            deadline_ms=None if within is None else max(1, milliseconds("within", within)),
            require=require,
            prefer=dict(prefer) if isinstance(prefer, Mapping) else prefer,
            priority=priority,
            attempts=attempts,
            run_limit_ms=duration_field("run_limit", run_limit),
        )
        path = path_of("schedules", name)
        return ScheduleInfo.of(await self._node.call("POST", path, fields, safe=True))

    async def unschedule(self, name: str) -> None:
        """Removes a schedule. The tasks that it has made go on.

        Args:
            name: The name of the schedule.

        Raises:
            ScheduleMissing: There is no such schedule.
        """
        await self._node.call("DELETE", path_of("schedules", name))

    async def schedule_info(self, name: str) -> ScheduleInfo:
        """Reads a schedule from a quorum.

        Args:
            name: The name of the schedule.

        Raises:
            ScheduleMissing: There is no such schedule.
        """
        return ScheduleInfo.of(await self._node.call("GET", path_of("schedules", name)))

    async def schedules(self, prefix: str = "") -> list[ScheduleInfo]:
        """Returns the schedules in this node's replica, in the order of their names.

        Args:
            prefix: Only schedules whose names start with this.
        """
        found: list[ScheduleInfo] = []
        async for page in self._pages("/v1/schedules", prefix=prefix):
            found += map(ScheduleInfo.of, page["items"])
        return found

    async def pause_schedule(self, name: str) -> ScheduleInfo:
        """Stops a schedule from offering tasks. Due times during the pause are not counted.

        Args:
            name: The name of the schedule.
        """
        path = path_of("schedules", name, "pause")
        return ScheduleInfo.of(await self._node.call("POST", path, safe=True))

    async def resume_schedule(self, name: str) -> ScheduleInfo:
        """Continues a paused schedule with its next due time.

        Args:
            name: The name of the schedule.
        """
        path = path_of("schedules", name, "resume")
        return ScheduleInfo.of(await self._node.call("POST", path, safe=True))

    async def run_schedule(self, name: str) -> TaskInfo:
        """Offers one more task of a schedule now, also during a pause.

        Args:
            name: The name of the schedule.

        Returns:
            The stored task. Pass its `id` to result() to wait for it.

        Raises:
            ScheduleBusy: The schedule skips overlaps, and its previous task is unfinished.
        """
        return TaskInfo.of(await self._node.call("POST", path_of("schedules", name, "run")))
