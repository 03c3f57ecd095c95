"""A lock lasts until the program and all that it started have ended, with or without a terminal."""

import os
import pty
import signal
import subprocess
import unittest
from pathlib import Path

from place import PATIENCE, Restartable, await_true

# The worker leaves the program's process group and session, and the program does not wait for it.
ESCAPES = "setsid sh -c '{trap} echo $$ > worker; until [ -e stop ]; do sleep 0.05; done' &"
STUBBORN = ESCAPES.format(trap='trap "touch asked" TERM;')
HOLDERS = (
    ("lease", "run", "job", "--term", "2s"),
    ("claim", "port/8080"),
    ("act", "account/ann", "audit"),
)


class ProcessTree(unittest.TestCase):
    has_terminal = False

    @classmethod
    def setUpClass(cls):
        cls.place = cls.enterClassContext(Restartable())
        cls.place.json("apply", given='{"records": {"account/": {"strict": true}}}')

    def file(self, name):
        return Path(self.place.path, name)

    def begin(self, holder, script):
        """Returns the holder once the worker runs, and sets `self.worker` to its entry in /proc."""
        for name in "worker", "stop", "asked":
            self.file(name).unlink(missing_ok=True)
        self.keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, self.keyboard)
        process = subprocess.Popen(
            [*(["setsid", "--ctty"] if self.has_terminal else []),
             *self.place.words(*holder, "--", "sh", "-c", script)],
            env=self.place.env,
            cwd=self.place.path,
            stdin=terminal if self.has_terminal else subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )  # fmt: skip
        os.close(terminal)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        worker = self.file("worker")
        await_true(lambda: worker.exists() and worker.read_text(), "the worker to begin")
        self.worker = Path("/proc", worker.read_text().strip())
        return process

    def is_held(self):
        return self.place.json("lease", "show", "job")["held"]

    def test_the_lock_is_held_until_the_worker_has_ended(self):
        for holder in HOLDERS:
            with self.subTest(holder[0]):
                process = self.begin(holder, STUBBORN)
                patience = ("--wait", "200ms") if holder[0] == "act" else ()
                second = self.place.run(*holder, *patience, "--as", "bob", "--", "echo", "entered")
                self.assertEqual((second.returncode, second.stdout), (5, ""), second.stderr)
                self.assertIsNone(process.poll())
                self.file("stop").touch()
                self.assertEqual(process.wait(PATIENCE), 0)
                self.assertFalse(self.worker.exists())

    def test_sigterm_reaches_the_worker_which_may_finish_under_the_lock(self):
        process = self.begin(HOLDERS[0], STUBBORN + " wait")
        process.terminate()
        await_true(self.file("asked").exists, "the worker to get the signal")
        self.assertTrue(self.is_held())
        self.file("stop").touch()
        self.assertEqual(process.wait(PATIENCE), 130)

    def test_an_interrupt_ends_a_background_job_that_ignores_it(self):
        process = self.begin(HOLDERS[0], ESCAPES.format(trap="") + " wait")
        if self.has_terminal:
            os.write(self.keyboard, b"\x03")
        else:
            process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(PATIENCE), 130)
        self.assertFalse(self.worker.exists())

    def test_a_lost_lock_kills_the_worker(self):
        process = self.begin(HOLDERS[0], STUBBORN)
        self.place.kill()
        code = process.wait(PATIENCE)
        self.place.start()
        self.assertEqual((code, self.file("asked").exists()), (1, True))
        self.assertFalse(self.worker.exists())
        await_true(lambda: not self.is_held(), "the restarted node to release the lease")

    def test_the_worker_dies_before_the_lock_of_a_killed_holder_is_free(self):
        self.begin(HOLDERS[0], STUBBORN).kill()
        await_true(lambda: not self.is_held(), "the lease to be released")
        self.assertFalse(self.worker.exists())


class ProcessTreeAtTerminal(ProcessTree):
    has_terminal = True


if __name__ == "__main__":
    unittest.main()
