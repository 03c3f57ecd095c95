"""Schedules on three real nodes, and their due times compared with zoneinfo."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

import pytest

import starling
from starling.testing import FakeTask, PrivateMesh

NEVER_SOON = "0 0 29 2 */7"  # 29 February on a Sunday


async def test_a_schedule_outlives_its_creator_and_names_each_due_time(dev: PrivateMesh) -> None:
    tasks: asyncio.Queue[starling.Task[Any]] = asyncio.Queue()
    async with dev.connect("worker", node=3) as worker:

        @worker.skill("tick")
        async def tick(data: Any, task: starling.Task[Any]) -> None:
            tasks.put_nowait(task)

        async with dev.connect("ann") as ann, dev.connect("bob", node=2) as bob:
            await ann.schedule("a/tick", "tick", {"n": 1}, every=1, overlap="allow")
            await bob.schedule("a/tick", "tick", {"n": 1}, every=1, overlap="allow")
        first, second = await tasks.get(), await tasks.get()
        await worker.unschedule("a/tick")
        assert first.scheduled_at != second.scheduled_at
        assert first.key == f"starling/schedule/a/tick/{first.scheduled_at:%Y-%m-%dT%H:%M:%SZ}"
        assert (first.data, first.agent) == ({"n": 1}, "ann")
        assert (await worker.task(first.id)).scheduled_at == first.scheduled_at
        assert (await worker.offer("tick", wait=False)).scheduled_at is None
        with pytest.raises(starling.ScheduleMissing):
            await worker.schedule_info("a/tick")


def test_a_paused_schedule_runs_on_request_but_not_twice_at_once(dev: PrivateMesh) -> None:
    with dev.connect_sync() as mesh:
        made = mesh.schedule("rare", "unserved", cron=NEVER_SOON, tz="Asia/Tokyo", priority=3)
        assert (made.tz, made.every, made.last, made.runs) == ("Asia/Tokyo", None, None, 0)
        assert mesh.pause_schedule("rare").next is None
        task = mesh.run_schedule("rare")
        with pytest.raises(starling.ScheduleBusy, match=task.key):
            mesh.run_schedule("rare")
        assert mesh.task(task.id).document["offer"]["priority"] == 3
        mesh.cancel(task.id)
        resumed = mesh.resume_schedule("rare")
        assert (resumed.next, resumed.last_task, resumed.runs) == (made.next, task.key, 1)
        assert mesh.schedules("rar") == [resumed]
        mesh.unschedule("rare")


async def test_a_reserved_name_is_refused(dev: PrivateMesh) -> None:
    async with starling.connect() as mesh:
        with pytest.raises(starling.ScheduleMalformed, match="reserved"):
            await mesh.schedule("starling/schedule/x", "report", every=60)


@pytest.mark.parametrize(
    ("options", "error", "text"),
    [
        ({}, starling.ScheduleMalformed, "neither"),
        ({"every": 1.5}, starling.ScheduleMalformed, "1500 ms"),
        ({"every": 60, "tz": "Asia/Tokyo"}, starling.ScheduleMalformed, "no effect"),
        ({"every": 60, "data": "x" * 33_000}, starling.ScheduleMalformed, "32 KiB"),
        ({"every": 60, "require": "("}, starling.ConditionMalformed, "require"),
        ({"every": 60, "overlap": "queue"}, starling.Invalid, "skip or allow"),
        ({"cron": "0 24 * * *"}, starling.ScheduleMalformed, "hour"),
        ({"cron": "@daily", "tz": "Mars/Olympus"}, starling.ZoneUnknown, "Mars/Olympus"),
        ({"cron": "@daily", "tz": "Europe"}, starling.ZoneUnknown, "Europe"),
    ],
)
async def test_an_invalid_schedule_is_refused_with_its_cause(
    dev: PrivateMesh, options: dict[str, Any], error: type[Exception], text: str
) -> None:
    async with dev.connect() as mesh:
        with pytest.raises(error, match=text):
            await mesh.schedule("invalid", "work", **options)


def test_commands_set_list_and_remove_a_schedule(dev: PrivateMesh) -> None:
    def output(*words: str) -> str:
        done = dev.run(*words, "--node", "1")
        assert done.returncode == 0, done.stderr
        return done.stdout

    assert "every 366d" in output("schedule", "set", "cli", "unserved", "7", "--every", "366d")
    assert "paused" in output("schedule", "pause", "cli")
    task = json.loads(output("schedule", "run", "cli", "--json"))
    assert f"scheduled at {task['scheduled_at']}" in output("task", "show", task["id"])
    assert f"last task {task['key']}" in output("schedule", "show", "cli")
    assert output("schedule", "ls", "cli").split()[-3:] == ["1", "0", "0"]
    assert "next" in output("schedule", "resume", "cli")
    output("schedule", "rm", "cli")
    output("task", "cancel", task["id"])
    assert output("schedule", "ls", "cli") == "no schedules\n"


def first_moment_at(local: datetime, zone: ZoneInfo) -> datetime:
    """When the clocks of the zone first show this time or a later one."""
    moment = min(local.replace(tzinfo=zone, fold=fold).astimezone(UTC) for fold in (0, 1))
    while moment.astimezone(zone).replace(tzinfo=None) < local:
        moment += timedelta(minutes=1)
    return moment


@pytest.mark.parametrize(
    "name",
    [
        "Europe/Berlin",
        "Europe/Dublin",  # its daylight saving is negative
        "America/Santiago",  # changes at 24:00, in the southern hemisphere
        "America/Nuuk",  # changes at -1:00
        "Australia/Lord_Howe",  # changes by half an hour
        "Asia/Kathmandu",
    ],
)
def test_due_times_agree_with_zoneinfo(dev: PrivateMesh, name: str) -> None:
    start = datetime(datetime.now(UTC).year + 1, 1, 1, tzinfo=UTC)
    options = ("--tz", name, "--from", f"{start:%Y-%m-%dT%H:%M:%SZ}", "--count", "3700")
    printed = dev.run("schedule", "next", "15,45 23,0-3 * * *", *options).stdout.split()
    moments = {
        first_moment_at(
            datetime(start.year, 1, 1, hour, minute) + timedelta(days=day), ZoneInfo(name)
        )
        for day in range(-1, 380)
        for hour in (23, 0, 1, 2, 3)
        for minute in (15, 45)
    }
    expected = sorted(each for each in moments if each > start)[:3700]
    assert [datetime.fromisoformat(each) for each in printed] == expected


def test_a_fake_task_has_the_given_due_time() -> None:
    due = datetime(2027, 3, 28, 1, tzinfo=UTC)
    assert (FakeTask(1, scheduled_at=due).scheduled_at, FakeTask(1).scheduled_at) == (due, None)
