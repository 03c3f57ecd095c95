#!/usr/bin/env python3
"""Tasks and their workers, as scripts use them, on a real mesh of one."""

import contextlib
import copy
import json
import math
import os
import select
import socket
import socketserver
import sys
import threading
import time

from everyday_test import Place, worker


def everything_arrives(place):
    offer = {"skill": "tell", "payload": {"n": [1, None]}, "key": "order-7", "estimate_ms": 2000,
             "priority": 3, "deadline_ms": 600000, "run_limit_ms": 60000, "attempts": 6,
             "agent": "ann", "trace": "4bf92f3577b34da6a3ce929d0e0e4736",
             "backoff_min_ms": 1000, "backoff_max_ms": 60000, "within": "0" * 32,
             "require": '.agent != "bob"', "prefer": "fastest", "bid_within_ms": 2000,
             "at_ms": 0, "after": [], "when": "done", "check": "",
             "retry_for_ms": 90000, "order_key": ""}
    status, taken = place.http("POST", "/v1/tasks", offer)
    assert status == 200, taken
    status, shown = place.http("GET", "/v1/tasks/" + taken["id"])
    assert shown["offer"] == offer, shown
    assert 0 < shown["deadline_left_ms"] <= 600000, shown
    text = place.run("task", "show", taken["id"]).stdout
    assert "offered by ann" in text and offer["trace"] in text and " left" in text, text

    def take(name, task):
        assert name == "task", (name, task)
        for field in ("skill", "payload", "key", "deadline_ms", "run_limit_ms", "agent", "trace"):
            assert task[field] == offer[field], (field, task)
        assert 0 < task["deadline_left_ms"] < 600000, task
        path = "/v1/tasks/" + task["id"]
        assert place.http("POST", path + "/finish", {"epoch": task["epoch"], "result": 1})[0] == 200
        return True

    place.stream("/v1/serve?skill=tell", take)


def reasons(place):
    task = place.json("task", "offer", "nobody", "{}")["id"]
    assert place.json("task", "cancel", task, "--reason", "order withdrawn")["why"] == \
        "order withdrawn"
    assert place.json("task", "show", task)["why"] == "order withdrawn"


def ended(place, task):
    """The task as soon as its custodians say that it has ended."""
    deadline = time.monotonic() + 20
    while (shown := place.json("task", "show", task))["state"] not in ("done", "dead"):
        assert time.monotonic() < deadline, shown
        time.sleep(0.05)
    return shown


def put_off(place):
    calls = place.path + "/calls"
    script = (f"echo x >> {calls}; [ $(wc -l < {calls}) -gt 7 ] && echo fine && exit; "
              "echo 'the service is away' >&2; echo 50ms; exit 75")
    with worker(place, "away", "sh", "-c", script):
        task = place.json("task", "offer", "away", "1", "--attempts", "1")["id"]
        shown = ended(place, task)
    assert (shown["state"], shown["result"], shown["executions"]) == ("done", "fine", 8), shown
    first = shown["attempts"][0]
    assert first["outcome"] == "postponed" and "the service is away" in first["reason"], first

    def take(name, task):
        assert name == "task", (name, task)
        path = "/v1/tasks/" + task["id"]
        if task["attempt"] > 5:
            return place.http("POST", path + "/finish", {"epoch": task["epoch"]})[0] == 200
        later = {"epoch": task["epoch"], "reason": "busy", "retry_after_ms": 20}
        assert place.http("POST", path + "/fail", later) == (200, {"counts": True})
        return False

    task = place.json("task", "offer", "by-hand", "1", "--attempts", "1")["id"]
    place.stream("/v1/serve?skill=by-hand", take)
    assert ended(place, task)["state"] == "done"


