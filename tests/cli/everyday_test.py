#!/usr/bin/env python3
"""Every command about state, agreement and work, on a real mesh of one."""

import json
import os
import pty
import signal
import subprocess
import sys
import threading
import time

from place import Place

LIMIT = 64 * 1024


def value(place, key, *options):
    items = place.json("get", key, *options)["items"]
    assert len(items) == 1, items
    return items[0]["value"]


def state(place):
    assert place.json("status", "--wait")["ready"] is True
    place.json("set", "stock/sku-42", "6", "--reason", "recount", "--as", "picker")
    entry = place.json("get", "stock/sku-42")["items"][0]
    assert (entry["value"], entry["reason"], entry["agent"]) == (6, "recount", "picker"), entry
    text = place.run("get", "stock/sku-42")
    assert text.stdout == "6\n" and "picker" in text.stderr, text
    place.json("set", "stock/name", "no JSON {")
    assert place.run("get", "stock/name").stdout == "no JSON {\n"
    place.json("set", "side", "1", "--type", "mv")
    assert place.json("get", "side")["items"][0]["type"] == "mv"
    place.json("add", "sold", "3")
    place.json("add", "sold", "--", "-1")
    assert value(place, "sold") == 2
    place.json("insert", "tags", "red")
    place.json("insert", "tags", "blue")
    place.json("remove", "tags", "red")
    assert value(place, "tags") == ["blue"]
    assert [i["key"] for i in place.json("ls", "stock/")["items"]] == ["stock/name", "stock/sku-42"]
    assert place.run("ls", "stock/", "-o", "name").stdout == "stock/name\nstock/sku-42\n"
    place.json("del", "stock/name")
    assert place.refused(1, "key_missing", "get", "stock/name")["changed"] == "no"
    hint = place.refused(2, "version_needs_register", "set", "k", "1", "--if-version", "1")["hint"]
    assert "register cas" in hint
    place.json("add", "sold", "1", "--ttl", "1h")
    place.json("insert", "tags", "green", "--ttl", "1h")
    assert all(each["expires_at"] for each in place.json("get", "sold", "tags")["items"])
    place.json("del", "sold")
    place.refused(1, "key_missing", "get", "sold")
    place.refused(2, "invalid", "add", "sold", "much")
    place.refused(2, "bad_option", "set", "k", "1", "--type", "heap")
    place.refused(4, "copies_missing", "set", "k", "1", "--copies", "2", "--timeout", "200ms")


def pipes(place):
    def passes(given, *words):
        done = place.run("set", "p", "-", *words, given=given)
        assert done.returncode == 0, (given, done.stderr)
        return place.run("get", "p").stdout

    for text in ("a: 1\nb:\t2\n", "1.10\n", "12345678901234567890123\n", "\n", "line\n\n",
                 "caf\u00e9 \x1b[1m\n"):
        assert passes(text) == text, text
    assert passes("{'a': 1}\n", "--text") == "{'a': 1}\n"
    assert passes("2.0\n") == "2.0\n" and value(place, "p") == 2.0
    assert isinstance(value(place, "p"), float)
    assert place.http("PUT", "/v1/state/p", {"value": [1e19, 0.0]})[0] == 200
    assert place.run("get", "p").stdout == "[1e+19,0.0]\n"
    error = place.refused(2, "json_malformed", "set", "p", '{"a":1,}')
    assert "line 1, column 8" in error["message"] and "--text" in error["hint"], error
    place.refused(2, "number_inexact", "set", "p", '{"id":12345678901234567890}')
    for wide in (2**63, 2**64):
        status, error = place.http("PUT", "/v1/state/p", {"value": wide})
        assert (status, error["name"]) == (400, "number_inexact"), error
    place.refused(2, "bad_option", "set", "p", "1", "--text", "--bytes")
    place.json("insert", "pipe-tags", "-", given="red\n")
    place.json("remove", "pipe-tags", "red")
    place.refused(1, "key_missing", "get", "pipe-tags")


def whole_doubles(place):
    doubles = [0.0, -0.0, 1.0, -3.0, 1e19, 2.0**63, 2.0**64]
    assert place.http("PUT", "/v1/state/doubles", {"value": doubles})[0] == 200
    assert place.http("POST", "/v1/registers/doubles", {"value": doubles})[0] == 200
    shown = [value(place, "doubles"), place.json("register", "get", "doubles")["value"]]
    with worker(place, "doubles", "cat"):
        offer = {"skill": "doubles", "payload": doubles, "wait": True}
        shown.append(place.http("POST", "/v1/tasks", offer)[1]["result"])
    assert repr(shown) == repr([doubles] * 3), shown     # to Python 1 == 1.0 and 0.0 == -0.0


