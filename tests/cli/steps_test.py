#!/usr/bin/env python3
"""Steps, waits, subtasks, graphs and checks in shell scripts, on a real mesh of one."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, os.path.dirname(__file__))
from events_test import PATIENCE, until
from place import PROGRAM, Place


@contextlib.contextmanager
def serving(place: Place, skill: str, script: str | pathlib.Path,
            *options: str) -> Iterator[pathlib.Path]:
    """Runs a worker in a new folder, whose file `log` has the worker's output."""
    folder = pathlib.Path(place.path, skill)
    folder.mkdir()
    environment = {**place.env, "S": os.path.abspath(PROGRAM), "XDG_STATE_HOME": place.path}
    command = ("-c", script) if isinstance(script, str) else (str(script),)
    words = place.words("run", "--skill", skill, *options, "--", "sh", *command)
    with open(folder / "log", "w", encoding="utf-8") as log, subprocess.Popen(
            [environment["S"], *words[1:]], env=environment, cwd=folder, stdout=log,
            stderr=log) as worker:
        try:
            yield folder
        except BaseException:
            print(text(folder / "log"), file=sys.stderr)
            raise
        finally:
            worker.send_signal(signal.SIGINT)


def text(path: pathlib.Path) -> str:
    return path.read_text(encoding="utf-8") if path.exists() else ""


def offer(place: Place, skill: str, key: str, *options: str, payload: str = "null") -> str:
    return str(place.json("task", "offer", skill, payload, "--id", key, *options)["id"])


def reaches(place: Place, task: str, state: str, why: str | None = None) -> Any:
    deadline = time.monotonic() + PATIENCE
    while True:
        shown = place.json("task", "show", task)
        if shown["state"] == state and why in (None, shown["why"]):
            return shown
        assert time.monotonic() < deadline, (state, why, shown)
        time.sleep(0.05)


def restart(place: Place) -> None:
    place.node.kill()
    place.node.wait()
    place.node = subprocess.Popen(place.node.args, env=place.env, stdout=subprocess.DEVNULL)
    until("the node is ready", lambda: place.run("status", "--wait").returncode == 0)


def recorded_step_prints_the_same_bytes_without_running(place: Place) -> None:
    script = r"""
        run=$($S task saved); run=$((${run:-0} + 1))
        $S task step bytes -- sh -c 'echo bytes >> ran; printf "\377\0a\r\n\n"' > bytes-$run
        $S task step text -- sh -c 'echo text >> ran; printf "{ \"a\": 1.10 }\0 \n"' > text-$run
        $S task step empty -- sh -c 'echo empty >> ran' > empty-$run
        $S task step long -- sh -c 'echo long >> ran; seq 30000' > long-$run
        $S task save $run
        [ $run = 2 ] || { echo 1ms; exit 75; }
        $S task saved"""
    with serving(place, "bytes", script) as folder:
        shown = reaches(place, offer(place, "bytes", "bytes"), "done")
    outputs = {"bytes": b"\xff\0a\r\n\n", "text": b'{ "a": 1.10 }\0 \n', "empty": b"",
               "long": "".join(f"{n + 1}\n" for n in range(30000)).encode()}
    assert shown["result"] == 2, shown
    assert text(folder / "ran").split() == list(outputs), shown
    assert [step["name"] for step in shown["steps"]] == list(outputs), shown
    for name, output in outputs.items():
        assert [(folder / f"{name}-{run}").read_bytes() for run in (1, 2)] == [output] * 2, name
    assert "\nempty  step  " in place.run("task", "show", "bytes").stdout


def failed_step_records_nothing_and_a_name_is_used_once(place: Place) -> None:
    script = """
        $S task step a -- sh -c 'echo partial; exit 42'; echo $?
        $S task step a -- sh -c 'kill -9 $$'; echo $?
        $S task step a -- head -c 16777217 /dev/zero; echo $?
        $S task step a -- echo second; echo $?
        $S task step a -- echo third; echo $?
        $S task sleep a 1ms; echo $?
        $S task step '' -- echo nameless; echo $?"""
    with serving(place, "fails", script) as folder:
        result = reaches(place, offer(place, "fails", "fails"), "done")["result"]
    assert result.split() == ["partial", "42", "137", "2", "second", "0", "5", "5", "2"], result
    assert "more than 16 MiB" in text(folder / "log")
    assert "already used" in text(folder / "log")


