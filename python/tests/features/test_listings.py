"""Filters and counts of tasks, prefixes of keys, rules and the search, against real nodes."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest
from mesh import await_true

import starling
from starling.testing import PrivateMesh

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
POLICY = {
    "records": {
        "order/": {"strict": True, "owners": {"total": "billing"}},
        "stock/eu/": {"strict": False, "conflicts": {"merge": "min"}},
    }
}


def command(*words: str) -> subprocess.CompletedProcess[str]:
    program = os.environ.get("STARLING_PROGRAM", "starling")
    return subprocess.run([program, *words, "--timeout", "60s"], capture_output=True, text=True)


def told(*words: str) -> Any:
    return json.loads(command(*words, "--json").stdout)


@pytest.fixture(scope="module")
def mesh() -> Iterator[starling.SyncMesh]:
    with PrivateMesh(1) as private, private.as_default():
        with starling.connect_sync("shop", timeout=60) as client:
            client.request("PUT", "/v1/state/starling/policy", {"value": POLICY})
            client.skill("echo")(lambda payload: payload)
            yield client


def offer(mesh: starling.SyncMesh, skill: str, **fields: Any) -> str:
    time.sleep(0.002)  # offers in one millisecond are ordered by id
    return str(mesh.request("POST", "/v1/tasks", {"skill": skill, **fields})["id"])


def test_tasks_are_filtered_counted_and_listed_newest_first(mesh):
    ids = [offer(mesh, "pack", key=f"box-{n}", agent="ann") for n in range(5)]
    traced = offer(mesh, "pack", agent="bob", trace=TRACE)
    mesh.cancel(ids[1])
    await_true(
        lambda: mesh.task_counts(skill="pack") == starling.TaskCounts(5, 0, 0, 0, 0, 0, 1, 6, True)
    )

    assert [task.id for task in mesh.tasks(agent="ann", newest=3)] == ids[:1:-1]
    assert [task.id for task in mesh.tasks(agent="ann")] == sorted(ids)
    assert [task.id for task in mesh.tasks(trace=TRACE)] == [traced]
    assert [task.id for task in mesh.tasks(["dead", "cancelled"], text="BOX-")] == [ids[1]]
    assert len(mesh.tasks(skill="pack", node=mesh.status().name)) == 6
    page = mesh.request("GET", "/v1/tasks?state=cancelled&max=1")
    assert [task["id"] for task in page["items"]] == [ids[1]]
    assert not page["more"]
    assert page["items"][0]["finished_at"]

    listed = told("task", "ls", "--skill", "pack", "--limit", "2")["items"]
    assert [task["id"] for task in listed] == [traced, ids[4]]
    assert told("task", "count", "--agent", "ann")["waiting"] == 4


@pytest.mark.parametrize(("size", "is_kept"), [(16384, True), (16385, False)])
def test_a_done_task_keeps_a_short_payload(mesh, size, is_kept):
    task = offer(mesh, "echo", payload="x" * size, wait=True)
    await_true(lambda: mesh.task(task).document["payload_gone"] != is_kept)
    shown = mesh.task(task)
    assert shown.state == "done"
    assert shown.worker == "shop"
    assert shown.document["offer"]["payload"] == ("x" * size if is_kept else None)


def test_prefixes_count_the_keys_that_a_listing_shows(mesh):
    for key in ("stock/eu/b", "stock/eu/gone", "stock/flat", "stock/us/a", "order/1"):
        mesh.set(key, 1)
    mesh.set("order/gone", 1)
    for key in ("stock/eu/gone", "order/gone"):
        mesh.request("DELETE", f"/v1/state/{key}")
    for element in "xyz":
        mesh.insert("stock/eu/a", element)  # a set is one key
    mesh.request("POST", "/v1/limits/hidden", {"amount": 1})

    top = {each.prefix: (each.keys, each.exact, each.strict) for each in mesh.prefixes()}
    assert top["stock/"] == (4, True, False)
    assert top["order/"] == (1, True, True)
    assert top["starling/"][0] == sum(each.key.startswith("starling/") for each in mesh.ls())
    names, page = [], {"more": True, "last": ""}
    while page["more"]:
        page = mesh.request(
            "GET", f"/v1/state?prefix=stock/&delimiter=/&max=1&after={page['last']}"
        )
        names.append(
            [each.get("key") or each["prefix"] for each in page["items"] + page["prefixes"]]
        )
    assert names == [["stock/eu/"], ["stock/flat"], ["stock/us/"]]
    assert command("prefixes", "stock/", "-o", "name").stdout.split() == ["stock/eu/", "stock/us/"]
    assert told("prefixes", "stock/")["other_keys"] == 1


def test_the_rule_of_a_key_is_that_of_its_longest_prefix(mesh):
    rule = mesh.key_rule("order/17")
    assert (rule.prefix, rule.strict, rule.field_owners) == ("order/", True, {"total": "billing"})
    assert mesh.key_rule("stock/eu/").merge == "min"
    assert mesh.key_rule("stock/us/a").prefix is None
    assert "owner of total" in command("rule", "order/17").stdout


def test_find_returns_each_kind_and_no_reserved_key(mesh):
    for key in ("heron", "bird/heron-1", "bird/grey/Heron"):
        mesh.set(key, 1)
    task = offer(mesh, "feed", key="heron-food", trace="heron-trace")
    mesh.request("POST", "/v1/limits/heron-budget", {"amount": 1})
    mesh.request("POST", "/v1/questions", {"id": "q-find", "question": "Release the heron?"})
    wanted = [("key", "heron"), ("key", "bird/heron-1"), ("key", "bird/grey/Heron")]
    wanted += [("task", task), ("question", "q-find"), ("limit", "heron-budget")]
    wanted += [("trace", "heron-trace")]
    await_true(lambda: [(each.kind, each.id) for each in mesh.find("heron")] == wanted)

    status = mesh.status()
    assert ("node", status.id) in [(each.kind, each.id) for each in mesh.find(status.name)]
    await_true(lambda: ("agent", "shop") in [(each.kind, each.id) for each in mesh.find("ECHO")])
    assert mesh.find("starling/") == []
    found = told("find", "heron", "--max", "1")
    assert found["more"]
    assert [each["kind"] for each in found["items"]].count("key") == 1


@pytest.mark.parametrize("name", ["find", "rule"])
def test_an_empty_word_is_refused_by_name(name):
    refused = command(name, "")
    assert refused.returncode != 0
    assert "is empty" in refused.stderr


def test_questions_are_listed_by_state_with_the_latest_end_first(mesh):
    for name in ("end-a", "end-b", "end-c"):
        mesh.request("POST", "/v1/questions", {"id": name, "question": "Go?"})
    for name in ("end-b", "end-a"):
        time.sleep(0.002)
        mesh.answer_question(name, "yes")
    path = "/v1/questions?prefix=end-&state=answered,expired&newest=true"
    await_true(
        lambda: [each["id"] for each in mesh.request("GET", path)["items"]] == ["end-a", "end-b"]
    )
    first = mesh.request("GET", path + "&max=1")
    rest = mesh.request("GET", f"{path}&after={first['last']}")
    assert first["more"]
    assert [each["id"] for each in rest["items"]] == ["end-b"]


@pytest.mark.parametrize(
    ("path", "named"),
    [
        ("/v1/tasks?state=done,asleep", "state"),
        ("/v1/tasks?newest=true&after=" + "0" * 32, "after"),
        ("/v1/tasks?node=nowhere", "nowhere"),
        ("/v1/tasks?skill=" + "s" * 257, "skill"),
        ("/v1/state?delimiter=" + "/" * 257, "delimiter"),
        ("/v1/rules/" + "k" * 257, "key"),
        ("/v1/find?q=" + "t" * 257, "text"),
        ("/v1/find?q=a&max=51", "max"),
    ],
    ids=lambda value: value[:32],
)
def test_bad_input_is_refused_by_name(mesh, path, named):
    with pytest.raises(starling.Error, match=named):
        mesh.request("GET", path)


async def test_a_member_shows_its_link_and_round_trip():
    with PrivateMesh(2) as pair:
        peer = pair.nodes()[1]["pid"]
        async with starling.connect("ann", node=pair.address(1)) as mesh:
            while True:
                members = {each.document["self"]: each.document for each in await mesh.members()}
                if members[False]["linked"] and members[False]["round_trip_us"] is not None:
                    break
                # A node pings only a member from which it has not heard for a heartbeat period.
                os.kill(peer, signal.SIGSTOP)
                try:
                    await asyncio.sleep(0.7)
                finally:
                    os.kill(peer, signal.SIGCONT)
                await asyncio.sleep(0.1)
    assert members[True]["round_trip_us"] is None