def printed_texts(place):
    text = "one\n\ttwo\n"
    place.json("register", "cas", "text", "-", "--if-version", "0", given=text)
    assert place.run("register", "get", "text").stdout == text
    with worker(place, "texts", "cat"):
        assert place.run("task", "offer", "texts", "-", "--wait", given=text).stdout == text
    place.json("set", "text", "-", given=text)
    assert len(place.run("ls", "text").stdout.splitlines()) == 2, "a heading and one line"


def wide_and_deep(place):
    deep = 1
    for _ in range(15):
        deep = [deep]
    for kept in (list(range(5000)), deep):
        assert place.http("PUT", "/v1/state/w", {"value": kept})[0] == 200
        assert value(place, "w") == kept
        assert place.run("ls", "w").returncode == 0
    status, error = place.http("PUT", "/v1/state/w", {"value": [deep]})
    assert (status, error["name"]) == (400, "value_too_deep"), error


def binary(place):
    logo = b"\x89PNG\r\n\x1a\n\x00\xff\n"

    def run(*words, given=b""):
        return subprocess.run(place.words(*words), env=place.env, input=given, check=False,
                              capture_output=True, timeout=15)

    refused = run("set", "logo", "-", given=logo)
    assert refused.returncode == 2 and b"--bytes" in refused.stderr, refused
    assert run("set", "logo", "-", "--bytes", given=logo).returncode == 0
    alone = run("get", "logo", "--raw")
    assert (alone.stdout, alone.stderr) == (logo, b""), alone
    assert run("set", "logo-2", "-", given=run("get", "logo").stdout).returncode == 0
    assert value(place, "logo-2") == value(place, "logo")
    with worker(place, "logo", "cat"):
        done = run("task", "offer", "logo", "-", "--bytes", "--wait", "--raw", given=logo)
        assert done.stdout == logo, done


def screen(place):
    ours, theirs = pty.openpty()
    place.json("set", "shown", "-", given="one\n\ttwo \x1b[2J\n")
    with os.fdopen(ours, "rb", 0) as read:
        subprocess.run(place.words("get", "shown"), env=place.env, stdout=theirs, check=True,
                       stderr=subprocess.DEVNULL, timeout=15)
        shown = read.read(100).replace(b"\r\n", b"\n")
    os.close(theirs)
    assert shown.expandtabs() == b"one\n        two \\x1b[2J\n", shown


def history(place):
    place.json("set", "past", "1", "--reason", "recount", "--as", "picker")
    place.json("set", "past", '"two"')
    place.json("del", "past", "--reason", "sold out", "--as", "clerk")
    told = place.json("history", "past")
    assert [c["action"] for c in told["items"]] == ["set", "set", "del"], told
    assert (told["items"][2]["reason"], told["items"][2]["agent"]) == ("sold out", "clerk"), told
    assert (told["items"][0]["value"], told["items"][1]["value"]) == (1, "two"), told
    assert (told["more"], told["since_at"]) == (False, None), told
    text = place.run("history", "past").stdout
    assert "sold out" in text and "whole history" in text, text
    assert place.json("history", "past", "--max", "1")["more"] is True
    assert "older changes" in place.run("history", "past", "--max", "1").stdout
    assert place.run("history", "nothing").stdout == "this node knows of no changes to this key\n"
    for _ in range(40):
        place.json("add", "often", "1")
    assert len(place.json("history", "often")["items"]) == 40


def watch_much(place):
    big = "x" * (LIMIT - 100)
    keys = [f"big/{i:02}" for i in range(40)]
    for key in keys:
        assert place.http("PUT", "/v1/state/" + key.replace("/", "%2F"), {"value": big})[0] == 200
    seen = []

    def take(event, item):
        assert event == "state", (event, seen)
        if item["phase"] == "caught_up":
            return True
        assert (item["phase"], item["entry"]["value"]) == ("current", big)
        seen.append(item["entry"]["key"])
        return False

    place.stream("/v1/watch?prefix=big/", take)
    assert seen == keys, seen


def limits(place):
    exact = "x" * LIMIT
    place.json("set", "large", "-", given=exact)
    assert value(place, "large") == exact
    largest = "x" * (16 * 1024 * 1024)
    slow = ("--timeout", "1m")  # a busy machine needs seconds to parse it
    place.json("set", "large", "-", *slow, given=largest)
    place.refused(2, "value_too_long", "set", "large", "-", *slow, given=largest + "x")
    assert value(place, "large", *slow) == largest
    place.json("set", "large", "1")
    assert "no longer stored" in place.run("history", "large").stdout
    place.json("register", "cas", "large", "-", "--if-version", "0", given=exact)
    assert place.json("register", "get", "large")["value"] == exact
    place.refused(2, "value_too_long", "register", "cas", "large", "-", "--if-version", "any",
                  given=exact + "x")
    place.refused(2, "value_too_long", "task", "offer", "echo", "-", *slow, given=largest + "x")
    with worker(place, "echo", "cat"):
        for payload in (exact, 20 * exact):
            done = place.json("task", "offer", "echo", "-", "--wait", given=payload)
            assert done["result"] == payload, (len(str(done["result"])), done["state"])