def rests(place):
    with worker(place, "dies", "sh", "-c", "echo 'no such table' >&2; kill -9 $$"):
        task = place.json("task", "offer", "dies", "1", "--attempts", "3", "--backoff",
                          "200ms..300ms")["id"]
        shown = ended(place, task)
    assert shown["state"] == "dead" and "no such table" in shown["why"], shown
    begun = [attempt["awarded_at"] for attempt in shown["attempts"]]
    assert len(begun) == 3, shown
    with worker(place, "long", "sleep", "60"):
        task = place.json("task", "offer", "long", "1", "--attempts", "1", "--run-limit",
                          "100ms")["id"]
        shown = ended(place, task)
    assert "run limit" in shown["why"], shown
    place.refused(2, "bad_option", "task", "offer", "x", "1", "--backoff", "5m..1s")
    place.refused(2, "bad_option", "task", "offer", "x", "1", "--attempts", "33")


def worker_sees_run_limit_first(place):
    """A busy node's timer fires after the worker's. A relay forces that order."""
    real, short = b'"run_limit_ms":900', b'"run_limit_ms":100'
    shortened = threading.Event()

    def relay(client, *_):
        with socket.socket(socket.AF_UNIX) as node, contextlib.suppress(ConnectionError):
            node.connect(place.socket)
            while True:
                source = select.select([client, node], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                if real in data:
                    shortened.set()
                (node if source is client else client).sendall(data.replace(real, short))

    relayed = copy.copy(place)
    relayed.socket = place.path + "/relay"
    with socketserver.ThreadingUnixStreamServer(relayed.socket, relay) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        with worker(relayed, "early", "sleep", "60"):
            task = place.json("task", "offer", "early", "1", "--attempts", "1", "--run-limit",
                              "900ms")["id"]
            shown = ended(place, task)
        server.shutdown()
    assert shortened.is_set()
    assert "run limit" in shown["why"], shown
    assert shown["attempts"][-1]["outcome"] == "run_limit", shown


def letter_of(place, skill):
    """The dead letter of this skill, once its custodians know of it."""
    deadline = time.monotonic() + 20
    while True:
        for letter in place.json("dead", "ls")["items"]:
            if letter["skill"] == skill:
                return letter
        assert time.monotonic() < deadline, skill
        time.sleep(0.05)


def dead_letters(place):
    up = place.path + "/up"
    with worker(place, "bill", "sh", "-c", f"read n; test -e {up} && echo $n || exit 3"):
        offer = ("task", "offer", "bill", '{"n":1}', "--id", "invoice-7", "--as", "ann", "--wait")
        place.refused(7, "dead_lettered", *offer)
        letter = letter_of(place, "bill")
        assert letter["key"] == "invoice-7" and letter["agent"] == "ann", letter
        kept = place.json("dead", "show", letter["id"])
        assert kept["offer"]["payload"] == {"n": 1} and len(kept["attempts"]) == 1, kept
        place.refused(5, "key_differs", "task", "offer", "bill", "2", "--id", "invoice-7")
        open(up, "w").close()
        assert place.json("dead", "requeue", letter["id"])["id"] == letter["id"]
        shown = ended(place, letter["id"])
        assert shown["result"] == {"n": 1} and len(shown["attempts"]) == 2, shown
        error = place.refused(1, "task_not_found", "dead", "requeue", letter["id"])
        assert "it is done" in error["message"], error
        assert letter["id"] not in [each["id"] for each in place.json("dead", "ls")["items"]]
        place.refused(5, "key_differs", "task", "offer", "bill", "2", "--id", "invoice-7")
        place.refused(1, "task_not_found", "dead", "drop", letter["id"])
    with worker(place, "broken", "sh", "-c", "exit 3"):
        place.refused(7, "dead_lettered", "task", "offer", "broken", "1", "--wait")
        letter = letter_of(place, "broken")
        place.json("dead", "drop", letter["id"])
        assert letter["id"] not in [each["id"] for each in place.json("dead", "ls")["items"]]


def key_again(place):
    up = place.path + "/mended"
    with worker(place, "again", "sh", "-c", f"test -e {up} && echo ok"):
        offer = ("task", "offer", "again", "1", "--id", "again-1", "--wait")
        place.refused(7, "dead_lettered", *offer)
        open(up, "w").close()
        assert place.json(*offer)["result"] == "ok"


def why_it_waits(place):
    with worker(place, "upper", "sleep", "60"):
        error = place.refused(4, "timed_out", "task", "offer", "uper", "1", "--wait", "--timeout",
                              "2s")
        assert "no node has a worker" in error["message"] and "upper" in error["message"], error
        place.json("task", "offer", "upper", "1")
        error = place.refused(4, "timed_out", "task", "offer", "upper", "1", "--wait", "--timeout",
                              "2s")
        assert "no free worker" in error["message"], error


def task_within_a_task(place):
    program = place.words("task", "offer", "nest", "1", "--wait", "--timeout", "10s")
    script = (f"read n; [ $n = 1 ] && echo 1 && exit; inner=$({' '.join(program)}) || exit 1; "
              "echo $((inner + 1))")
    with worker(place, "nest", "sh", "-c", script):
        for _ in range(2):
            done = place.json("task", "offer", "nest", "2", "--wait", "--timeout", "12s")
            assert done["result"] == 2, done


def coding_agents(place):
    agent = os.path.join(os.path.dirname(os.path.abspath(__file__)), "coding_agent.py")
    for options, answer in ((["--allow-tools"], "MEND IT"), ([], "I may not write")):
        with worker(place, "code", sys.executable, agent, options=["--acp", *options]):
            done = place.json("task", "offer", "code", "mend it", "--wait")
            assert done["result"] == answer, done
    with worker(place, "code", sys.executable, agent, options=["--acp", "--allow-tools"]):
        assert place.json("task", "offer", "code", "flood", "--wait")["result"] == "FLOOD"
        for prompt, cause in (("crash", "the API key has expired"), ("fail", "over quota")):
            error = place.refused(7, "dead_lettered", "task", "offer", "code", prompt, "--wait")
            assert cause in error["message"], error


def long_results(place):
    with worker(place, "long", "sh", "-c", "read n; head -c $n /dev/zero | tr '\\0' x"):
        for length in (70_000, 163_840, 163_841, 2_000_000):
            done = place.json("task", "offer", "long", str(length), "--wait", "--timeout", "12s")
            assert done["result"] == "x" * length, len(done["result"])
            assert place.json("task", "show", done["id"])["result"] == "x" * length
        error = place.refused(7, "dead_lettered", "task", "offer", "long", "16777217", "--wait",
                              "--timeout", "12s")
        assert "has 16777217 bytes, at most 16777216 are allowed" in str(error), error


def load_percentiles_match_the_ledger(place):
    path = place.path + "/ledger"
    done = place.run("load", "--for", "300ms", "--slots", "1", "--ledger", path, "--json")
    assert done.returncode == 0, done
    summary = json.loads(done.stdout)
    with open(path, encoding="utf-8") as file:
        lines = [json.loads(line) for line in file]
    # The load reads its clock between the previous line and this one. Lines have whole ms.
    moments = {}
    for previous, line in zip(lines, lines[1:]):
        moments.setdefault((line["event"], line.get("key")), (previous["ms"], line["ms"] + 1))
    spans = [(moments["offered", key], moments[event, key]) for event, key in moments
             if event == "assigned"]
    least = sorted(assigned[0] - offered[1] for offered, assigned in spans)
    most = sorted(assigned[1] - offered[0] for offered, assigned in spans)
    award = summary["award_ms"]
    for percent in (50, 95, 99):
        rank = math.ceil(len(spans) * percent / 100) - 1
        assert least[rank] <= award[f"p{percent}"] <= most[rank], (award, least[rank], most[rank])
    assert award["count"] == summary["offered"], summary


def main():
    started = time.monotonic()
    with Place() as place:
        for part in (everything_arrives, reasons, put_off, rests, worker_sees_run_limit_first,
                     dead_letters, key_again, why_it_waits, task_within_a_task, coding_agents,
                     long_results, load_percentiles_match_the_ledger):
            part(place)
            print(f"{part.__name__:20} {time.monotonic() - started:6.2f} s", flush=True)


if __name__ == "__main__":
    sys.exit(main())
