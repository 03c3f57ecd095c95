#!/usr/bin/env python3
"""Commands find their node and their words, and no command empties a file of its user's."""

import json
import os
import pathlib
import signal
import subprocess
import unittest

from home import Home


class FindingTest(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)

    def test_the_one_node_that_runs_is_found_wherever_it_listens(self):
        none = self.home.run("members")
        self.assertEqual(none.returncode, 3)
        self.assertIn("starling node", none.stderr)
        ann = self.home.start("ann", "--http", "unix:elsewhere")
        self.assertEqual(self.home.asked(), ann["id"])
        self.assertIn("ann", self.home.run("members").stdout)

    def test_a_node_is_named_by_its_name_its_id_or_its_socket(self):
        nodes = {name: self.home.start(name) for name in ("ann", "bob")}
        for name, node in nodes.items():
            for word in (name, node["id"], node["id"][:6], node["socket"],
                         "unix:" + node["socket"]):
                with self.subTest(word):
                    self.assertEqual(self.home.asked("--node", word), node["id"])
        several = self.home.run("members")
        self.assertEqual(several.returncode, 2)
        self.assertIn("E219", several.stderr)
        unknown = self.home.run("members", "--node", "eve")
        for text in (several.stderr, unknown.stderr):
            for name, node in nodes.items():
                self.assertIn(f"{name} ({node['id'][:8]})", text)

    def test_a_node_number_is_not_taken_as_the_prefix_of_an_id(self):
        ann = self.home.start("ann", "--http", "unix:elsewhere")
        (file,) = pathlib.Path(self.home.path, "starling").glob("node-*.json")
        file.write_text(file.read_text().replace(ann["id"], "932" + ann["id"][3:]))
        for number in ("9", "93"):
            self.assertIn("E211", self.home.asked("--node", number))
        self.assertEqual(self.home.asked("--node", "932"), ann["id"])

    def test_a_dev_node_is_not_found_while_its_mesh_is_still_starting(self):
        os.mkdir(f"{self.home.path}/starling", 0o700)
        self.home.start("dev-1", "--http", f"unix:{self.home.path}/starling/dev-1.sock")
        self.assertEqual(self.home.run("members").returncode, 3)
        self.assertIn("E211", self.home.run("members", "--node", "dev-1").stderr)

    def test_a_node_that_was_killed_is_passed_over_and_forgotten(self):
        self.home.start("ann")
        self.home.nodes[0].send_signal(signal.SIGKILL)
        self.home.nodes[0].wait()
        self.assertEqual(self.home.run("members").returncode, 3)
        bob = self.home.start("bob")
        self.assertEqual(self.home.asked(), bob["id"])
        words = [name for name in os.listdir(self.home.path + "/starling")
                 if name.endswith(".json")]
        self.assertEqual(len(words), 1, words)


class WordsTest(unittest.TestCase):
    """On one node, which every part leaves as it likes."""

    @classmethod
    def setUpClass(cls):
        cls.stack = unittest.TestCase()
        cls.home = Home(cls.stack)
        cls.home.start("ann")
        cls.addClassCleanup(cls.stack.doCleanups)

    def test_usual_words_are_understood(self):
        self.home.told("put", "w/a", "1")
        self.home.told("set", "w/b", "-2")
        self.home.told("add", "w/sum", "-3")
        self.assertEqual(self.home.told("get", "w/b"), "-2\n")
        self.assertEqual(self.home.told("list", "w/", "-o", "name"), "w/a\nw/b\nw/sum\n")
        self.assertEqual(self.home.told("keys", "w/", "-o", "name"),
                         self.home.told("ls", "w/", "-o", "name"))
        self.home.told("rm", "w/a")
        self.home.told("delete", "w/b")
        self.assertIn("del", self.home.told("log", "w/a"))
        self.home.told("task", "list")
        dashes = self.home.run("set", "w/a", "-x")
        self.assertIn("put -- before", dashes.stderr)


class MeshFileTest(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)
        self.token = self.home.run("id", "new", "--dir", "ann").stdout.strip()
        self.init = ("mesh", "init", "--members", self.token)

    def text(self, name):
        with open(f"{self.home.path}/{name}", encoding="utf-8") as file:
            return file.read()

    def test_a_mesh_file_is_never_written_twice(self):
        self.assertEqual(self.home.run(*self.init, "--out", "mesh.json").returncode, 0)
        first = self.text("mesh.json")
        self.assertTrue(json.loads(first))
        again = self.home.run(*self.init, "--root-key", "other.root", "--out", "mesh.json")
        self.assertEqual(again.returncode, 1)
        self.assertIn("mesh.json", again.stderr)
        self.assertIn("starling mesh show", again.stderr)
        self.assertEqual(self.text("mesh.json"), first)
        self.assertFalse(os.path.exists(self.home.path + "/other.root"), "a key without a mesh")

    def test_who_had_the_shell_empty_a_mesh_file_is_told_how_to_get_it_back(self):
        for code in (0, 1):
            with open(self.home.path + "/mesh.json", "w", encoding="utf-8") as file:
                done = self.home.run(*self.init, capture_output=False, stdout=file,
                                     stderr=subprocess.PIPE)
            self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn("your shell has already emptied the file", done.stderr)
        self.assertIn("starling mesh show --out", done.stderr)
        self.assertIn("--out FILE never overwrites", done.stderr)

    def test_a_node_that_runs_gives_its_mesh_file(self):
        self.home.run(*self.init, "--out", "mesh.json")
        self.home.start("ann", "--mesh", "mesh.json")
        for _ in range(2):
            self.home.run("mesh", "show", "--out", "again.json")
        self.assertEqual(self.text("again.json"), self.home.run("mesh", "show").stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
