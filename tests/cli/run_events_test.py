#!/usr/bin/env python3
"""`starling run --on` with programs that are slow, exit or print too much. Uses a one-node mesh."""

import contextlib
import http.server
import json
import os
import select
import socketserver
import subprocess
import sys
import threading
import urllib.parse

sys.path.insert(0, os.path.dirname(__file__))
from events_test import PATIENCE, group, listed, until
from place import PROGRAM, Place

# Answers each event with its data. Some data trigger a fault the first time that they are seen.
HANDLER = r"""
import json, os, sys, threading, time
log = sys.argv[1]
def print_later():
    while not os.path.exists(log + ".go"):
        time.sleep(0.02)
    print("stray", flush=True)
if log.endswith("banner"):
    print("ready", flush=True)
for line in sys.stdin:
    data = json.loads(line)["data"]
    is_first = data not in open(log).read().split()
    with open(log, "a") as file:
        print(data, file=file)
    while data == "block" and not os.path.exists(log + ".go"):
        time.sleep(0.02)
    if data == "hang" and is_first:
        time.sleep(3600)
    if data == "noisy":
        print("debug", flush=True)
        time.sleep(0.3)
    sizes = {"large": 40_000, "huge": 200_000}
    sys.stdout.write("x" * sizes.get(data, 0) + data + "\n" + ("extra\n" if data == "two" else ""))
    sys.stdout.flush()
    if data == "late":
        threading.Thread(target=print_later).start()
    if data in ("last", "crash"):
        sys.exit(0 if data == "last" else 3)
"""


class Consumer(contextlib.AbstractContextManager):
    """A `starling run` whose group, event type and log are all called `name`."""

    def __init__(self, place, name, *options, program=()):
        self.place, self.name, self.log = place, name, f"{place.path}/{name}"
        open(self.log, "w", encoding="utf-8").close()
        words = place.words("run", "--on", name, "--group", name, "--out", name + ".out", *options,
                            "--", *(program or (sys.executable, "-c", HANDLER, self.log)))
        with open(self.log + ".err", "w", encoding="utf-8") as errors:
            self.process = subprocess.Popen(words, env=place.env, stdout=subprocess.DEVNULL,
                                            stderr=errors)
        self.until("the consumer joins", lambda: (group(place, name) or {}).get("members"))

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(PATIENCE)

    def until(self, what, condition):
        until(what, lambda: self.process.poll() is not None or condition())
        assert self.process.poll() is None, f"starling run exited with {self.process.returncode}"

    def publish(self, *values):
        for value in values:
            self.place.json("event", "publish", self.name, value, "--subject", "s")

    def started(self):
        with open(self.log, encoding="utf-8") as file:
            return file.read().split()

    def has_warned(self, text):
        with open(self.log + ".err", encoding="utf-8") as file:
            return text in file.read()

    def outputs(self, last):
        def read():
            return [each["data"] for each in listed(self.place, self.name + ".out", "--from",
                                                    "start")]
        self.until(f"the output {last}", lambda: last in read())
        return read()


def redelivery_waits_for_a_busy_program(place):
    for name, options in (("kept", ["--keep"]), ("spawned", [])):
        with Consumer(place, name, *options) as consumer:
            consumer.publish("block")
            consumer.until("the program starts", consumer.started)
            place.node.kill()
            place.node.wait()
            place.node = subprocess.Popen(place.node.args, env=place.env, stdout=subprocess.DEVNULL)
            assert place.run("status", "--wait", "--timeout", "12s").returncode == 0
            consumer.until("the redelivery", lambda name=name: group(place, name)["repeated"] > 0)
            consumer.publish("after")
            assert consumer.started() == ["block"]
            open(consumer.log + ".go", "w", encoding="utf-8").close()
            assert consumer.outputs("after") == ["block", "after"]


def program_over_its_limit_is_killed_and_retried(place):
    for name, options in (("kept-limit", ["--keep"]), ("spawned-limit", [])):
        with Consumer(place, name, "--run-limit", "3s", *options) as consumer:
            consumer.publish("hang", "after")
            assert consumer.outputs("after") == ["hang", "after"]
            assert consumer.started()[:2] == ["hang", "hang"]


def kept_program_that_exits_between_events_fails_none(place):
    with Consumer(place, "exits", "--keep") as consumer:
        consumer.publish("last", "after")
        assert consumer.outputs("after") == ["last", "after"]
        assert group(place, "exits")["dead"] == 0


