#!/usr/bin/env python3
"""Bids over HTTP, on the command line and as tools, on a real mesh of one."""

import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from everyday_test import Place, worker

PRICE = """#!/bin/sh
read -r job
case $job in
  '"small"') echo '{"cost": 1.50, "reason": "warm"}' ;;
  '"large"') echo 'too large' >&2; exit 69 ;;
  '"crash"') echo 'no tariff' >&2; exit 3 ;;
  '"prose"') echo 'two euros' ;;
  '"typo"') echo '{"price": 2}' ;;
  '"slow"') exec sleep 600 ;;
esac
"""


def await_workers(place, skill, count):
    deadline = time.monotonic() + 20
    while sum(skill in each["skills"] for each in place.json("agents")["items"]) < count:
        assert time.monotonic() < deadline, f"{skill} has fewer than {count} workers"
        time.sleep(0.05)


def outcomes(table):
    return [(bid["agent"], bid["outcome"]) for bid in table["items"]]


def tool(place, name, **arguments):
    status, answer = place.http("POST", f"/v1/tools/{name}",
                                {"arguments": arguments, "agent": "model"})
    assert status == 200, answer
    assert not answer["is_error"], answer
    return json.loads(answer["text"])


def programs_bid(place):
    script = place.path + "/price.sh"
    with open(script, "w", encoding="utf-8") as file:
        file.write(PRICE)
    os.chmod(script, 0o700)
    picky = ("--as", "picky", "--slots", "2", "--label", "gpu=8,zone=eu", "--bid-with", script)
    fixed = ("--as", "fixed", "--slots", "2", "--label", "gpu=80", "--label", 'tags=["a","b"]',
             "--bid", "cost=4,seconds=0.50", "--description", "Says its name.")
    with (worker(place, "name", "echo", "picky", options=picky),
          worker(place, "name", "echo", "fixed", options=fixed)):
        await_workers(place, "name", 2)

        def winner(*words):
            task = place.json("task", "offer", "name", *words, "--bid-within", "9s", "--wait")
            return task["result"]

        assert winner("small") == "picky"
        assert winner("small", "--require", ".gpu >= 40") == "fixed"
        assert winner("small", "--prefer", "fastest") == "fixed"
        assert winner("small", "--prefer", "cost=-1") == "fixed"
        assert winner("large", "--id", "17") == "fixed"
        table = place.json("task", "bids", "17")
        assert outcomes(table) == [("fixed", "won"), ("picky", "declined")], table
        shown = place.run("task", "show", "17").stdout
        assert "worker fixed at " in shown, shown
        assert "too large" in shown, shown

        for job, outcome, reason in (("small", "won", "warm"), ("crash", "failed", "3: no tariff"),
                                     ("prose", "failed", "no valid JSON"),
                                     ("typo", "failed", "no field price"), ("slow", "late", "")):
            within = "200ms" if job == "slow" else "9s"
            table = place.json("task", "quote", "name", job, "--bid-within", within)
            [bid] = [bid for bid in table["items"] if bid["agent"] == "picky"]
            assert bid["outcome"] == outcome, (job, bid)
            assert reason in bid["reason"], (job, bid)

        listed = place.run("agents").stdout
        for part in ("gpu=8,zone=eu", 'tags=["a","b"]', "cost=4,seconds=0.5", "per task", "100%",
                     "closed", "name: Says its name."):
            assert part in listed, (part, listed)


def program_declines(place):
    with (worker(place, "hard", "sh", "-c", "echo beyond me >&2; exit 69",
                 options=("--as", "first", "--bid", "cost=1")),
          worker(place, "hard", "cat", options=("--as", "second", "--bid", "cost=2"))):
        await_workers(place, "hard", 2)
        place.json("task", "offer", "hard", "1", "--attempts", "1", "--id", "hard")
        task = place.json("task", "result", "hard")
    assert [(each["worker"], each["outcome"]) for each in task["attempts"]] == \
        [("first", "declined"), ("second", "done")], task
    assert "beyond me" in task["attempts"][0]["reason"], task


def invalid_options(place):
    offer = ("task", "offer", "any", "1")
    place.refused(2, "prefer_malformed", *offer, "--prefer", "prettiest")
    place.refused(2, "prefer_malformed", *offer, "--prefer", "beauty=1")
    place.refused(2, "condition_malformed", *offer, "--require", ".gpu >=")
    place.refused(2, "duration_out_of_range", *offer, "--bid-within", "31s")
    place.refused(2, "duration_out_of_range", *offer, "--bid-within", "0s")
    place.refused(2, "condition_malformed", *offer, "--require", ".a and .bid.cots<=5")
    place.json("task", "quote", "any", "1", "--require", '.a == " .bid.x" and .bid.cost<=5')
    for options, cause in ((("--label", "gpu"), "NAME=VALUE"),
                           (("--label", "a=1", "--label", "a=2"), "twice"),
                           (("--bid", "cost=cheap"), "must be a number"),
                           (("--bid", "price=1"), "no field price"),
                           (("--bid", "confidence=2"), "confidence"),
                           (("--bid", "cost=1", "--bid-with", "cat"), "--bid-with"),
                           (("--bid-with", "no-such-program"), "no-such-program")):
        done = place.run("run", "--skill", "any", *options, "--", "cat")
        assert done.returncode == 2, (options, done)
        assert cause in done.stderr, (options, done)
        assert "serving any" not in done.stderr, (options, done)
    done = place.run("run", "--on", "a", "--label", "a=1", "--", "cat")
    assert done.returncode == 2, done
    assert "--skill" in done.stderr, done


