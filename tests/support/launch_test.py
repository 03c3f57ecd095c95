"""The launcher passes on a test's result, isolates it, and refuses unlisted skips in CI."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

LAUNCHER = Path(__file__).with_name("launch.py")
SKIPPING_UNITTEST = """
import unittest
class Case(unittest.TestCase):
    def test(self): self.skipTest("no tool")
unittest.main(verbosity={})
"""


class Launcher(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def launch(self, code, name="some", ci="true"):
        return subprocess.run(
            [sys.executable, LAUNCHER, self.folder, name, sys.executable, "-c", code],
            env=os.environ | {"CI": ci, "TMPDIR": self.folder},
            capture_output=True,
            text=True,
        )

    def test_a_failure_or_a_signal_fails(self):
        assert self.launch("exit(3)").returncode == 3
        assert self.launch("import os; os.kill(os.getpid(), 9)").returncode == 1

    def test_each_kind_of_skip_fails_in_ci(self):
        for code in (
            "exit(77)",
            "print('skipped: nft is not installed')",
            "print('SKIPPED [1] tests/test_a.py:3: no tool')",
            "print('2 passed, 1 skipped in 0.10s')",
            "print('a_test.cpp:3: SKIPPED:')",
            "print('No tests ran')",
            "print('ok 1 - the inbox # SKIP')",
            SKIPPING_UNITTEST.format(1),
            SKIPPING_UNITTEST.format(2),
        ):
            done = self.launch(code)
            assert done.returncode == 1, code
            assert "does not list" in done.stdout, code

    def test_a_skip_is_accepted_outside_ci(self):
        assert self.launch("exit(77)", ci="").returncode == 77

    def test_a_listed_skip_excuses_no_other(self):
        listed = "print('SKIPPED [1] a.py:1: needs the type statement');"
        assert self.launch(listed, "python_decoding").returncode == 0
        assert self.launch(listed, "python_state").returncode == 1
        assert self.launch(listed + "print('skipped: more')", "python_decoding").returncode == 1

    def test_the_word_alone_is_no_skip(self):
        assert self.launch("print('# skipped 0'); print('due times are skipped')").returncode == 0

    def test_no_file_and_no_process_outlives_a_test(self):
        done = self.launch(
            "import os, subprocess; orphan = subprocess.Popen(['sleep', 'infinity']);"
            "print(os.environ['XDG_RUNTIME_DIR'], f'/proc/{orphan.pid}')"
        )
        assert [os.path.exists(path) for path in done.stdout.split()] == [False, False]
        assert os.listdir(self.folder) == ["some"]


if __name__ == "__main__":
    unittest.main()
