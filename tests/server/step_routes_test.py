"""The routes for steps, waits, graphs and checks, at a mesh of one node.

Every response and event is also compared with the OpenAPI document.
"""

import contextlib
import datetime
import http.client
import json
import sys
import time
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cli"))

from clients_test import Talk, by_http_client, until

Json = dict[str, Any]
HOUR_MS = 3_600_000


class StepRoutesTest(unittest.TestCase):
    ask: Talk

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.ask = Talk(by_http_client, stack)
        cls.ask("GET /v1/ready")

    def setUp(self) -> None:
        """Each test has a skill of its own, which is also the key of its first task."""
        self.skill = self.id().rpartition(".")[2]
        self.worker = self.ask.stream("GET /v1/serve", skill=self.skill, agent="ann")

    def offer(self, **fields: Any) -> Json:
        return self.ask("POST /v1/tasks", **{"skill": self.skill, "key": self.skill, **fields})

    def start(self, **fields: Any) -> Json:
        self.offer(**fields)
        return self.worker("task")

    def post(self, run: Json, action: str, **fields: Any) -> Json:
        return self.ask(f"POST /v1/tasks/{{task}}/{action}", run["id"], epoch=run["epoch"],
                        **fields)

    def show(self, task: Json) -> Json:
        return self.ask("GET /v1/tasks/{task}", task["id"])

    @contextlib.contextmanager
    def unanswered(self, path: str, **fields: Any) -> Iterator[None]:
        """Sends a request, and disconnects without reading its response."""
        connection = http.client.HTTPConnection(self.ask.url.removeprefix("http://"))
        with contextlib.closing(connection):
            connection.request("POST", path, json.dumps(fields),
                               {"Authorization": self.ask.authorization})
            yield

    def test_choices_reach_the_next_run_and_a_requeue_forgets_them(self) -> None:
        run = self.start()
        choices = [{"number": 0, "how": "began", "name": "card"},
                   {"number": 1, "how": "failed", "name": "card", "value": {"type": "Down"},
                    "open_ms": 5, "retries": True},
                   {"number": 2, "how": "began", "name": "bank"}]
        for wrong in ([1], [{"name": "a"}], [{"number": 0, "how": "won", "name": "a"}]):
            self.post(run, "begin", status=400, choices=wrong)
        begun = self.post(run, "begin", choices=choices, steps=["bank"],
                          waits=[{"name": "e", "kind": "event"}])
        self.assertRegex(begun["keys"][0]["key"], f"^{run['id']}/bank@[0-9a-f]{{16}}$")
        self.assertEqual(begun["refused"][0]["error"]["name"], "step_malformed")
        self.post(run, "step", choices=choices, name="bank", value=9, took_ms=12)
        self.post(run, "suspend", choices=[])
        run = self.worker("task")
        choices[1]["failures"] = 1
        self.assertEqual(run["replay"]["choices"], choices)
        self.post(run, "fail", choices=[], retry=False, step="send", traceback="line 7")
        self.ask("GET /v1/tasks/{task}/result", run["id"])
        shown = self.show(run)
        self.assertEqual((shown["failed_step"], shown["traceback"]), ("send", "line 7"))
        self.assertEqual([(step["took_ms"], step["error"]) for step in shown["steps"]],
                         [(5, "Down"), (12, "")])
        self.ask("POST /v1/dead-letters/{task}/requeue-graph", run["id"], from_step="card")
        run = self.worker("task")
        self.assertEqual((run.get("steps"), run["replay"]["choices"]), (None, []))

    def test_next_run_gets_steps_and_saved_value(self) -> None:
        run = self.start()
        self.assertFalse({"steps", "saved", "inputs", "feedback"} & run.keys())
        self.assertTrue(self.post(run, "step", name="quote", value={"cents": 7})["counts"])
        self.assertTrue(self.post(run, "save", value=[1, 2])["counts"])
        refused = self.post(run, "step", status=412, name="quote", value=8)
        self.assertEqual(refused["name"], "step_repeated")
        shown = self.show(run)
        self.assertEqual((shown["step_count"], shown["steps"][0]["name"]), (1, "quote"))
        self.assertTrue(shown["steps"][0]["recorded_at"])
        self.post(run, "fail", retry_after_ms=1)
        again = self.worker("task")
        self.assertGreater(again["steps"][0].pop("at_ms"), 0)
        self.assertEqual(again["steps"], [{"name": "quote", "kind": "step", "value": {"cents": 7},
                                           "details": None}])
        self.assertEqual(again["saved"], [1, 2])
        self.assertFalse(self.post(run, "step", name="late")["counts"])

    def test_task_without_key_has_no_steps(self) -> None:
        self.assertEqual(self.offer(key="", check="review", status=400)["name"], "needs_key")
        run = self.start(key="")
        self.assertEqual(self.post(run, "step", status=400, name="a")["name"], "needs_key")

    def test_values_above_one_mebibyte_pass_every_route(self) -> None:
        value = "x" * 1_200_000
        run = self.start()
        self.post(run, "step", name="big", value=value)
        self.post(run, "save", value=value)
        self.assertEqual(self.post(run, "await", names=["big"])["steps"][0]["value"], value)
        wait = {"name": "echo", "kind": "subtask", "task": {"skill": self.skill, "payload": value}}
        self.assertEqual(self.post(run, "wait", **wait)["steps"], [])
        self.assertTrue(self.post(run, "suspend", wait=wait)["counts"])
        child = self.worker("task")
        self.assertEqual(self.show(child)["parent"], run["id"])
        self.post(child, "finish", result=child["payload"])
        again = self.worker("task")
        self.assertEqual([each["value"] for each in again["steps"]], [value, value])
        self.assertEqual(again["saved"], value)

    def test_worker_that_reads_late_gets_all_its_assignments(self) -> None:
        skill, slots = self.skill + "-many", 128
        worker = self.ask.stream("GET /v1/serve", skill=skill, slots=slots)
        offered = {self.offer(skill=skill, key="", payload="x" * 60_000)["id"]
                   for _ in range(slots)}
        self.assertEqual({worker("task")["id"] for _ in range(slots)}, offered)

    def test_await_times_out_and_then_returns_the_event(self) -> None:
        run = self.start()
        self.assertEqual(self.post(run, "await", status=400, names=["paid"])["name"],
                         "wait_unknown")
        self.post(run, "wait", name="paid", kind="event", types=[self.skill], subject="o-17",
                  since_ms="1h", duration_ms=HOUR_MS)
        self.assertEqual(self.post(run, "await", names=["paid"], idle=False, timeout_ms=1),
                         {"counts": True, "steps": []})
        self.ask("POST /v1/events", type=self.skill, subject="other", data=1)
        self.ask("POST /v1/events", type=self.skill, subject="o-17", data=2)
        (step,) = self.post(run, "await", names=["paid"])["steps"]
        self.assertEqual((step["kind"], step["value"], step["details"]["subject"]),
                         ("event", 2, "o-17"))

    def test_disconnect_ends_the_await(self) -> None:
        run = self.start()
        self.post(run, "wait", name="rest", kind="sleep", duration_ms=HOUR_MS)
        with self.unanswered(f"/v1/tasks/{run['id']}/await", epoch=run["epoch"], names=["rest"]):
            until(lambda: self.show(run)["waits"])
            self.post(self.start(key=""), "finish")  # in the slot that the await has lent
        until(lambda: not self.show(run)["waits"])

    def test_disconnect_ends_the_wait_for_an_offer_but_not_its_task(self) -> None:
        run = self.start()
        offer = {"skill": self.skill, "key": "child", "within": run["id"], "wait": True}
        with self.unanswered("/v1/tasks", **offer):
            child = self.worker("task")
            until(lambda: self.show(run)["waits"])
        until(lambda: not self.show(run)["waits"])
        self.assertTrue(self.post(child, "finish", result=7)["counts"])
        self.assertEqual(self.offer(**offer)["result"], 7)

    def test_answer_resumes_a_suspended_task(self) -> None:
        run = self.start()
        question = {"question": "ship?", "options": ["yes", "no"], "details": {"order": 17}}
        self.post(run, "wait", name="ok", kind="human", question=question)
        self.post(run, "suspend", names=["ok"])
        self.assertEqual(self.worker("stop")["why"], "lost")
        until(lambda: self.show(run)["why"] == "human")
        (wait,) = self.show(run)["waits"]
        asked = self.ask("GET /v1/questions/{id}", wait["subject"])
        self.assertEqual(asked["evidence"]["details"], {"order": 17})
        self.ask("POST /v1/questions/{id}/answer", asked["id"], answer="yes", agent="eva")
        again = self.worker("task")
        self.assertEqual((again["attempt"], again["steps"][0]["value"]), (1, "yes"))

    def test_malformed_wait_is_refused_with_its_cause(self) -> None:
        run = self.start()
        for fields, message in [
            ({"kind": "step"},
             "kind must be sleep, event, human, subtask, lock, reservation or vote"),
            ({"task": "pack"}, "task must be a JSON object"),
            ({"task": {}}, "task: the field skill is missing"),
            ({"task": {"skill": "a", "wait": True}}, "task: unknown field wait"),
            ({"task": {"skill": "a", "priority": 10}}, "task: priority must be from 0 to 9"),
            ({"task": {"skill": "a", "key": "k"}}, "task: the node chooses the key; remove it"),
            ({"question": {"question": "?", "opts": []}}, "question: unknown field opts"),
            ({"question": {"question": "?", "id": "q"}},
             "question: the node chooses the id; remove it"),
        ]:
            wait = {"name": "a", "kind": "subtask", **fields}
            self.assertEqual(self.post(run, "wait", status=400, **wait)["message"], message)
            self.assertEqual(self.post(run, "suspend", status=400, wait=wait)["message"],
                             "wait: " + message)
        sleep = {"name": "a", "kind": "sleep"}
        self.assertEqual(self.post(run, "wait", status=400, **sleep)["name"], "step_malformed")
        for fields in ({}, {"names": ["a"], "wait": sleep}):
            self.assertEqual(self.post(run, "suspend", status=400, **fields)["message"],
                             "give either names or wait")

    def test_start_time_is_a_number_a_date_or_a_delay(self) -> None:
        at_ms = int(time.time()) * 1000 + HOUR_MS + 250
        date = datetime.datetime.fromtimestamp(at_ms / 1000, datetime.UTC)
        text = date.isoformat(timespec="milliseconds")
        for given in (at_ms, text):
            task = self.offer(key=f"at {given}", at_ms=given)
            until(lambda task=task: self.show(task)["waits"])
            shown = self.show(task)
            self.assertEqual((shown["offer"]["at_ms"], shown["waits"][0]["until_at"]),
                             (at_ms, text.replace("+00:00", "Z")))
        self.assertGreater(self.show(self.offer(at_ms="2h"))["offer"]["at_ms"], at_ms)
        self.assertIn("at_ms must be", self.offer(at_ms="soon", status=400)["message"])

    def test_graph_is_listed_and_requeued_together(self) -> None:
        first = self.start()
        second = self.offer(key="link", after=[self.skill])
        until(lambda: self.show(second)["waits"])
        self.assertEqual(self.show(second)["after"], [first["id"]])
        following = self.ask("GET /v1/tasks", follows=self.skill)["items"]
        self.assertEqual([each["id"] for each in following], [second["id"]])
        self.assertEqual(self.ask("GET /v1/tasks", stuck="true")["items"], [])
        self.post(first, "fail", retry=False)
        until(lambda: self.show(second)["state"] == "dead")
        self.assertEqual(self.ask("POST /v1/dead-letters/{task}/requeue-graph", first["id"]),
                         {"tasks": [first["id"], second["id"]], "count": 2})
        self.post(self.worker("task"), "finish", result=7)
        self.assertEqual(self.worker("task")["inputs"], {self.skill: 7})
        self.assertEqual(self.offer(when="never", status=400)["message"],
                         "when must be done, failed or ended")

    def test_rejected_result_comes_back_as_feedback(self) -> None:
        reviewer = self.ask.stream("GET /v1/serve", skill="review", agent="bob")
        self.post(self.start(check="review"), "finish", result="draft")
        self.post(reviewer("task"), "finish", result={"accept": False, "reason": "too short"})
        self.assertEqual(self.worker("task")["feedback"], ["too short"])


if __name__ == "__main__":
    unittest.main()