def http_worker_bids(place):
    def take(name, event):
        if name == "bid":
            assert (event["payload"], event["key"]) == (21, "a/b"), event
            answer = place.http("POST", "/v1/bids/" + event["id"], {"bid": {"cost": 3}})
            assert answer == (200, {"counts": True}), answer
            return False
        assert name == "task", (name, event)
        assert event["bid"]["cost"] == 3, (name, event)
        finish = {"epoch": event["epoch"], "result": 42}
        return place.http("POST", "/v1/tasks/a%2Fb/finish", finish) == (200, {"counts": True})

    offer = {"skill": "web", "payload": 21, "key": "a/b", "require": ".v == 1",
             "bid_within_ms": 9000}
    assert place.http("POST", "/v1/tasks", offer)[0] == 200
    place.stream("/v1/serve?skill=web&agent=curl&bidder=true&labels=" + quote('{"v":1}'), take)
    status, task = place.http("GET", "/v1/tasks/a%2Fb/result")
    assert (status, task["result"], task["worker"]) == (200, 42, "curl"), task
    assert [bid["outcome"] for bid in task["bids"]] == ["won"], task
    assert place.http("GET", "/v1/serve?skill=web&labels=7")[1]["name"] == "query_malformed"
    status, refusal = place.http("GET", "/v1/serve?skill=web&labels=" + quote('{"agent":1}'))
    assert (status, refusal["name"]) == (400, "worker_refused"), refusal


def models_bid(place):
    with ThreadPoolExecutor() as pool:
        taking = pool.submit(tool, place, "task_take", skill="think", description="Thinks.",
                             labels={"size": 70}, bid={"cost": 9})
        await_workers(place, "think", 1)
        agents = tool(place, "agent_list")["items"]
        [listed] = [each for each in agents if "think" in each["skills"]]
        assert listed["workers"] == [
            {"skill": "think", "description": "Thinks.", "labels": {"size": 70}}], listed
        table = tool(place, "task_bids", skill="think", require=".size > 100")
        assert outcomes(table) == [("model", "unmatched")], table
        tool(place, "task_offer", skill="think", key="thought", require=".size > 7",
             prefer="cheapest", wait_seconds=0)
        tool(place, "task_finish", handle=taking.result()["handle"], result="idea")
    task = tool(place, "task_show", task="thought", wait_seconds=9)
    assert (task["result"], task["worker"], task["bids"][0]["cost"]) == ("idea", "model", 9), task


def model_declines(place):
    tool(place, "task_offer", skill="chore", key="chore", wait_seconds=0)
    taken = tool(place, "task_take", skill="chore", labels='{"size": 7}')
    assert "note" not in taken, taken
    tool(place, "task_fail", handle=taken["handle"], reason="dull", decline=True)
    again = tool(place, "task_take", skill="chore", wait_seconds=1)
    assert "handle" not in again, again
    with worker(place, "chore", "echo", "swept"):
        assert place.json("task", "result", "chore")["result"] == "swept"


def wait_has_no_default_timeout(place):
    waiting = subprocess.Popen(place.words("task", "offer", "tardy", "1", "--id", "t", "--wait"),
                               env=place.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                               text=True)
    try:
        assert "is waiting (no_agent)" in waiting.stderr.readline()
        # By the end of this wait, the first one has outlasted the default timeout of a request.
        place.refused(4, "timed_out", "task", "result", "t", "--timeout", "3s")
        assert place.run("task", "watch", "t", "--timeout", "300ms").returncode == 4
        with worker(place, "tardy", "cat", options=("--as", "late")):
            watched = place.run("task", "watch", "t")
            assert watched.returncode == 0, watched
            assert watched.stdout.splitlines()[-1].startswith("done  late at "), watched
            assert waiting.communicate(timeout=15)[0] == "1\n"
    finally:
        waiting.kill()
        waiting.wait()
    assert waiting.returncode == 0


def main():
    with Place() as place:
        for part in (programs_bid, program_declines, invalid_options, http_worker_bids, models_bid,
                     model_declines, wait_has_no_default_timeout):
            part(place)
            print(part.__name__, flush=True)


if __name__ == "__main__":
    sys.exit(main())
