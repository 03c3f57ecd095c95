#!/usr/bin/env python3
"""Messages, waiting and programs that stay, from the command line, on a real mesh of one."""

import json
import os
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(__file__))
from events_test import until  # noqa: E402
from place import Place  # noqa: E402


def begin(place, *words):
    """A command that goes on."""
    return subprocess.Popen(place.words(*words), env=place.env, text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE)


def stop(process):
    process.send_signal(signal.SIGINT)
    process.communicate(timeout=30)


def send_and_read(place):
    sent = place.json("send", "bob", "please look at 42", "--as", "ann")
    assert sent["state"] == "kept", sent
    mail = place.json("mail", "ls", "--as", "bob")["items"]
    assert [(each["id"], each["sender"], each["text"], each["state"]) for each in mail] == [
        (sent["id"], "ann", "please look at 42", "kept")], mail
    assert place.json("mail", "read", sent["id"], "--as", "bob")["text"] == "please look at 42"
    assert place.json("mail", "show", sent["id"])["state"] == "read"
    assert place.json("mail", "ls", "--as", "bob", "--unread")["items"] == []
    place.refused(2, "missing_argument", "send", "bob", "who am I?")
    place.refused(1, "message_missing", "mail", "read", "nothing", "--as", "bob")
    odd = "a/b %*c"
    place.json("send", odd, '{"n": 1}', "--as", odd, "--id", "odd", "--keep", "2d")
    shown = place.json("mail", "show", "odd", "--as", odd)
    assert (shown["to"], shown["data"], shown["keep_ms"]) == (odd, {"n": 1}, 172_800_000), shown


def reply_by_id(place):
    for sender in ("gus", "hal"):
        place.json("send", "ida", "hello", "--as", sender, "--id", "same")
    read = place.json("mail", "read", "same", "--as", "ida", "--from", "hal", "--reply", "hi")
    assert (read["sender"], read["state"]) == ("hal", "answered"), read
    assert [each["text"] for each in place.json("mail", "ls", "--as", "hal")["items"]] == ["hi"]
    assert place.json("mail", "show", "same", "--as", "ida", "--from", "gus")["state"] == "kept"


def answer_by_a_program(place):
    worker = begin(place, "run", "--on-mail", "--as", "cid", "--", "sh", "-c",
                   "sed 's/.*\"text\":\"\\([^\"]*\\)\".*/\\1, too/'")
    place.json("send", "cid", "good morning", "--as", "dan")
    replies = until("a reply", lambda: place.json("mail", "ls", "--as", "dan")["items"])
    assert [each["text"] for each in replies] == ["good morning, too"], replies
    stop(worker)


def oversized_reply_is_not_retried(place):
    worker = begin(place, "run", "--on-mail", "--as", "max", "--", "sh", "-c",
                   "n=$(grep -o '[0-9]* bytes' | awk 'NR<2{print $1}');"
                   "head -c $n /dev/zero | tr '\\0' x")
    for size in (40_000, 70_000):  # over the node's limit, and over the command's own
        sent = place.json("send", "max", f"{size} bytes", "--as", "dan")["id"]
        failure = until("a failure", lambda m=sent: place.json("mail", "show", m)["failure"])
        assert "32 KiB" in failure, failure
        assert place.json("mail", "show", sent)["state"] == "undeliverable"
    stop(worker)


def wait_for_things(place):
    waiting = begin(place, "wait", "--mail", "--as", "eve")
    place.json("send", "eve", "wake up", "--as", "ann")
    assert waiting.wait(30) == 0, waiting.communicate()
    assert place.run("wait", "--mail", "--as", "eve").returncode == 0  # it was not read yet
    place.json("set", "plan/x", "1")
    version = place.json("get", "plan/x")["items"][0]["version"]
    place.refused(4, "timed_out", "wait", "--key", "plan/x", "--since", version, "--for", "300ms")
    place.json("set", "plan/x", "2")
    changed = place.json("wait", "--key", "plan/x", "--since", version)
    assert changed["key"]["entry"]["value"] == 2, changed
    place.refused(2, "missing_argument", "wait")
    place.refused(2, "missing_argument", "wait", "--mail")
    ignored = place.run("wait", "--key", "plan/x", "--as", "eve", "--for", "100ms")
    assert "--as has no effect without --mail" in ignored.stderr, ignored


def one_program_stays(place):
    with tempfile.TemporaryDirectory() as folder:
        script = os.path.join(folder, "count.py")
        with open(script, "w", encoding="utf-8") as file:
            file.write("import json, sys\n"
                       "for n, line in enumerate(sys.stdin):\n"
                       "    print(json.dumps([n, json.loads(line)['data']]), flush=True)\n")
        worker = begin(place, "run", "--on", "kept.raw", "--group", "kept", "--out", "kept.done",
                       "--keep", "--", sys.executable, script)
        until("a member", lambda: [g for g in place.json("group", "ls")["items"]
                                   if g["group"] == "kept" and g["members"]])
        for number in range(3):
            place.json("event", "publish", "kept.raw", str(number), "--subject", "x")

        def done():
            lines = place.run("event", "tail", "kept.done", "--from", "start", "--once", "-o",
                              "jsonl").stdout.splitlines()
            return [json.loads(line)["data"] for line in lines] if len(lines) == 3 else None
        assert until("three outputs", done) == [[0, 0], [1, 1], [2, 2]]
        place.json("event", "publish", "kept.raw", "3", "--seen-by", "kept", "--wait", "20s")
        place.refused(4, "not_seen", "event", "publish", "kept.raw", "4", "--seen-by", "nobody",
                      "--wait", "100ms")
        stop(worker)


def main():
    with Place() as place:
        for check in (send_and_read, reply_by_id, answer_by_a_program,
                      oversized_reply_is_not_retried, wait_for_things, one_program_stays):
            check(place)
            print("ok", check.__name__)


if __name__ == "__main__":
    main()