def steps_need_a_task_with_a_key(place: Place) -> None:
    for words in ("step a -- true", "save 1", "saved", "sleep a 1s", "offer s 1 --name a"):
        done = place.run("task", *words.split())
        assert done.returncode == 2, done
        assert "starling run --skill" in done.stderr, done
    place.refused(2, "missing_argument", "task", "step", "a", "true")
    with serving(place, "keyless", "$S task step a -- true"):
        task = place.http("POST", "/v1/tasks", {"skill": "keyless"})[1]["id"]
        assert "without a key" in reaches(place, task, "dead")["why"]


def suspended_script_does_not_run_past_its_wait(place: Place) -> None:
    wait = "$S task wait-event paid shop.paid --subject $id; echo $id >> past"
    script = f"""
        export id=$(cat)
        case $id in
            1) {wait};;
            2) trap : TERM; {wait};;
            3) bash -mc '({wait}); true';;
        esac"""
    with serving(place, "pays", script, "--suspend-after", "0s") as folder:
        tasks = [offer(place, "pays", f"pays-{n}", "--attempts", "1", payload=n) for n in "123"]
        for task in tasks:
            until("suspended", lambda t=task: f"{t}  suspended: it waits for paid\n"
                  in text(folder / "log"))
            assert reaches(place, task, "waiting", "event")["attempts"][0]["outcome"] == "suspended"
        assert "waits for an event about 1 (paid)" in place.run("task", "show", tasks[0]).stdout
        assert not (folder / "past").exists()
        for n, task in zip("123", tasks, strict=True):
            place.json("event", "publish", "shop.paid", f"coin {n}", "--subject", n)
            assert reaches(place, task, "done")["result"] == f"coin {n}"
    assert text(folder / "past").split() == ["1", "2", "3"]
    assert "stopped" not in text(folder / "log"), text(folder / "log")


def program_is_not_suspended_while_a_step_runs_or_it_holds_a_lease(place: Place) -> None:
    script = """
        echo began >> runs
        $S task step slow -- sh -c 'touch running; until [ -e woke ]; do sleep 0.05; done' &
        until [ -e running ]; do sleep 0.05; done
        $S task sleep beside 500ms; touch woke; wait
        $S lease run door -- $S task sleep inside 500ms"""
    with serving(place, "busy", script, "--suspend-after", "0s") as folder:
        reaches(place, offer(place, "busy", "busy"), "done")
    assert text(folder / "runs") == "began\n"


def waiting_program_is_suspended_before_its_timeout(place: Place) -> None:
    script = "echo began >> runs; $S task wait-event go shop.late"
    with serving(place, "late", script, "--suspend-after", "1h") as folder:
        task = offer(place, "late", "late", "--run-limit", "10s", "--attempts", "1")
        reaches(place, task, "waiting", "event")
        place.json("event", "publish", "shop.late", "came")
        assert reaches(place, task, "done")["result"] == "came"
    assert text(folder / "runs").split() == ["began", "began"]


def empty_subject_is_refused(place: Place) -> None:
    script = '$S task wait-event go shop.any --subject "" 2>&1 || true'
    with serving(place, "empty", script):
        assert "must not be empty" in reaches(place, offer(place, "empty", "e"), "done")["result"]


def answer_and_timeout_are_the_same_in_later_runs(place: Place) -> None:
    script = """
        $S task wait-event never shop.never --wait 100ms; echo $?
        $S task sleep nap 100ms
        $S task ask-human approval 'ship it?' --options yes,no --default no"""
    with serving(place, "asks", script, "--suspend-after", "0s"):
        task = offer(place, "asks", "asks", "--attempts", "1")
        reaches(place, task, "waiting", "human")
        (question,) = place.json("inbox", "ls")["items"]
        place.json("inbox", "answer", question["id"], "yes", "--as", "eva")
        assert reaches(place, task, "done")["result"] == "4\nyes"


