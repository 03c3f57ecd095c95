#!/usr/bin/env python3
"""The lease under a script's lock, blocks that open again, and tasks without a quorum."""

import json
import os
import sys
import time

sys.path.insert(0, os.path.dirname(__file__))
from events_test import until
from place import Place
from steps_test import offer, reaches, serving, text

DRAFT = "draft=$($S task feedback | wc -l)"
REVIEW = """
    until [ -e go ]; do sleep 0.05; done
    if grep -q '"result": *0'; then echo '{"accept": false, "reason": "again"}'
    else echo '{"accept": true}'; fi"""


def parallel_and_nested_steps_share_the_fencing_token(place: Place) -> None:
    script = """set -e
        $S task lock customer fenced/1
        $S task step left -- sh -c '
            $S task step inner -- printenv STARLING_LOCK_FENCE >> fences
            until [ -e right ]; do sleep 0.05; done' &
        $S task step right -- sh -c 'printenv STARLING_LOCK_FENCE >> fences; touch right'
        wait
        $S task sleep rest 300ms
        $S task step later -- printenv STARLING_LOCK_FENCES > later
        $S task unlock customer
        $S task step outside -- sh -c 'echo "none$STARLING_LOCK_FENCE"'"""
    with serving(place, "fenced", script, "--suspend-after", "0s") as folder:
        assert reaches(place, offer(place, "fenced", "fenced"), "done")["result"] == "none"
    first, second = map(int, text(folder / "fences").split())
    assert first == second < json.loads(text(folder / "later"))["customer"]


def unlock_waits_for_a_step_in_the_background(place: Place) -> None:
    script = """set -e
        $S task lock customer behind/1
        $S task step write -- sh -c 'touch began; sleep 0.5; touch written' &
        until [ -e began ]; do sleep 0.02; done
        $S task unlock customer
        ls written"""
    with serving(place, "behind", script):
        task = offer(place, "behind", "behind", "--attempts", "1")
        assert reaches(place, task, "done")["result"] == "written"


def script_that_loses_its_lease_is_killed_and_uses_no_attempt(place: Place) -> None:
    script = """
        $S task lock customer lost/1
        $S task step write -- sh -c '
            trap "" TERM; [ -e fence ] && again=1; echo $STARLING_LOCK_FENCE > fence
            while echo $STARLING_LOCK_FENCE >> writes; [ -z "$again" ]; do sleep 0.02; done'"""
    with serving(place, "lost", script) as folder:
        task = offer(place, "lost", "lost", "--attempts", "1")
        until("the step runs", lambda: text(folder / "writes"))
        place.json("lease", "release", "starling/task-lock/lost/1", text(folder / "fence").strip())
        reaches(place, task, "done")
    writes = [int(each) for each in text(folder / "writes").split()]
    assert writes == sorted(writes)
    assert len(set(writes)) == 2


def step_waits_for_the_lease_of_an_earlier_run(place: Place) -> None:
    name = "starling/task-lock/taken/1"
    old = place.json("lease", "acquire", name, "--term", "1m")["fence"]
    script = "$S task lock customer taken/1; touch in; $S task step write -- touch written"
    with serving(place, "taken", script) as folder:
        task = offer(place, "taken", "taken")
        until("the task has the lock", (folder / "in").exists)
        time.sleep(0.3)
        assert not (folder / "written").exists()
        place.json("lease", "release", name, str(old))
        reaches(place, task, "done")


def second_draft_locks_and_reserves_again(place: Place) -> None:
    place.json("limit", "set", "drafts", "1000")
    script = f"""set -e; {DRAFT}
        $S task lock document drafts/1
        $S task reserve budget drafts 100
        $S task step edit-$draft -- $S task locks drafts/ > during-$draft
        $S task sleep rest-$draft 200ms
        $S task settle budget 30
        $S task unlock document
        $S task step after-$draft -- $S task locks drafts/ > after-$draft
        echo $draft"""
    with (
        serving(place, "draft", script, "--suspend-after", "0s", "--as", "writer") as folder,
        serving(place, "review", REVIEW, "--as", "editor") as reviewer,
    ):
        (reviewer / "go").touch()
        reaches(place, offer(place, "draft", "draft", "--check", "review"), "done")
    for draft in 0, 1:
        assert "drafts/1" in text(folder / f"during-{draft}")
        assert text(folder / f"after-{draft}") == "no task holds a lock\n"
    until("both settle", lambda: float(place.json("limit", "show", "drafts")["spent"]) == 60)


def second_draft_fails_if_another_task_has_held_the_lock_since_its_first_step(place: Place) -> None:
    script = f"""{DRAFT}
        $S task lock document stale/1
        $S task step read -- sh -c 'echo read >> ran'
        $S task step edit-$draft -- sh -c 'echo edit >> ran'
        $S task unlock document
        echo $draft"""
    with (
        serving(place, "stale", script, "--as", "writer") as folder,
        serving(place, "slow-review", REVIEW, "--as", "editor") as reviewer,
    ):
        task = offer(place, "stale", "stale", "--check", "slow-review")
        reaches(place, task, "waiting", "check")
        reaches(place, offer(place, "stale", "rival"), "done")
        (reviewer / "go").touch()
        assert "lock_interrupted" in reaches(place, task, "dead")["why"]
        assert text(folder / "ran").split() == ["read", "edit"] * 2
        place.json("dead", "requeue", task, "--from-step", "document")
        reaches(place, task, "done")


def script_waits_for_a_budget_charges_it_and_settles_in_a_trap(place: Place) -> None:
    place.json("limit", "set", "words", "1000")
    place.json("limit", "reserve", "words", "700", "--id", "rival")
    script = """
        $S task reserve hasty words 400 --wait 200ms; echo $? > hasty
        $S task charge words 1; echo $? > outside
        $S task reserve budget words 400
        $S task step ask -- sh -c '$S task charge words && $S task charge words 30'
        trap '$S task settle budget 7; exit 1' TERM
        touch streaming
        sleep 600 & wait"""
    with serving(place, "words", script, "--suspend-after", "0s") as folder:
        task = offer(place, "words", "words")
        until("the timeout", lambda: text(folder / "outside"))
        reaches(place, task, "waiting", "reservation")
        place.json("limit", "settle", "rival", "100")
        until("its turn", (folder / "streaming").exists)
        place.json("task", "cancel", task)
        until("all count", lambda: float(place.json("limit", "show", "words")["spent"]) == 137)
    assert text(folder / "hasty") == "5\n"
    assert text(folder / "outside") != "0\n"


def step_without_a_quorum_is_refused_once(place: Place) -> None:
    script = "echo run >> ran; $S task step pump -- sh -c 'echo dose >> ran'"
    with serving(place, "dose", script) as folder:
        task = offer(place, "dose", "dose", "--no-quorum")
        reaches(place, task, "dead")
    assert text(folder / "ran") == "run\n"


PARTS = (
    parallel_and_nested_steps_share_the_fencing_token,
    unlock_waits_for_a_step_in_the_background,
    script_that_loses_its_lease_is_killed_and_uses_no_attempt,
    step_waits_for_the_lease_of_an_earlier_run,
    second_draft_locks_and_reserves_again,
    second_draft_fails_if_another_task_has_held_the_lock_since_its_first_step,
    script_waits_for_a_budget_charges_it_and_settles_in_a_trap,
    step_without_a_quorum_is_refused_once,
)

if __name__ == "__main__":
    with Place() as one:
        for part in PARTS:
            started = time.monotonic()
            part(one)
            print(f"{time.monotonic() - started:5.2f} s  {part.__name__}", flush=True)
