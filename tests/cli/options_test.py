#!/usr/bin/env python3
"""Options and request fields either take effect or are rejected by name. Uses a one-node mesh."""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.dirname(__file__))
from place import PROGRAM, Place

# The option that has no effect, and a command line that contains it.
REJECTED_FLAGS = [
    ("--skill", "run --skill s --on a --group g -- true"),
    ("--skill", "run --skill s --on-mail --as ann -- true"),
    ("--on", "run --on a --on-mail --as ann -- true"),
    ("--group", "run --skill s --group g -- true"),
    ("--group", "run --on-mail --as ann --group g -- true"),
    ("--out", "run --skill s --out b -- true"),
    ("--out", "run --on-mail --as ann --out b -- true"),
    ("--keep", "run --skill s --keep -- true"),
    ("--attempts", "run --vote --attempts 2 -- true"),
    ("--unordered", "run --on-mail --as ann --unordered -- true"),
    ("--slots", "run --on-mail --as ann --slots 2 -- true"),
    ("--acp", "run --on a --group g --acp -- true"),
    ("--allow-tools", "run --skill s --allow-tools -- true"),
    ("--raw", "get k --raw -o jsonl"),
    ("--json-value", "get k --raw --json-value"),
    ("--json-value", "register get k --json-value -o name"),
    ("--raw", "task offer s 1 --raw"),
    ("--suspend-after", "run --on a --group g --suspend-after 1s -- true"),
    ("--when", "task offer s 1 --when failed"),
    ("--id", "task offer s 1 --name a --id k"),
    ("--timeout", "task offer s 1 --name a --timeout 1s"),
    ("--timeout", "task sleep a 1s --timeout 1s"),
    ("--dependents", "dead requeue g --all --dependents"),
    ("--text", "register cas k --remove --text --if-version 0"),
    ("--wait", "event publish a 1 --wait 2s"),
    ("--since", "wait --event a --since 3"),
    ("--once", "members --once"),
    ("--restart-after", "bench registers --restart-after 1s"),
    ("--tcp", "join slj1_x --no-run --tcp 127.0.0.1:0"),
    ("--node", "sim run --node 9"),
    ("--node", "dev --node 5"),
    ("--node", "node --node ann"),
    ("--timeout", "sim sweep --timeout 1s"),
    ("--output", "ls --json -o name"),
    ("--output name", "policy show -o name"),
    ("--output name", "apply -o name"),
    ("--verbose", "ls -q -v"),
    ("--out", "man get --out pages"),
    ("--all", "help get --all"),
    ("--file", "apply a.json -f b.json"),
]

REJECTED_FIELDS = [
    ("timeout_ms", "POST", "/v1/tasks", {"skill": "s", "timeout_ms": 5}),
    ("retry_after_ms", "POST", "/v1/tasks/00/fail",
     {"epoch": "1", "retry": False, "retry_after_ms": 5}),
    ("output", "POST", "/v1/groups/g/report", {"id": "1", "end": "retry", "output": 1}),
    ("set", "POST", "/v1/groups/g/report", {"id": "1", "end": "reject", "set": {"a": 1}}),
    ("reason", "POST", "/v1/groups/g/report", {"id": "1", "reason": "bad"}),
    ("after_ms", "POST", "/v1/groups/g/report", {"id": "1", "after_ms": 5}),
    ("reply", "POST", "/v1/inbox/done", {"work": "1", "reply": 1, "again_ms": 5}),
    ("reason", "POST", "/v1/inbox/done", {"work": "1", "reason": "bad"}),
    ("again_ms", "POST", "/v1/inbox/done", {"work": "1", "end": "failed", "again_ms": 5}),
    ("root_signature", "POST", "/v1/state",
     {"steps": [{"key": "k", "value": 1}], "root_signature": "00"}),
    ("within_ms", "POST", "/v1/events", {"type": "a", "within_ms": 5}),
    ("wait_ms", "GET", "/v1/events/list?type=a&by_time=true&wait_ms=5", None),
    ("type", "GET", "/v1/state/k?latest=true&type=counter", None),
]


def run(place, line, **variables):
    environment = {**place.env, "XDG_STATE_HOME": place.path, **variables}
    return subprocess.run([PROGRAM, *line.split()], env=environment, cwd=place.path, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=15, check=False)


def flags_without_effect_are_rejected(place):
    for option, line in REJECTED_FLAGS:
        done = run(place, line, STARLING_NODE="unix:" + place.socket)
        assert done.returncode == 2, (line, done)
        assert option + " " in done.stderr, (line, done)
        assert "has no option" not in done.stderr, (line, done)


