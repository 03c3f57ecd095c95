#!/usr/bin/env python3
"""Replayed failures, retries and hand-overs in shell scripts, and how a dead letter is debugged."""

import os
import pathlib
import signal
import sys
import time

sys.path.insert(0, os.path.dirname(__file__))
from events_test import until
from place import Place
from steps_test import offer, reaches, restart, serving, text

# The card is declined only once, so a second try would pay beside the invoice.
FALLBACK = """
    said=$($S task step card -- sh -c '
        echo card >> ran; [ -e tried ] || { touch tried; echo blocked; exit 9; }'
    ) || { said="$said $?"; $S task step invoice -- sh -c 'echo invoice >> ran'; }
"""
GATE = "until [ -e go ]; do sleep 0.05; done"


def failure_is_repeated_after_a_suspension_a_crash_and_a_requeue(place: Place) -> None:
    script = FALLBACK + """
        $S task wait-event go fallback.go > /dev/null
        [ -e killed ] || { touch killed; kill -9 $$; }
        $S task step mail -- test -e fixed && echo $said"""
    with serving(place, "fallback", script, "--suspend-after", "0s") as folder:
        task = offer(place, "fallback", "fallback")
        reaches(place, task, "waiting", "event")
        place.json("event", "publish", "fallback.go", "1")
        reaches(place, task, "dead")
        (folder / "fixed").touch()
        place.json("dead", "requeue", task)
        assert reaches(place, task, "done")["result"] == "blocked 9"
    assert text(folder / "ran").split() == ["card", "invoice"]


def dead_letter_shows_its_steps_and_is_requeued_from_one(place: Place) -> None:
    script = r"""set -e
        for name in draft pay; do
            $S task step $name -- sh -c 'echo $STARLING_STEP_KEY >> keys; seq 9000' > /dev/null
        done
        $S task step notify -- sh -c 'printf "in render\377\nno address\n" >&2; test -e fixed'"""
    with serving(place, "refund", script) as folder:
        task = offer(place, "refund", "refund")
        assert all(step["took_ms"] > 0 for step in reaches(place, task, "dead")["steps"][:2])
        shown = place.run("dead", "show", "refund").stdout
        assert "last failure in the step notify:\n  in render?\n  no address\n" in shown, shown
        whole = place.run("dead", "show", "refund", "--step", "pay", "--raw").stdout
        assert whole == "".join(f"{n + 1}\n" for n in range(9000))
        until("the story has the steps", lambda: "\nnotify  step" in place.run("why", task).stdout)
        place.refused(1, "step_not_found", "task", "show", task, "--step", "typo")
        place.refused(1, "step_not_found", "dead", "requeue", task, "--from-step", "typo")
        place.refused(2, "bad_option", "dead", "requeue", task, "--from-step", "")
        (folder / "fixed").touch()
        place.json("dead", "requeue", "refund", "--from-step", "pay")
        reaches(place, task, "done")
    draft, pay, again = (key.partition("@")[0] for key in text(folder / "keys").split())
    assert (draft, pay) == (f"{task}/draft", f"{task}/pay")
    assert again.startswith(f"{pay}/"), again


def step_uses_its_attempts_across_suspensions_and_then_ends_the_task(place: Place) -> None:
    script = "$S task step pay --attempts 3 --backoff 400ms..400ms -- sh -c 'echo >> ran; exit 75'"
    with serving(place, "tries", script, "--suspend-after", "0s") as folder:
        task = offer(place, "tries", "tries")
        assert reaches(place, task, "dead")["failed_step"] == "pay"
        assert len(text(folder / "ran")) == 3
        place.json("dead", "requeue", task)
        until("three more tries", lambda: len(text(folder / "ran")) >= 6)
        reaches(place, task, "dead")
    assert len(text(folder / "ran")) == 6


def each_try_gets_the_same_input_and_the_inner_steps(place: Place) -> None:
    script = """
        twice() { $S task step $1 --attempts 2 --backoff 1ms -- sh -c "$2; ! mkdir $1"; }
        seq 30000 | twice pipe 'wc -l'
        seq 5 > five; twice file 'wc -l' < five
        echo left | { twice unread true; cat; }
        twice outer '$S task step inner -- sh -c "echo inner | tee -a ran"'"""
    with serving(place, "input", script, "--suspend-after", "1h") as folder:
        result = reaches(place, offer(place, "input", "input"), "done")["result"]
    assert result.split() == ["30000", "5", "left", "inner"], result
    assert text(folder / "ran") == "inner\n"


