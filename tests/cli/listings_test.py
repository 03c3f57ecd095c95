#!/usr/bin/env python3
"""Listings are complete at every page size and in every output format."""

import json
import re
import unittest
import urllib.parse

from mcp_test import Stdio
from place import PATIENCE, Restartable, await_true, finish

KEYS = ["a/1", "starling/claims", "starling/policy", "stock/1", "task/1", "user/1"]


class OnOneNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.place = Restartable()
        cls.addClassCleanup(cls.place.__exit__)
        cls.place.__enter__()

    @classmethod
    def post(cls, path, body):
        status, answer = cls.place.http("POST", path, body)
        assert status == 200, answer

    def lines(self, *words):
        done = self.place.run(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.splitlines()


class HiddenKeys(OnOneNode):
    """Contracts are stored under hidden keys, which sort between the user's keys."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for key in KEYS:
            cls.post("/v1/state", {"steps": [{"key": key, "value": {}}]})
        for number in range(70):
            cls.post(f"/v1/contracts/c{number}", {"schema": {"type": "object"}})

    def pages(self, size, cursor_of):
        query = {"max": size}
        while True:
            page = self.place.http("GET", "/v1/state?" + urllib.parse.urlencode(query))[1]
            yield page
            if not page["more"]:
                return
            query["after"] = cursor_of(page)

    def test_the_cursor_of_each_page_leads_to_every_key(self):
        for size in (1, 2, 3, 5, 6, 7, 64):
            pages = list(self.pages(size, lambda page: page["last"]))
            self.assertEqual([item["key"] for page in pages for item in page["items"]], KEYS)
            self.assertEqual(len(pages), -(-len(KEYS) // size))

    def test_a_client_that_continues_from_the_last_key_gets_every_key(self):
        for size in (1, 2, 3, 64):
            pages = self.pages(size, lambda page: page["items"][-1]["key"])
            self.assertEqual([item["key"] for page in pages for item in page["items"]], KEYS)

    def test_ls_with_a_limit_skips_hidden_keys(self):
        self.assertEqual(self.lines("ls", "--limit", "4", "-o", "name"), KEYS[:4])
        self.assertEqual(self.lines("ls", "st", "--limit", "9", "-o", "name"), KEYS[1:4])

    def test_watch_starts_with_every_key(self):
        keys = []

        def take(_, change):
            keys.extend([change["entry"]["key"]] if "entry" in change else [])
            return change["phase"] == "caught_up"

        self.place.stream("/v1/watch", take)
        self.assertEqual(keys, KEYS)
        watch = self.place.begin("watch", "-o", "name")
        self.addCleanup(watch.communicate, timeout=PATIENCE)
        self.addCleanup(watch.terminate)
        self.assertEqual([watch.stdout.readline().strip() for _ in KEYS], KEYS)

    def test_a_model_pages_through_every_key(self):
        keys, cursor = [], {}
        with Stdio(self.place) as model:
            while cursor is not None:
                page, is_error = model.use("state_list", max=2, **cursor)
                self.assertFalse(is_error, page)
                keys += [item["key"] for item in page["items"]]
                cursor = {"after": page["more_after"]} if "more_after" in page else None
        self.assertEqual(keys, KEYS)

    def test_hidden_keys_are_listed_under_their_own_prefix(self):
        self.assertEqual(len(self.lines("ls", "starling/", "-o", "name")), 72)
        self.assertEqual(len(self.place.json("contract", "ls")["items"]), 70)

    def test_a_page_of_members_has_a_cursor(self):
        page = self.place.http("GET", "/v1/members")[1]
        self.assertEqual(page["last"], page["items"][-1]["id"])


class LargeValues(OnOneNode):
    def test_a_set_with_more_elements_than_a_page_has_items_is_read_and_listed(self):
        for first in range(0, 1200, 200):
            steps = [{"key": "big/tags", "action": "insert", "value": element}
                     for element in range(first, first + 200)]
            self.post("/v1/state", {"steps": steps})
        for words in (("get", "big/tags"), ("ls", "big/")):
            self.assertEqual(sorted(self.place.json(*words)["items"][0]["value"]), [*range(1200)])


class Formats(OnOneNode):
    def start(self, *words):
        process = self.place.begin(*words)
        self.addCleanup(process.communicate, timeout=PATIENCE)
        self.addCleanup(process.terminate)

    def test_every_format_lists_the_same_items(self):
        self.start("run", "--skill", "book", "--as", "clerk", "--", "false")
        self.start("run", "--on", "invoice.new", "--group", "books", "--", "false")
        await_true(lambda: self.place.json("group", "ls")["items"], "the group")
        self.place.json("task", "offer", "book", "1")
        event = self.place.json("event", "publish", "invoice.new", "1", "--subject", "acme")["id"]
        self.post("/v1/contracts/invoice", {"schema": {"type": "object"}})
        self.place.json("apply", given='{"records": {"account/": {"strict": true}}}')
        self.place.json("set", "account/a", "{}")
        self.assertEqual(finish(self.place.begin("act", "account/a", "call", "--", "true"))[0], 0)
        self.place.json("send", "bob", "hello", "--as", "ann")
        self.place.json("lease", "acquire", "nightly", "--term", "10m")
        await_true(lambda: len(self.lines("dead", "ls")) == 5, "a dead task and a dead event")

        dead = self.place.json("dead", "ls")
        self.assertEqual([*map(json.loads, self.lines("dead", "ls", "-o", "jsonl"))][1]["group"],
                         "books")
        names = self.place.run("dead", "ls", "-o", "name")
        self.assertEqual(names.stdout.splitlines(), [dead["items"][0]["id"]])
        self.assertIn("dead events (1)", names.stderr)
        self.assertIn(event, self.lines("dead", "ls")[-1])
        self.assertEqual(self.place.json("dead", "show", "books/" + event)["items"], dead["events"])
        self.place.refused(1, "event_gone", "dead", "requeue", "books/other")
        self.assertEqual(self.lines("group", "ls", "-o", "name"), ["books"])
        self.assertEqual(self.lines("contract", "ls", "-o", "name"), ["invoice/1"])
        self.assertIn("clerk", self.lines("agents", "-o", "name"))
        for command in ("dead ls", "task ls", "group ls", "contract ls", "agents", "members", "ls",
                        "history account/a", "activity account/a", "mail ls --as bob", "lease ls",
                        "explain"):
            with self.subTest(command):
                listing = self.place.json(*command.split())
                count = len(listing["items"]) + len(listing.get("events", []))
                self.assertGreater(count, 0)
                for form, lines in (("jsonl", count), ("name", len(listing["items"]))):
                    self.assertEqual(len(self.lines(*command.split(), "-o", form)), lines, form)
        self.lines("dead", "requeue", names.stdout.strip())

    def test_a_truncated_history_says_so_in_every_format(self):
        for value in "12":
            self.place.json("set", "past", value)
        for form in ("text", "jsonl", "name"):
            done = self.place.run("history", "past", "--max", "1", "-o", form)
            self.assertIn("older changes", done.stdout + done.stderr, form)


class NamesAndOrder(OnOneNode):
    def test_a_single_result_prints_its_name_on_one_line(self):
        self.post("/v1/contracts/single", {"schema": {"type": "object"}})
        self.post("/v1/events", {"type": "odd", "id": "two\nlines"})
        self.assertEqual(self.lines("contract", "show", "single", "-o", "name"), ["single/1"])
        self.assertEqual(self.lines("set", "single", "1", "-o", "name"), ["single"])
        self.assertEqual(self.lines("lease", "show", "single", "-o", "name"), ["single"])
        self.assertEqual(self.lines("register", "get", "single", "-o", "name"), ["single"])
        self.assertEqual(self.lines("event", "tail", "odd", "--from", "start", "--once", "-o",
                                    "name"), ["two\\x0alines"])

    def test_dead_events_are_newest_first_in_the_table(self):
        runner = self.place.begin("run", "--on", "bad", "--group", "bad", "--", "false")
        self.addCleanup(finish, runner)
        self.addCleanup(runner.terminate)
        await_true(lambda: self.place.json("group", "ls")["items"], "the group")
        times = ["2020-01-01T12:00:00+05:00", "2020-01-01T08:00:00Z", "2020-01-01T09:00:00.000Z"]
        for index in (1, 0, 2):
            self.post("/v1/events", {"type": "bad", "id": f"e{index}", "subject": "s",
                                     "attributes": {"time": times[index]}})
        await_true(lambda: len(self.lines("dead", "ls", "-o", "jsonl")) == 3, "the dead events")
        self.assertEqual(re.findall(r"\be\d\b", self.place.run("dead", "ls").stdout),
                         ["e2", "e1", "e0"])

        self.assertEqual(self.place.json("dead", "drop", "bad/e0")["events"], 1)
        self.place.refused(5, "group_in_use", "group", "rm", "bad")
        runner.terminate()
        await_true(lambda: self.place.json("group", "ls")["items"][0]["members"] == 0, "its end")
        self.assertEqual(self.place.json("dead", "requeue", "bad/e1")["events"], 1)
        self.assertEqual(re.findall(r"\be\d\b", self.place.run("dead", "ls").stdout), ["e2"])
        self.place.json("group", "rm", "bad")
        self.assertEqual(self.place.json("group", "ls")["items"], [])


if __name__ == "__main__":
    unittest.main()