def extra_line_is_not_the_next_answer(place):
    with Consumer(place, "extra", "--keep") as consumer:
        consumer.publish("two", "after")
        assert consumer.outputs("after") == ["after"]
        (dead,) = [each for each in place.json("dead", "ls")["events"] if each["group"] == "extra"]
        assert dead["reason"] == "the program printed more than one line", dead
        assert consumer.has_warned("more than one line; restarting it")


def output_without_an_event_restarts_the_program(place):
    with Consumer(place, "idle", "--keep") as consumer:
        consumer.publish("late")
        consumer.outputs("late")
        open(consumer.log + ".go", "w", encoding="utf-8").close()
        consumer.until("the warning", lambda: consumer.has_warned("had no input to answer"))
        consumer.publish("after")
        assert consumer.outputs("after") == ["late", "after"]


def line_before_a_crash_is_no_answer(place):
    with Consumer(place, "crash", "--keep") as consumer:
        consumer.publish("crash", "after")
        assert consumer.outputs("after") == ["after"]


def stray_line_is_no_answer_and_shifts_no_later_result(place):
    with Consumer(place, "shift", "--keep") as consumer:
        consumer.publish("block", "noisy", "next", "after")
        open(consumer.log + ".go", "w", encoding="utf-8").close()
        assert consumer.outputs("after") == ["block", "next", "after"]
        assert consumer.has_warned("restarting it")
    assert not consumer.has_warned("Traceback")  # it has not seen the first byte as a line


def filter_that_echoes_each_byte_answers(place):
    with Consumer(place, "echo", "--keep", program=["cat"]) as consumer:
        consumer.publish("first", "second")
        words = "echo.out", "--from", "start"
        consumer.until("both outputs", lambda: len(listed(place, *words)) == 2)
        assert [each["data"]["data"] for each in listed(place, *words)] == ["first", "second"]
        assert not consumer.has_warned("warning")


def lines_before_the_first_read_are_ignored(place):
    with Consumer(place, "banner", "--keep") as consumer:
        consumer.publish("first", "after")
        assert consumer.outputs("after") == ["first", "after"]


def oversized_output_is_dead_lettered(place):
    for name, options in (("kept-size", ["--keep"]), ("spawned-size", [])):
        with Consumer(place, name, *options) as consumer:
            consumer.publish("large", "huge", "after")
            assert consumer.outputs("after") == ["after"]
            assert group(place, name)["dead"] == 2


def node_is_not_asked_to_time_out_a_slow_program(place):
    """Reads the request from a mock node instead of waiting for a timeout that never comes."""
    queries = []

    class Mock(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            queries.append(urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query))
            body = json.dumps({"name": "invalid", "message": "mock"}).encode()
            self.wfile.write(b"HTTP/1.1 400 No\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))

    with socketserver.UnixStreamServer(place.path + "/mock", Mock) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        subprocess.run([PROGRAM, "run", "--node", f"unix:{place.path}/mock", "--on", "a", "--group",
                        "g", "--once", "--", "true"], env=place.env, capture_output=True,
                       timeout=PATIENCE, check=False)
    assert "limit_ms" not in queries[0], queries


def sigkill_also_ends_what_the_program_started(place):
    for name, options in (("killed-kept", ["--keep"]), ("killed-spawned", [])):
        place.json("send", name, "start", "--as", "ann")
        # The grandchild holds this pipe, so the pipe ends only when the grandchild does.
        reading, writing = os.pipe()
        script = f"(echo started; exec sleep 100) > /dev/fd/{writing} & wait"
        words = place.words("run", "--on-mail", "--as", name, *options, "--", "sh", "-c", script)
        with subprocess.Popen(words, env=place.env, pass_fds=[writing]) as process:
            os.close(writing)
            is_started = select.select([reading], [], [], PATIENCE)[0] and os.read(reading, 100)
            process.kill()
        assert is_started, name
        assert select.select([reading], [], [], PATIENCE)[0], f"{name}: the grandchild survived"
        os.close(reading)


PARTS = (redelivery_waits_for_a_busy_program, program_over_its_limit_is_killed_and_retried,
         kept_program_that_exits_between_events_fails_none, extra_line_is_not_the_next_answer,
         output_without_an_event_restarts_the_program,
         line_before_a_crash_is_no_answer, filter_that_echoes_each_byte_answers,
         stray_line_is_no_answer_and_shifts_no_later_result,
         lines_before_the_first_read_are_ignored,
         oversized_output_is_dead_lettered, node_is_not_asked_to_time_out_a_slow_program,
         sigkill_also_ends_what_the_program_started)

if __name__ == "__main__":
    with Place() as one:
        for part in PARTS:
            part(one)
    print("run_events: all parts passed")