def script_keeps_its_lock_and_its_reservation_across_runs(place: Place) -> None:
    script = """set -e
        $S task lock customer customers/7
        $S task reserve large goodwill 2000 || echo $?
        $S task reserve budget goodwill 100
        $S task decide review 'pay?' --options yes,no --electors absent --within 10ms \
            --human --human-within 1s --default no
        $S task wait-event go owned.go > /dev/null
        $S task settle budget 80
        $S task unlock typo || echo $?
        $S task settle customer 1 || $S task unlock customer
        $S task sleep after 10ms
        $S task locks"""
    place.json("limit", "set", "goodwill", "1000")
    with serving(place, "owned", script, "--suspend-after", "0s"):
        task = offer(place, "owned", "owned")
        reaches(place, task, "waiting", "event")
        assert task in place.run("task", "locks", "customers/").stdout
        place.json("event", "publish", "owned.go", "1")
        result = reaches(place, task, "done")["result"]
    assert result == "5\nno\n2\nno task holds a lock", result
    assert place.json("limit", "show", "goodwill")["free"] == 920


def misused_unlock_or_settlement_gets_a_hint_that_fits(place: Place) -> None:
    script = """
        $S task lock customer misused/7
        $S task reserve budget misused 1
        $S task unlock misused/7 2>&1
        $S task unlock budget 2>&1
        $S task settle customer 1 2>&1
        $S task sleep long 400d 2>&1; true"""
    place.json("limit", "set", "misused", "1")
    with serving(place, "misused", script):
        said = reaches(place, offer(place, "misused", "misused"), "done")["result"]
    for hint in ("not the key", "pass the name of a lock", "pass the name of a reservation"):
        assert hint in said, said
    assert "256 bytes" not in said, said
    outside = place.refused(2, "invalid", "task", "unlock", "customer")
    assert "starling task cancel" in outside["hint"], outside


def unlock_before_the_lock_or_inside_a_step_is_refused_in_every_run(place: Place) -> None:
    script = """
        $S task unlock door; echo $?
        $S task lock door early/1
        $S task step open -- sh -c '$S task unlock door; echo $?; $S task lock b early/2; echo $?'
        $S task wait-event go early.go > /dev/null
        $S task locks early/ | grep -c early/"""
    with serving(place, "early", script, "--suspend-after", "0s"):
        task = offer(place, "early", "early")
        reaches(place, task, "waiting", "event")
        place.json("event", "publish", "early.go", "1")
        result = reaches(place, task, "done")["result"]
    assert result.split() == ["2", "2", "2", "1"], result


def suspension_breaks_no_pipe_and_runs_no_call_of_a_trap(place: Place) -> None:
    script = """exec bash -eo pipefail -c '
        trap "$S task step bye -- echo bye || :; $S task unlock door" EXIT
        $S task lock door trapped/1
        seq 30000 | $S task step count -- wc -l
        $S task wait-event go trapped.go'"""
    with serving(place, "trapped", script, "--suspend-after", "0s"):
        task = offer(place, "trapped", "trapped")
        steps = reaches(place, task, "waiting", "event")["steps"]
        assert "bye" not in [step["name"] for step in steps]
        assert task in place.run("task", "locks", "trapped/").stdout
        place.json("event", "publish", "trapped.go", "went")
        assert reaches(place, task, "done")["result"].split()[-3:] == ["30000", "went", "bye"]


def run_limit_stops_the_command_and_its_children(place: Place) -> None:
    script = """
        $S task step slow --run-limit 200ms -- flock held sh -c 'sleep 600; true'; echo $?
        $S task step quick --run-limit 1h -- flock held echo free"""
    with serving(place, "limit", script):
        assert reaches(place, offer(place, "limit", "limit"), "done")["result"] == "124\nfree"


def call_that_the_script_kills_is_given_up(place: Place) -> None:
    script = f"""
        $S task step slow -- sh -c 'echo slow >> ran; exec sleep 600' & step=$!
        $S task ask-human approval 'ship it?' & question=$!
        {GATE}; sleep 0.2; kill $step $question; wait
        $S task wait-event go race.go"""
    with serving(place, "race", script, "--suspend-after", "1s") as folder:
        task = offer(place, "race", "race")
        until("both began", lambda: text(folder / "ran") and place.json("inbox", "ls")["items"])
        (folder / "go").touch()
        reaches(place, task, "waiting", "event")
        until("the question is withdrawn", lambda: not place.json("inbox", "ls")["items"])
        place.json("event", "publish", "race.go", "went")
        assert reaches(place, task, "done")["result"] == "went"
    assert text(folder / "ran") == "slow\n"


def draining_worker_hands_over_between_steps(place: Place) -> None:
    script = FALLBACK + f"""
        echo $PPID > worker
        $S task step pack -- sh -c 'echo pack >> ran; {GATE}'
        $S task step ship -- sh -c 'echo ship >> ran'"""
    with serving(place, "drains", script, "--grace", "10m") as old:
        task = offer(place, "drains", "drains", "--attempts", "1")
        until("the step runs", lambda: "pack" in text(old / "ran"))
        os.kill(int(text(old / "worker")), signal.SIGTERM)
        until("the worker drains", lambda: "takes no more" in text(old / "log"))
        (old / "go").touch()
        until("the hand-over", lambda: "handed over" in text(old / "log"))
    assert text(old / "ran").split() == ["card", "invoice", "pack"]
    old.rename(old.with_name("drained"))
    with serving(place, "drains", script) as new:
        reaches(place, task, "done")
    assert text(new / "ran") == "ship\n"