def environment_may_set_options_that_are_not_used(place):
    done = run(place, "members", STARLING_NODE="unix:" + place.socket, STARLING_ONCE="1")
    assert done.returncode == 0, done
    assert run(place, "sim run --print-plan", STARLING_NODE="dev-1").returncode == 0


def switches_can_be_turned_off(place):
    node = "unix:" + place.socket
    place.json("set", "kept/a", "1")
    for value in ("0", "false", "No", "OFF"):
        done = run(place, "del --prefix kept/", STARLING_NODE=node, STARLING_YES=value)
        assert done.returncode == 2, done
        assert "--yes" in done.stderr, done
    assert run(place, "del --prefix kept/", STARLING_NODE=node, STARLING_YES="1").returncode == 0


def verbose_shows_the_options_in_effect(place):
    done = run(place, "ls -v", STARLING_NODE="unix:" + place.socket, STARLING_LIMIT="3")
    assert "option limit = 3\n" in done.stderr, done


def fields_without_effect_are_rejected(place):
    for field, method, path, body in REJECTED_FIELDS:
        status, error = place.http(method, path, body)
        assert status == 400, (path, status, error)
        assert error["message"].startswith(field), (path, status, error)


def types_that_do_not_fit_a_strict_key_are_rejected(place):
    place.json("apply", given=json.dumps({"records": {"plan/": {"strict": True}}}))
    place.refused(2, "type_mismatch", "set", "plan/a", "1", "--type", "mv")
    place.json("set", "plan/a", "1")
    place.refused(2, "query_malformed", "get", "plan/a", "--latest", "--type", "counter")
    assert place.json("get", "plan/a", "--latest", "--type", "strict")["items"][0]["value"] == 1


def patterns_that_match_no_event_are_rejected(place):
    for pattern in ("*.paid", "a.*.b", "a.**"):
        for words in (["event", "tail", pattern, "--once"], ["wait", "--event", pattern],
                      ["run", "--on", pattern, "--group", "g", "--", "true"]):
            done = place.run(*words)
            assert done.returncode == 2, (words, done)
            assert pattern in done.stderr, (words, done)
    done = place.run("run", "--on", "a", "--group", "g", "--out", "b.*", "--", "true")
    assert done.returncode == 2, done
    assert "b.*" in done.stderr, done


def a_list_of_event_types_gets_a_warning(place):
    for words in ("event tail a,b --once", "wait --event a,b --for 10ms",
                  "run --on a,b -- true"):
        assert "a,b is one event type" in place.run(*words.split()).stderr, words


def files_of_another_syntax_are_refused(place):
    for words in (["apply"], ["contract", "push", "-", "--name", "c"]):
        done = subprocess.run(place.words(*words), env=place.env, input='{"a": 1 /* b */}',
                              text=True, capture_output=True, check=False)
        assert done.returncode == 2, done
        assert "standard input: invalid JSON: line 1, column 9" in done.stderr, done
    with open(place.path + "/node.yaml", "w", encoding="utf-8") as file:
        file.write("name: ann\n")
    assert "YAML" in run(place, "node --config node.yaml").stderr


def a_policy_file_can_be_an_argument(place):
    with open(place.path + "/rules.json", "w", encoding="utf-8") as file:
        json.dump({"records": {"plan/": {"strict": True}, "stock/": {"strict": True}}}, file)
    assert place.json("policy", "diff", file.name)["items"]
    place.json("apply", file.name)
    assert place.json("policy", "show")["records"]["stock/"] == {"strict": True}


def the_environment_drops_no_rule(place):
    with open(place.path + "/before.json", "w", encoding="utf-8") as file:
        json.dump(place.json("policy", "show"), file)
    version = place.json("apply", "--merge", given='{"records": {"a/": {"ttl": "1h"}}}')["version"]
    for variables in ({"STARLING_FORCE": "1"}, {"STARLING_IF_VERSION": version}):
        done = run(place, "apply before.json", STARLING_NODE="unix:" + place.socket, **variables)
        assert done.returncode != 0, done
        assert "would drop" in done.stderr, done


PARTS = (flags_without_effect_are_rejected, environment_may_set_options_that_are_not_used,
         switches_can_be_turned_off, verbose_shows_the_options_in_effect,
         fields_without_effect_are_rejected, types_that_do_not_fit_a_strict_key_are_rejected,
         patterns_that_match_no_event_are_rejected, a_list_of_event_types_gets_a_warning,
         files_of_another_syntax_are_refused, a_policy_file_can_be_an_argument,
         the_environment_drops_no_rule)

if __name__ == "__main__":
    with Place() as one:
        for part in PARTS:
            part(one)
    print("options: all parts passed")