def watch(place):
    seen = []

    def take(name, change):
        assert name == "state"
        seen.append(change)
        if change["phase"] == "caught_up":
            threading.Thread(target=place.json, args=("set", "w/b", "2")).start()
        return change["phase"] == "change"

    place.json("set", "w/a", "1")
    place.stream("/v1/watch?prefix=w%2F", take)
    assert [c["phase"] for c in seen] == ["current", "caught_up", "change"], seen
    assert seen[2]["entry"]["key"] == "w/b" and seen[2]["remote"] is False
    watching = subprocess.Popen(place.words("watch", "w/", "--json"), env=place.env, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    with watching:
        lines = [json.loads(watching.stdout.readline()) for _ in range(3)]
        watching.terminate()
    assert [c["phase"] for c in lines] == ["current", "current", "caught_up"], lines


def agreement(place):
    first = place.json("register", "cas", "leader", '"ann"', "--if-version", "0", "--id", "op-1")
    assert first["outcome"] == "applied" and first["operation"] == "op-1", first
    place.refused(5, "not_applied", "register", "cas", "leader", '"bob"', "--if-version", "0")
    held = place.json("register", "get", "leader")
    assert (held["value"], held["version"]) == ("ann", first["version"]), held
    assert place.json("register", "settle", "leader", "op-1")["outcome"] == "applied"
    place.json("register", "cas", "leader", "--remove", "--if-version", str(held["version"]))
    assert place.json("register", "get", "leader")["present"] is False
    place.refused(2, "missing_argument", "register", "cas", "leader")

    lease = place.json("lease", "acquire", "printer", "--term", "30s", "--as", "press")
    assert lease["held"] and lease["mine"] and lease["holder"] == "press", lease
    fence = str(lease["fence"])
    assert place.json("lease", "renew", "printer", fence)["mine"]
    assert place.json("lease", "show", "printer")["held"]
    place.refused(5, "not_applied", "lease", "release", "printer", str(lease["fence"] + 1))
    place.json("lease", "release", "printer", fence)
    assert place.json("lease", "show", "printer")["held"] is False

    place.json("decide", "propose", "ship", "ship it?", "--options", "yes,no", "--status-quo", "no")
    place.refused(5, "not_applied", "decide", "propose", "ship", "again?", "--options", "yes,no",
                  "--status-quo", "no")
    for name, words in (("no_such_option", ("decide", "vote", "ship", "maybe")),
                        ("not_found", ("decide", "vote", "nothing", "yes")),
                        ("task_not_found", ("task", "show", "nonsense"))):
        error = place.refused(1 if name.endswith("not_found") else 2, name, *words)
        assert "starling" in error["hint"] and name not in error["message"], error
    voted = place.json("decide", "vote", "ship", "yes", "--reason", "tests pass")
    assert voted["votes"][0]["reason"] == "tests pass", voted
    shown = place.json("decide", "show", "ship", "--wait", "--timeout", "2s")
    assert shown["closed"] and shown["decided"] == "yes", shown


class worker:
    """starling run in the background."""

    def __init__(self, place, skill, *words, options=()):
        self.place, self.words = place, ("--skill", skill, *options, "--", *words)

    def __enter__(self):
        self.process = subprocess.Popen(
            self.place.words("run", *self.words),
            env=self.place.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert "serving" in self.process.stderr.readline()
        return self.process

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGINT)
        self.process.communicate(timeout=10)
        assert self.process.returncode == 130, self.process.returncode


def work(place):
    with worker(place, "upper", "sh", "-c", "tr a-z A-Z; echo $STARLING_SKILL >&2"):
        done = place.json("task", "offer", "upper", '"hello"', "--wait", "--id", "k-1")
        assert (done["result"], done["state"]) == ("HELLO", "done"), done
        again = place.json("task", "offer", "upper", '"hello"', "--wait", "--id", "k-1")
        assert again["id"] == done["id"], (again, done)
        shown = place.json("task", "show", done["id"])
        assert shown["executions"] == 1 and shown["result"] == "HELLO", shown
        assert place.run("task", "offer", "upper", '"x"', "--wait").stdout == "X\n"
    with worker(place, "broken", "sh", "-c", "exit 3"):
        place.refused(7, "dead_lettered", "task", "offer", "broken", "1", "--wait")
    deadline = time.monotonic() + 5    # the custodians hear of it a little later
    while not (letters := place.json("dead", "ls")["items"]) and time.monotonic() < deadline:
        time.sleep(0.05)
    assert [letter["skill"] for letter in letters] == ["broken"], letters
    assert place.json("dead", "show", letters[0]["id"])["state"] == "dead"
    waiting = place.json("task", "offer", "nobody", "{}")
    assert waiting["id"] in [t["id"] for t in place.json("task", "ls")["items"]]
    assert place.json("task", "cancel", waiting["id"], "--reason", "test")["state"] == "cancelled"
    place.refused(1, "task_not_found", "task", "show", "0" * len(waiting["id"]))
    place.refused(1, "task_not_found", "task", "show", "nonsense")
    place.refused(2, "program_missing", "run", "--skill", "s", "no-such-program")
    place.refused(4, "timed_out", "task", "offer", "nobody", "1", "--wait", "--timeout", "200ms")


def retry_and_stop(place):
    marker = place.path + "/second"
    script = f"test -e {marker} && echo fine || {{ touch {marker}; exit 75; }}"
    with worker(place, "moody", "sh", "-c", script):
        done = place.json("task", "offer", "moody", "1", "--wait", "--timeout", "10s")
        assert done["result"] == "fine", done
    pid_file = place.path + "/pid"
    with worker(place, "slow", "sh", "-c", f"echo $$ > {pid_file}; sleep 60"):
        place.json("task", "offer", "slow", "1")
        while not (os.path.exists(pid_file) and open(pid_file).read().strip()):
            time.sleep(0.02)
    pid = int(open(pid_file).read())
    assert not os.path.exists(f"/proc/{pid}"), "the program outlived its worker"


def cancelled(place):
    begun, ended = place.path + "/begun", place.path + "/ended"
    script = (f"trap 'touch {ended}; exit 0' TERM; touch {begun}; "
              "while :; do sleep 0.05; done")
    once = f"test -e {begun} && echo fine || {{ {script}; }}"
    with worker(place, "endless", "sh", "-c", once) as process:
        task = place.json("task", "offer", "endless", "1")
        while not os.path.exists(begun):
            time.sleep(0.02)
        place.json("task", "cancel", task["id"])
        assert "stopped: the task was cancelled" in process.stdout.readline()
        assert os.path.exists(ended), "the program could not tidy up"
        done = place.json("task", "offer", "endless", "2", "--wait")
        assert done["result"] == "fine", done


def interface(place):
    assert place.http("PUT", "/v1/state/a%2Fb%20c", {"value": [1, None], "agent": "ann"})[0] == 200
    status, page = place.http("GET", "/v1/state/a%2Fb%20c")
    assert status == 200 and page["items"][0]["value"] == [1, None], page
    steps = [{"key": "n", "action": "add", "amount": 1}, {"key": "m", "value": True}]
    assert place.http("POST", "/v1/state", {"steps": steps})[0] == 200
    assert place.http("GET", "/v1/state?prefix=m&max=1")[1]["items"][0]["value"] is True
    assert place.http("DELETE", "/v1/state/a%2Fb%20c")[0] == 200
    assert place.http("GET", "/v1/state/a%2Fb%20c")[0] == 404
    status, error = place.http("PUT", "/v1/state/x", {"valeu": 1})
    assert (status, error["name"]) == (400, "query_malformed"), error
    assert place.http("POST", "/v1/registers/r", {"value": 1, "expected": 9})[0] == 412
    assert place.http("PATCH", "/v1/tasks")[0] == 405
    assert place.http("GET", "/v1/nothing/here")[0] == 404

    def take(name, task):
        assert name == "task" and task["payload"] == {"n": 1}, (name, task)
        path = "/v1/tasks/" + task["id"]
        assert place.http("POST", path + "/progress", {"epoch": task["epoch"], "note": "half"})[1][
            "counts"]
        done = {"epoch": task["epoch"], "result": 2}
        assert place.http("POST", path + "/finish", done) == (200, {"counts": True})
        return True

    answers = []
    offer = {"skill": "by-hand", "payload": {"n": 1}, "wait": True}
    offering = threading.Thread(
        target=lambda: answers.append(place.http("POST", "/v1/tasks", offer)))
    offering.start()
    place.stream("/v1/serve?skill=by-hand&slots=1", take)
    offering.join()
    assert answers[0][0] == 200 and answers[0][1]["result"] == 2, answers


def main():
    started = time.monotonic()
    with Place() as place:
        for part in (state, pipes, whole_doubles, printed_texts, wide_and_deep, binary, screen,
                     history, watch, watch_much, agreement, work, retry_and_stop, cancelled, limits,
                     interface):
            part(place)
            print(f"{part.__name__:16} {time.monotonic() - started:6.2f} s", flush=True)


if __name__ == "__main__":
    sys.exit(main())