def failure_is_sent_again_after_a_restart_of_the_node(place: Place) -> None:
    script = f"""
        $S task step first -- true
        $S task step card -- sh -c 'echo card >> ran; {GATE}; false' ||
            $S task wait-event go restart.go"""
    with serving(place, "restart", script, "--suspend-after", "0s") as folder:
        task = offer(place, "restart", "restart")
        until("the step runs", lambda: text(folder / "ran"))
        restart(place)
        (folder / "go").touch()
        reaches(place, task, "waiting", "event")
        place.json("event", "publish", "restart.go", "went")
        assert reaches(place, task, "done")["result"] == "went"
    assert text(folder / "ran") == "card\n"


def edited_script_continues_no_task_until_it_is_accepted(place: Place) -> None:
    script = pathlib.Path(place.path, "edited.sh")
    script.write_text("$S task step pay -- echo 1 > /dev/null; $S task wait-event go edited.go\n")
    options = ("--suspend-after", "0s")
    with serving(place, "edited", script, *options) as folder:
        task = offer(place, "edited", "edited")
        reaches(place, task, "waiting", "event")
        script.write_text(script.read_text() + "echo again\n")
        place.json("event", "publish", "edited.go", "went")
        assert "has changed" in reaches(place, task, "waiting", "diverged")["diverged"]["reason"]
    folder.rename(folder.with_name("unedited"))
    with serving(place, "edited", script, *options) as folder:
        until("the worker warns", lambda: "starling task accept" in text(folder / "log"))
        until("it serves", lambda: "serving" in text(folder / "log"))
        place.json("task", "accept", "--skill", "edited")
        assert reaches(place, task, "done")["result"] == "went\nagain"


def branch_may_begin_before_another_one_has_repeated_the_record(place: Place) -> None:
    script = """
        { [ ! -e began ] || sleep 0.5; $S task step slow -- touch began; } &
        $S task wait-event go branch.go; $S task step next -- echo next; wait"""
    with serving(place, "branch", script, "--suspend-after", "1s"):
        task = offer(place, "branch", "branch")
        reaches(place, task, "waiting", "event")
        place.json("event", "publish", "branch.go", "went")
        assert reaches(place, task, "done")["result"] == "went\nnext"


def changed_amount_stops_the_task(place: Place) -> None:
    script = """
        $S task reserve budget changing $(cat amount || echo 5.0)
        $S task wait-event go changing.go; touch past"""
    place.json("limit", "set", "changing", "1000")
    with serving(place, "changing", script, "--suspend-after", "0s") as folder:
        task = offer(place, "changing", "changing")
        reaches(place, task, "waiting", "event")
        (folder / "amount").write_text("500")
        place.json("event", "publish", "changing.go", "went")
        assert "amount" in reaches(place, task, "waiting", "diverged")["diverged"]["reason"]
        assert not (folder / "past").exists()


def timeout_around_a_long_wait_is_refused(place: Place) -> None:
    script = "$S task raise typo; echo $? > code; timeout 600 $S task wait-event go never; true"
    with serving(place, "timed", script, "--suspend-after", "0s") as folder:
        assert "pass --wait" in reaches(place, offer(place, "timed", "timed"), "dead")["why"]
    assert text(folder / "code") == "2\n"


PARTS = (edited_script_continues_no_task_until_it_is_accepted, changed_amount_stops_the_task,
         branch_may_begin_before_another_one_has_repeated_the_record,
         timeout_around_a_long_wait_is_refused,
         failure_is_repeated_after_a_suspension_a_crash_and_a_requeue,
         dead_letter_shows_its_steps_and_is_requeued_from_one,
         step_uses_its_attempts_across_suspensions_and_then_ends_the_task,
         each_try_gets_the_same_input_and_the_inner_steps,
         run_limit_stops_the_command_and_its_children, call_that_the_script_kills_is_given_up,
         suspension_breaks_no_pipe_and_runs_no_call_of_a_trap,
         draining_worker_hands_over_between_steps,
         script_keeps_its_lock_and_its_reservation_across_runs,
         misused_unlock_or_settlement_gets_a_hint_that_fits,
         unlock_before_the_lock_or_inside_a_step_is_refused_in_every_run,
         failure_is_sent_again_after_a_restart_of_the_node)

if __name__ == "__main__":
    with Place() as one:
        for part in PARTS:
            started = time.monotonic()
            part(one)
            print(f"{time.monotonic() - started:5.2f} s  {part.__name__}", flush=True)
