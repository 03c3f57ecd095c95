#!/usr/bin/env python3
"""Locks as scripts use them, and votes of several agents, on a real mesh of one."""

import json
import os
import signal
import time
import unittest

from place import PATIENCE, Restartable, await_true, finish


class Leases(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.place = Restartable()
        cls.addClassCleanup(cls.place.__exit__)
        cls.place.__enter__()

    def free(self, name):
        return not self.place.json("lease", "show", name)["held"]

    def test_of_many_processes_one_gets_the_lock(self):
        asked = [self.place.begin("lease", "acquire", "nightly", "--term", "1m") for _ in range(6)]
        ends = [finish(each) for each in asked]
        self.assertEqual(sorted(code for code, _, _ in ends), [0, 5, 5, 5, 5, 5])
        fence = self.place.json("lease", "show", "nightly")["fence"]
        for code, out, err in ends:
            self.assertNotIn("by  at", out)
            if code == 5:
                self.assertIn(f"starling lease renew nightly {fence}", err)
                self.assertNotIn(":  holds", err)

    def test_holders_of_one_name_are_told_apart(self):
        first = self.place.json("lease", "acquire", "door", "--as", "ann")
        self.assertEqual(first["holder"], "ann")
        self.assertEqual(len(first["session"]), 32)
        self.place.refused(5, "not_applied", "lease", "acquire", "door", "--as", "ann")
        self.place.json("lease", "release", "door", str(first["fence"]))
        second = self.place.json("lease", "acquire", "door", "--as", "ann")
        self.assertNotEqual(second["session"], first["session"])

    def test_each_request_over_http_is_a_holder_of_its_own(self):
        path = "/v1/leases/http/acquire"
        self.assertEqual(self.place.http("POST", path, {"holder": "ann", "term_ms": 60000})[0], 200)
        status, error = self.place.http("POST", path, {"holder": "ann", "term_ms": 60000})
        self.assertEqual((status, error["name"]), (412, "not_applied"))

    def test_a_term_out_of_range_is_refused_with_its_value(self):
        for action, more in (("acquire", {}), ("renew", {"fence": 1})):
            status, error = self.place.http("POST", f"/v1/leases/brief/{action}",
                                            {"term_ms": 50, **more})
            self.assertEqual((status, error["name"]), (400, "invalid"))
            self.assertIn("'brief': 50 ms, expected 100 ms to 1 h", error["message"])

    def test_who_waits_gets_it_when_it_comes_free(self):
        fence = self.place.json("lease", "acquire", "printer", "--term", "1m")["fence"]
        waiting = self.place.begin("lease", "acquire", "printer", "--wait", "1m", "--json")
        time.sleep(0.5)
        self.assertIsNone(waiting.poll())
        self.place.json("lease", "release", "printer", str(fence))
        code, out, err = finish(waiting)
        self.assertEqual(code, 0, err)
        self.assertGreater(json.loads(out)["fence"], fence)

    def test_a_lock_outlives_a_restart_of_its_node(self):
        fence = self.place.json("lease", "acquire", "kept", "--term", "1m", "--as", "ann")["fence"]
        self.place.kill()
        self.place.start()
        self.place.refused(5, "not_applied", "lease", "acquire", "kept", "--as", "bob")
        self.assertTrue(self.place.json("lease", "renew", "kept", str(fence))["mine"])

    def test_a_program_runs_under_a_lease(self):
        done = self.place.run("lease", "run", "job", "--", "sh", "-c", "echo $STARLING_FENCE")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertGreater(int(done.stdout), 0)
        self.assertTrue(self.free("job"))
        failed = self.place.run("lease", "run", "job", "--", "sh", "-c", "exit 3")
        self.assertEqual(failed.returncode, 1)
        self.assertIn("exit code 3", failed.stderr)

    def test_a_program_whose_lease_is_held_does_not_run(self):
        self.place.json("lease", "acquire", "busy", "--term", "1m")
        refused = self.place.run("lease", "run", "busy", "--", "echo", "ran")
        self.assertEqual((refused.returncode, refused.stdout), (5, ""), refused.stderr)

    def test_a_lease_ends_with_the_process_that_holds_it(self):
        running = self.place.begin("lease", "run", "short", "--term", "1h", "--",
                                   "sh", "-c", "echo $$; exec sleep 60")
        child = int(running.stdout.readline())
        self.place.refused(5, "not_applied", "lease", "acquire", "short")
        running.send_signal(signal.SIGKILL)
        running.wait(PATIENCE)
        await_true(lambda: not os.path.exists(f"/proc/{child}"), "the program to end, too")
        self.place.json("lease", "acquire", "short", "--wait", "10s")
        running.communicate()

    def test_a_program_goes_on_while_its_node_starts_again(self):
        running = self.place.begin("lease", "run", "long", "--",
                                   "sh", "-c", "echo $STARLING_FENCE; read line < " + self.fifo())
        fence = int(running.stdout.readline())
        self.place.kill()
        self.place.start()
        self.place.refused(5, "not_applied", "lease", "acquire", "long")
        time.sleep(6)                # longer than a session that does not come back is kept
        lease = self.place.json("lease", "show", "long")
        self.assertEqual((lease["held"], lease["fence"]), (True, fence))
        with open(self.fifo(), "w", encoding="utf-8") as pipe:
            pipe.write("go\n")
        code, _, err = finish(running)
        self.assertEqual(code, 0, err)
        self.assertTrue(self.free("long"))

    def fifo(self):
        path = self.place.path + "/fifo"
        if not os.path.exists(path):
            os.mkfifo(path)
        return path

    def test_a_program_is_told_that_its_lease_is_lost(self):
        running = self.place.begin(
            "lease", "run", "frail", "--term", "1s", "--", "sh", "-c",
            "trap 'echo told; exit 0' TERM; echo ready; while :; do sleep 0.1; done")
        self.assertEqual(running.stdout.readline(), "ready\n")
        self.place.kill()
        code, out, err = finish(running)
        self.place.start()
        self.assertEqual((code, out), (1, "told\n"), err)
        self.assertIn("lost", err)

    def test_what_exists_is_listed(self):
        for name in ("b", "a", "gone"):
            self.place.json("register", "cas", "list/" + name, '"' + 60 * name + '"',
                            "--if-version", "0")
        self.place.json("register", "cas", "list/gone", "--remove", "--if-version", "any")
        door = self.place.json("lease", "acquire", "list/door", "--as", "ann", "--term", "1m")
        short = self.place.json("lease", "acquire", "list/short", "--term", "100ms")
        self.place.json("decide", "propose", "list/ship", "ship it?", "--options", "yes,no",
                        "--status-quo", "no")
        names = {kind: self.place.run(kind, "ls", "list/", "-o", "name").stdout.split()
                 for kind in ("register", "lease", "decide")}
        self.assertEqual(names["register"], ["list/a", "list/b"])
        self.assertEqual(names["decide"], ["list/ship"])
        await_true(lambda: self.free("list/short"), f"the end of {short['fence']}")
        lease, = self.place.json("lease", "ls", "list/")["items"]
        self.assertEqual((lease["name"], lease["holder"], lease["fence"]),
                         ("list/door", "ann", door["fence"]))
        first = self.place.json("register", "list", "list/", "--limit", "1")
        self.assertEqual(([each["name"] for each in first["items"]], first["more"]),
                         (["list/a"], True))
        for kind, words in (("register", "list/a"), ("lease", "ann"), ("decide", "open")):
            lines = self.place.run(kind, "ls", "list/").stdout.splitlines()
            self.assertIn(words, lines[1].split())
            self.assertLessEqual(max(map(len, lines)), 80)
        self.assertEqual(self.place.run("decide", "ls", "none/").stdout, "no decisions\n")

    def test_names_come_in_pages_over_http(self):
        for name in "abc":
            self.place.json("register", "cas", "page/" + name, "1", "--if-version", "0")
        path = "/v1/registers?prefix=page/&max=2"
        self.assertEqual(self.place.http("GET", path), (
            200, {"items": ["page/a", "page/b"], "last": "page/b", "more": True}))
        self.assertEqual(self.place.http("GET", path + "&after=page/b")[1]["items"], ["page/c"])
        self.assertEqual(self.place.http("GET", "/v1/leases?max=0")[0], 400)

    def test_spaces_after_commas_are_not_part_of_options_or_electors(self):
        self.place.json("decide", "propose", "spaces", "ship?", "--options", "yes, no",
                        "--status-quo", "yes", "--electors", "risk, finance")
        voted = self.place.json("decide", "vote", "spaces", "no", "--as", "finance")
        self.assertEqual((voted["options"], voted["electors"]),
                         (["yes", "no"], ["finance", "risk"]))

    def test_an_invalid_proposal_is_rejected_with_the_name_of_the_option(self):
        ask = ["decide", "propose", "invalid", "ship?", "--status-quo", "no"]
        self.assertIn("invalid within: 90000 s",
                      self.place.run(*ask, "--options", "yes,no", "--within", "25h").stderr)
        self.assertIn("invalid options: 1 given", self.place.run(*ask, "--options", "no").stderr)

    def test_a_node_has_one_vote_and_agents_that_are_electors_one_each(self):
        ask = ["--options", "yes,no", "--status-quo", "no"]
        self.place.json("decide", "propose", "a", "ship?", *ask)
        self.place.json("decide", "vote", "a", "yes", "--as", "ann")
        self.place.refused(5, "not_applied", "decide", "vote", "a", "yes", "--as", "bob")
        self.place.json("decide", "propose", "b", "refund?", *ask, "--electors", "ann,bob,eve")
        self.place.json("decide", "vote", "b", "yes", "--as", "ann")
        closed = self.place.json("decide", "vote", "b", "yes", "--as", "bob")
        self.assertEqual((closed["decided"], len(closed["votes"])), ("yes", 2))


if __name__ == "__main__":
    unittest.main()