def subtasks_run_once_in_the_slot_of_their_parent(place: Place) -> None:
    script = """
        n=$(cat); echo $n >> runs
        [ $n = 3 ] && exit 1
        [ $n != 0 ] && echo $((n * 10)) && exit
        $S task offer parts 1 --name one > one & $S task offer parts 2 --name two > two; wait
        [ -e again ] || { touch again; echo 1ms; exit 75; }
        $S task offer parts 3 --name three; echo $? $(cat one two)"""
    with serving(place, "parts", script, "--suspend-after", "1h") as folder:
        shown = reaches(place, offer(place, "parts", "whole", payload="0"), "done")
    assert shown["result"] == "7 10 20", shown
    assert sorted(text(folder / "runs").split()) == ["0", "0", "1", "2", "3"]
    assert sorted(each["state"] for each in shown["subtasks"]) == ["dead", "done", "done"], shown
    parts = place.run("task", "ls", "--follows", shown["id"][:8], "-o", "name").stdout.split()
    assert sorted(parts) == sorted(each["id"] for each in shown["subtasks"])
    assert parts[0][:8] in place.run("task", "show", "whole").stdout.split("SUBTASK")[1]
    assert "parent " + shown["id"] in place.run("task", "show", parts[0]).stdout


def cancelled_parent_shows_its_subtask(place: Place) -> None:
    with serving(place, "parent", "$S task offer nobody 1 --name child"):
        task = offer(place, "parent", "parent")
        (child,) = until("a subtask", lambda: place.json("task", "show", task).get("subtasks"))
        place.json("task", "cancel", task)
        reaches(place, child["id"], "cancelled")
    assert [each["id"] for each in place.json("task", "show", task)["subtasks"]] == [child["id"]]


def compensation_sees_the_step_that_a_cancellation_met(place: Place) -> None:
    script = """
        $S task step reserve -- true
        $S task step charge -- sh -c 'touch began; sleep 600'"""
    with serving(place, "buy", script) as folder, serving(place, "undo", "$S task show buy --json"):
        task = offer(place, "buy", "buy")
        undo = offer(place, "undo", "undo-buy", "--after", task, "--when", "failed")
        until("the step has begun", (folder / "began").exists)
        place.json("task", "cancel", task)
        steps = reaches(place, undo, "done")["result"]["steps"]
    seen = [(each["name"], each["error"]) for each in steps]
    assert seen == [("reserve", ""), ("charge", "interrupted")], steps


def graph_gets_its_inputs_and_is_requeued_together(place: Place) -> None:
    script = """
        case $(cat) in
            1) [ -e mended ] && echo first;;
            2) echo $($S task inputs a) $($S task inputs);;
        esac"""
    place.refused(1, "task_not_found", "task", "offer", "graph", "2", "--after", "misspelt")
    place.refused(2, "task_malformed", "task", "offer", "graph", "2", "--after", "")
    first = offer(place, "graph", "a", payload="1")
    second = offer(place, "graph", "b", "--after", "a", payload="2")
    offer(place, "graph", "undo", "--after", second[:8], "--when", "failed", payload="3")
    reaches(place, "b", "waiting", "dependency")
    assert f"  after {first[:8]}\n" in place.run("task", "show", "b").stdout
    with serving(place, "graph", script) as folder:
        reaches(place, "b", "dead")
        reaches(place, "undo", "done")
        (folder / "mended").touch()
        requeued = place.run("dead", "requeue", "a", "--dependents", "-o", "name")
        assert requeued.stdout.split() == [first, second], requeued
        assert reaches(place, "b", "done")["result"] == 'first {"a":"first"}'


def task_starts_no_earlier_than_its_time(place: Place) -> None:
    before = time.time()
    shown = reaches(place, offer(place, "later", "later", "--at", "2h"), "waiting", "sleep")
    assert before + 7199 < shown["offer"]["at_ms"] / 1000 < time.time() + 7201, shown
    assert "  not before " in place.run("task", "show", "later").stdout
    place.refused(2, "bad_option", "task", "offer", "later", "1", "--at", "soon")
    place.refused(2, "bad_option", "task", "offer", "later", "1", "--after", "a", "--when", "x")


def rejected_result_comes_back_with_feedback(place: Place) -> None:
    review = """grep -q 'draft sources' && ok=true || ok=false
        echo '{"accept": '$ok', "reason": "sources"}'"""
    with serving(place, "write", "echo draft $($S task feedback)", "--as", "writer"), \
            serving(place, "review", review, "--as", "editor"):
        task = offer(place, "write", "essay", "--check", "review")
        assert reaches(place, task, "done")["result"] == "draft sources"


