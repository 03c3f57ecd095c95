"""scripts/nightly keeps to its time budget, and reports every failure and skip."""
import contextlib
import io
import os
import runpy
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

nightly = SimpleNamespace(**runpy.run_path(Path(__file__).parents[1] / "scripts/nightly"))


def run_stages(seconds=0, weights=(), **steps):
    """Returns whether the run passed, and the result of each stage in the summary."""
    stages = {name: nightly.Stage("", each, dict(weights).get(name, 0))
              for name, each in steps.items()}
    with (tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder),
          contextlib.redirect_stdout(io.StringIO())):
        passed = nightly.run_stages(stages, 7, seconds)
        lines = (nightly.OUT / "summary.txt").read_text().splitlines()
    return passed, [line.partition(" s  ")[2] for line in lines[:-1]]


class NightlyTest(unittest.TestCase):
    def test_a_failure_ends_only_its_own_stage(self):
        self.assertEqual(run_stages(a=["false", self.fail], b=["test {seed} = 7"]),
                         (False, ["FAILED: exit code 1: false", "passed"]))

    def test_a_skip_fails_unless_its_reason_is_listed(self):
        skip = "echo SKIPPED [1] test_ssh.py: no sshd"
        for command in (skip, "sh -c 'exit 77'", "echo script: skipped, because", "./absent"):
            self.assertFalse(run_stages(a=[command])[0], command)
        self.assertTrue(run_stages(a=[lambda run: run.command(skip, ("no sshd",))])[0])

    def test_an_interrupted_run_names_the_stages_that_did_not_run(self):
        self.assertEqual(run_stages(a=[mock.Mock(side_effect=KeyboardInterrupt)], b=["true"]),
                         (False, ["interrupted", "not run"]))

    def test_sweeps_share_the_budget_and_run_at_least_one_batch(self):
        seeds = []

        def sweep(_, line):
            first, last = map(int, line.split()[-1].split(".."))
            seeds.extend(range(first, last + 1))

        steps = [lambda run: run.search("sweep", 2)]
        with (mock.patch.object(nightly.Run, "command", sweep),
              mock.patch("time.monotonic", side_effect=lambda: 3 * len(seeds))):
            run_stages(1200, {"a": 3, "b": 1}, a=steps, b=steps)
            self.assertEqual(seeds, [*range(7, 307), *range(7, 107)])
            self.assertEqual(run_stages(0, {"a": 1}, a=steps), (True, ["passed, 2 seeds"]))

    def test_the_scripts_of_the_stages_exist(self):
        for stage in nightly.STAGES.values():
            built = set()  # other presets run this test without a release build
            for program, *words in (step.split() for step in stage.steps if isinstance(step, str)):
                if program == "scripts/build":
                    built.update(f"build/{words[0]}/tests/{target}" for target in words[1:])
                if program.startswith("build/"):
                    self.assertIn(program, built)
                elif program != "ctest":
                    self.assertTrue(os.access(nightly.ROOT / program, os.X_OK), program)


if __name__ == "__main__":
    unittest.main(verbosity=2)
