"""scripts/test orders its stages, reports their progress, and can test a finished program."""

import contextlib
import io
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

from stages import Run, Stage, status  # noqa: E402 - the path above


class Stages(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def stage(self, name, script, **options):
        return Stage(name, ["sh", "-ec", f"cd {self.folder}; {script}"], **options)

    def output_of(self, foreground, background):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            Run(foreground, background, self.folder).run()
        return output.getvalue()

    def test_early_tests_run_during_a_background_build_and_later_ones_wait_for_it(self):
        os.mkfifo(self.folder / "meeting")  # each side blocks until the other has opened it
        build = self.stage("build", "timeout 600 cat meeting; nice > built")
        early = self.stage("early", "timeout 600 sh -c ': > meeting'")
        late = self.stage("late", "test $(cat built) = 19", needs=[build])
        self.output_of([early, late], [build])
        self.assertEqual([each.passed for each in (build, early, late)], [True] * 3)

    def test_a_failure_stops_only_the_stages_that_need_its_result(self):
        build = self.stage("build", "echo no such header; false")
        needing = self.stage("needing", "true", needs=[build])
        indirect = self.stage("indirect", "true", needs=[needing])
        following = self.stage("following", "true", after=[build])
        output = self.output_of([needing, following], [build, indirect])
        self.assertEqual([each.started for each in (needing, indirect)], [False, False])
        self.assertEqual([each.passed for each in (build, following)], [False, True])
        self.assertIn("no such header", output)

    def test_a_failed_background_test_is_shown_before_the_foreground_ends(self):
        lines = "1/2 Test #7: absent ***Skipped\\n2/2 Test #9: wrong ***Failed\\n"
        tests = self.stage("tests", f"printf '{lines}'")
        last = self.stage("last", "echo finished", needs=[tests])
        early = self.output_of([last], [tests]).partition("finished")[0]
        self.assertIn("wrong", early)
        self.assertNotIn("absent", early)

    def test_the_status_names_the_running_stages_and_counts_only_remaining_work(self):
        done, build, tests = (Stage(name, [], 240) for name in ("done", "build", "tests"))
        done.started = build.started = True
        done.ended.set()
        build.note_progress("[30/40] Building CXX object village.cpp.o")
        done.wall = 240
        expected = "-- at 420 s, about 5 min left; running build (30 of 40)"
        self.assertEqual(status([done, build, tests], 420), expected)

    def test_the_estimate_follows_the_speed_of_the_stages_that_had_work_to_do(self):
        cached, build, tests = (Stage(name, [], 600) for name in ("cached", "build", "tests"))
        cached.ended.set()
        build.ended.set()
        for seconds, minutes in (150, 3), (600, 10), (1800, 28):
            build.wall = seconds
            self.assertIn(f"about {minutes} min left", status([cached, build, tests], seconds))


class Quick(unittest.TestCase):
    """It runs in a copy that has no other script, and whose two tests only print the program."""

    def quick(self, program):
        self.copy = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("scripts/test", "scripts/stages.py", "tests/support/launch.py",
                     "tests/support/skips.py"):
            (self.copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.copy / name)
        for name in "cluster/load_test.py", "plans/run.py":
            path = self.copy / "tests" / name
            path.parent.mkdir()
            path.write_text("import os; print('testing', os.environ['STARLING_PROGRAM'])")
        (self.copy / "tests/finished").write_text("#!/bin/sh\necho starling 1.2.3\n")
        (self.copy / "tests/finished").chmod(0o755)
        return subprocess.run(
            [sys.executable, "../scripts/test", "quick"], cwd=self.copy / "tests",
            env=os.environ | {"STARLING_PROGRAM": program}, capture_output=True, text=True)

    def test_a_finished_program_is_tested_without_an_installation_or_a_build(self):
        done = self.quick("./finished")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(done.stdout.count(f"testing {self.copy}/tests/finished\n"), 2)

    def test_a_program_that_is_not_starling_is_refused(self):
        done = self.quick(sys.executable)
        self.assertEqual(done.returncode, 2)
        self.assertIn("is not the starling program", done.stderr)

    def test_a_missing_program_is_refused_by_name(self):
        done = self.quick("./absent")
        self.assertEqual(done.returncode, 2)
        self.assertIn("STARLING_PROGRAM names no program: ./absent", done.stderr)
        self.assertFalse((self.copy / "build").exists())


if __name__ == "__main__":
    unittest.main()