def task_without_progress_is_listed_as_stuck(place: Place) -> None:
    place.json("apply", given=json.dumps({"skills": {"hangs": {"stuck_after": "1s"}}}))
    with serving(place, "hangs", "sleep 600"):
        task = offer(place, "hangs", "hangs")
        stuck = until("a stuck task", lambda: place.json("task", "ls", "--stuck")["items"])
        assert [each["id"] for each in stuck] == [task], stuck
        assert "  stuck: " in place.run("task", "show", task).stdout


def deadlock_names_its_cycle(place: Place) -> None:
    script = """[ $(cat) = 1 ] && set 2 || set 1
        $S task offer circle $1 --id circle-$1 --wait; true"""
    with serving(place, "circle", script, "--slots", "2") as folder:
        tasks = [offer(place, "circle", "circle-1", payload="1")]
        reaches(place, tasks[0], "done")
    tasks.append(place.json("task", "show", "circle-2")["id"])
    (cycle,) = [line for line in text(folder / "log").splitlines() if line.startswith("  cycle: ")]
    assert all(task in cycle for task in tasks), cycle


def step_and_wait_outlast_a_restart_of_the_node(place: Place) -> None:
    script = """
        $S task step first -- sh -c 'echo first >> ran'
        $S task wait-event go shop.go > event &
        $S task step second -- sh -c 'echo second >> ran; until [ -e go ]; do sleep 0.05; done'
        wait; cat event"""
    with serving(place, "lasts", script, "--suspend-after", "1h") as folder:
        task = offer(place, "lasts", "lasts")
        until("the second step runs", lambda: "second" in text(folder / "ran"))
        restart(place)
        (folder / "go").touch()
        place.json("event", "publish", "shop.go", "went")
        assert reaches(place, task, "done")["result"] == "went"
    assert text(folder / "ran").split() == ["first", "second"]


def program_starts_again_if_another_worker_made_progress(place: Place) -> None:
    script = """
        echo $PPID >> runs
        $S task step a -- sh -c 'touch running; sleep 600'; $S task saved"""

    def take_over(_: str, task: Any) -> bool:
        for action, fields in (("step", {"name": "a", "value": "theirs "}), ("save", {"value": 5}),
                               ("fail", {"retry_after_ms": 1})):
            path = f"/v1/tasks/{task['id']}/{action}"
            assert place.http("POST", path, {"epoch": task["epoch"], **fields})[1]["counts"]
        return True

    with serving(place, "moves", script) as folder:
        task = offer(place, "moves", "moves")
        until("the step runs", (folder / "running").exists)
        worker = int(text(folder / "runs"))
        os.kill(worker, signal.SIGSTOP)
        try:
            restart(place)
            place.stream("/v1/serve?skill=moves", take_over)
        finally:
            os.kill(worker, signal.SIGCONT)
        assert reaches(place, task, "done")["result"] == "theirs 5"
    assert len(text(folder / "runs").split()) == 2


PARTS = (recorded_step_prints_the_same_bytes_without_running,
         failed_step_records_nothing_and_a_name_is_used_once, steps_need_a_task_with_a_key,
         suspended_script_does_not_run_past_its_wait,
         program_is_not_suspended_while_a_step_runs_or_it_holds_a_lease,
         waiting_program_is_suspended_before_its_timeout, empty_subject_is_refused,
         answer_and_timeout_are_the_same_in_later_runs,
         subtasks_run_once_in_the_slot_of_their_parent, cancelled_parent_shows_its_subtask,
         compensation_sees_the_step_that_a_cancellation_met,
         graph_gets_its_inputs_and_is_requeued_together, task_starts_no_earlier_than_its_time,
         rejected_result_comes_back_with_feedback, task_without_progress_is_listed_as_stuck,
         deadlock_names_its_cycle, step_and_wait_outlast_a_restart_of_the_node,
         program_starts_again_if_another_worker_made_progress)

if __name__ == "__main__":
    with Place() as one:
        for part in PARTS:
            started = time.monotonic()
            part(one)
            print(f"{time.monotonic() - started:5.2f} s  {part.__name__}", flush=True)
