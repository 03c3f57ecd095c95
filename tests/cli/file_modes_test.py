#!/usr/bin/env python3
"""Files with data or secrets are private to their owner, whatever the umask."""

import os
import pathlib
import subprocess
import unittest

from home import PROGRAM, Home
from place import PATIENCE, await_true


def open_to_others(*paths):
    return {str(path): oct(path.lstat().st_mode & 0o777)
            for path in paths if path.lstat().st_mode & 0o077}


class FileModes(unittest.TestCase):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0))
        self.home = Home(self)
        self.root = pathlib.Path(self.home.path)

    def start_and_write(self, *words, log="off"):
        self.home.start("ann", "--bind", "127.0.0.1:0", *words, log=log)
        self.home.told("status", "--wait")
        self.home.told("set", "secret", "1")

    def test_a_node_creates_private_files_in_an_existing_directory(self):
        data = self.root / "ann"
        data.mkdir(0o755)
        self.start_and_write("--tcp", "127.0.0.1:0", "--log-file", "logs/a/node.log", log="info")
        names = {path.name for path in data.iterdir()}
        journal = {"journal.db", "journal.db-wal", "journal.db-log0", "journal.db-log1"}
        self.assertLessEqual(journal | {"http.token", "mesh.json"}, names)
        logs = self.root / "logs"
        self.assertEqual(open_to_others(*data.rglob("*"), logs, *logs.rglob("*")), {})
        self.assertEqual(data.stat().st_mode & 0o777, 0o755)

    def test_a_readable_journal_is_made_private_when_it_is_opened(self):
        self.start_and_write()
        self.home.close()
        files = list((self.root / "ann").glob("journal.db*"))
        self.assertEqual(len(files), 4)
        for path in files:
            path.chmod(0o644)
        self.home.start("ann", "--bind", "127.0.0.1:0")
        self.assertEqual(open_to_others(*files), {})
        self.assertEqual(self.home.told("get", "secret"), "1\n")
        self.home.close()
        (self.root / "ann/journal.db").chmod(0o644)
        self.home.told("journal", "check", "--dir", "ann")
        self.assertEqual(open_to_others(*(self.root / "ann").glob("journal.db*")), {})

    def test_a_token_that_others_can_read_is_refused(self):
        for directory, words in (("starling/mcp", ["mcp", "--http"]),
                                 ("ann", ["node", "--dir", "ann", "--log", "off", "--tcp"])):
            with self.subTest(directory):
                token = self.root / directory / "http.token"
                os.umask(0o077)
                token.parent.mkdir(parents=True, exist_ok=True)
                token.write_text("a" * 64)
                token.chmod(0o640)
                done = self.home.run(*words, "127.0.0.1:0")
                self.assertIn("E604", done.stderr)
                self.assertRegex(done.stderr, f"chmod 600 .*{directory}/http.token")

    def test_a_backup_is_private_even_after_a_readable_leftover(self):
        self.start_and_write()
        (self.root / "copy.db.part").touch(0o666)
        self.home.told("backup", "copy.db")
        self.assertEqual(open_to_others(self.root / "copy.db"), {})

    def test_everything_that_a_dev_mesh_creates_is_private(self):
        dev = subprocess.Popen([PROGRAM, "dev", "-n", "1"], env=self.home.env,
                               stdout=subprocess.DEVNULL)
        self.addCleanup(dev.wait, PATIENCE)
        self.addCleanup(dev.terminate)
        await_true(lambda: self.home.run("set", "secret", "1").returncode == 0, "the dev mesh")
        self.home.told("load", "--for", "100ms", "--ledger", "ledger.jsonl")
        self.assertTrue(list(self.root.rglob("journal.db")))
        self.assertEqual(open_to_others(*self.root.rglob("*")), {})


if __name__ == "__main__":
    unittest.main()
