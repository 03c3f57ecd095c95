#!/usr/bin/env python3
"""Machines as they are: directories that vanish, terminals that end, copies, other programs."""

import contextlib
import json
import os
import signal
import socket
import sqlite3
import subprocess
import time
import unittest

from home import PROGRAM, Home


def ticks_of(process):
    """How long it has used a processor, in hundredths of a second."""
    with open(f"/proc/{process.pid}/stat", encoding="utf-8") as file:
        user, system = file.read().rsplit(")", 1)[1].split()[11:13]
    return (int(user) + int(system)) * 100 // os.sysconf("SC_CLK_TCK")


class MachineTest(unittest.TestCase):
    def setUp(self):
        self.home = Home(self)

    def await_true(self, condition, what):
        deadline = time.monotonic() + 20
        while not condition():
            self.assertLess(time.monotonic(), deadline, what)
            time.sleep(0.05)

    def end(self, number=signal.SIGKILL):
        """Ends the node that was started last; its exit code."""
        node = self.home.nodes[-1]
        node.send_signal(number)
        return node.wait(timeout=20)


class PlacesTest(MachineTest):
    def test_a_node_is_found_again_after_its_runtime_directory_was_removed(self):
        node = self.home.start("ann")
        self.assertEqual(self.home.asked(), node["id"])
        # In one step: the node may make its socket anew at any moment.
        os.rename(os.path.dirname(node["socket"]), os.path.join(self.home.path, "gone"))
        self.await_true(lambda: self.home.asked() == node["id"], "the node to be found again")
        self.assertEqual(self.end(signal.SIGTERM), 0)
        self.assertEqual(os.listdir(os.path.dirname(node["socket"])), [])

    def test_without_a_home_nothing_is_written_where_the_command_runs(self):
        here = os.path.join(self.home.path, "here")
        os.mkdir(here)
        env = {"PATH": os.environ["PATH"], "XDG_RUNTIME_DIR": self.home.path}
        for words in (["node"], ["id", "new"], ["dev"], ["join", "slj1_x"]):
            done = subprocess.run([PROGRAM, *words], env=env, cwd=here, check=False, timeout=20,
                                  capture_output=True, text=True)
            self.assertNotEqual(done.returncode, 0, words)
            self.assertIn("HOME", done.stderr, words)
        self.assertEqual(os.listdir(here), [])


class SignalTest(MachineTest):
    def test_the_end_of_its_terminal_ends_a_node_in_order(self):
        self.home.start("ann")
        self.assertEqual(self.end(signal.SIGHUP), 0)

    def test_nohup_keeps_a_node_going(self):
        before = signal.signal(signal.SIGHUP, signal.SIG_IGN)     # children inherit it
        self.addCleanup(signal.signal, signal.SIGHUP, before)
        node = self.home.start("ann")
        self.home.nodes[-1].send_signal(signal.SIGHUP)
        time.sleep(0.2)
        self.assertEqual(self.home.asked(), node["id"])


class DescriptorTest(MachineTest):
    # The sanitizer opens a pipe when it first checks a type, and without one it reports a valid
    # object as invalid. The node first calls its DoorKeeper when no descriptor is left.
    @unittest.skipIf(os.environ.get("STARLING_POINTER_CHECKS"), "pointer checks need descriptors")
    def test_a_node_without_descriptors_says_so_and_answers_again_later(self):
        node = self.home.start("ann", "--log-file", f"{self.home.path}/log", log="warn",
                               descriptors=64)
        host, port = node["bound"].rsplit(":", 1)
        callers = []                                 # some wait until the door is open again
        self.addCleanup(lambda: [each.close() for each in callers])

        def call():
            """Keeps a hundred silent connections open; how many the node had ended."""
            ended = 0
            for each in list(callers):
                with contextlib.suppress(BlockingIOError):
                    each.recv(100)                   # what it says first
                    if each.recv(1) == b"":
                        each.close()
                        callers.remove(each)
                        ended += 1
            while len(callers) < 100:
                callers.append(socket.socket())
                callers[-1].setblocking(False)
                callers[-1].connect_ex((host, int(port)))
            return ended

        began, ticks = time.monotonic(), ticks_of(self.home.nodes[-1])
        while time.monotonic() - began < 3:
            call()
            time.sleep(0.1)
        # One that only tries to accept takes a processor or two: 300 to 600.
        self.assertLess(ticks_of(self.home.nodes[-1]) - ticks, 100)
        with open(f"{self.home.path}/log", encoding="utf-8") as log:
            self.assertIn("node.descriptors_out limit=64", log.read())
        while callers:
            callers.pop().close()
        self.await_true(lambda: self.home.asked() == node["id"], "the node to answer")


class BackupTest(MachineTest):
    def journal(self, name="ann"):
        return os.path.join(self.home.path, name, "journal.db")

    def test_a_copy_of_a_running_node_has_all_that_it_answered(self):
        self.home.start("ann")
        for number in range(30):
            self.home.told("set", f"doc/{number}", "x" * 60000)
        writer = subprocess.Popen(["sh", "-c", f"while {PROGRAM} set busy 1; do :; done"],
                                  env=self.home.env, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL, start_new_session=True)
        self.addCleanup(writer.wait)
        self.addCleanup(os.killpg, writer.pid, signal.SIGKILL)
        copy = os.path.join(self.home.path, "copy.db")
        self.home.told("backup", copy)
        refused = self.home.run("backup", copy)
        self.assertIn("never overwritten", refused.stderr)
        self.end()

        os.remove(self.journal() + "-wal")
        os.replace(copy, self.journal())
        self.assertIn("intact", self.home.told("journal", "check", "--dir",
                                              os.path.join(self.home.path, "ann")))
        self.home.start("ann")
        self.assertEqual(len(self.home.told("get", "doc/29")), 60001)
        self.assertEqual(len(json.loads(self.home.told("ls", "doc/", "--json"))["items"]), 30)

    def test_a_journal_that_sqlite3_has_written_to_is_accepted_when_asked(self):
        self.home.start("ann")
        for number in range(20):
            self.home.told("set", f"doc/{number}", str(number))
        self.end()
        with sqlite3.connect(self.journal()) as database:
            database.execute("CREATE TABLE notes (note)")
        database.close()

        directory = os.path.join(self.home.path, "ann")
        refused = self.home.run("node", "--dir", directory)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("starling journal check", refused.stderr)
        looked = self.home.run("journal", "check", "--dir", directory)
        self.assertNotEqual(looked.returncode, 0)
        self.assertIn("--mend", looked.stdout)
        self.assertNotEqual(self.home.run("node", "--dir", directory).returncode, 0)
        self.assertIn("repaired", self.home.told("journal", "check", "--mend", "--dir", directory))
        self.home.start("ann")
        self.assertEqual(self.home.told("get", "doc/19"), "19\n")

    def test_what_sqlite_finds_wrong_is_not_accepted(self):
        self.home.start("ann")
        self.home.told("set", "a", "1")
        self.end(signal.SIGTERM)
        with open(self.journal(), "r+b") as file:
            file.seek(4096)
            file.write(b"\xff" * 4096)
        done = self.home.run("journal", "check", "--mend", "--dir",
                             os.path.join(self.home.path, "ann"))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("journal", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
