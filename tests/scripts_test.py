"""The shell scripts answer --help and refuse wrong arguments before they install or build."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[1]
TOOLS = ("apt-get", "sudo", "micromamba", "npm", "python3")


class Scripts(unittest.TestCase):
    """They run in a copy without `.git`, and with tools that only record their calls."""

    def setUp(self):
        self.copy = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "scripts", self.copy / "scripts")
        shutil.copy(ROOT / "CMakePresets.json", self.copy)
        self.calls = self.copy / "calls"
        (self.copy / "bin").mkdir()
        for tool in TOOLS:
            self.fake(tool, "exit 1")

    def fake(self, tool, then):
        path = self.copy / "bin" / tool
        path.write_text(f'#!/bin/sh\necho "{tool} $*" >> "{self.calls}"\n{then}\n')
        path.chmod(0o755)

    def run_script(self, name, *arguments):
        environment = os.environ | {
            "PATH": f"{self.copy / 'bin'}:{os.environ['PATH']}",
            "GIT_CEILING_DIRECTORIES": str(self.copy.parent),
        }
        words = [self.copy / "scripts" / name, *arguments]
        return subprocess.run(words, env=environment, capture_output=True, text=True, check=False)

    def assert_nothing_happened(self):
        self.assertFalse(self.calls.exists())
        self.assertFalse((self.copy / "build").exists())

    def test_every_shell_script_prints_its_opening_comment_as_help(self):
        folder = ROOT / "scripts"
        scripts = [path for path in folder.rglob("*") if path.is_file() and not path.suffix]
        heads = {str(path.relative_to(folder)): path.read_text().splitlines() for path in scripts}
        shell = {name: head[1] for name, head in heads.items() if head[0].endswith("env bash")}
        self.assertLessEqual({"demo", "ci/fuzz"}, shell.keys())
        for name, comment in shell.items():
            for option in "-h", "--help":
                with self.subTest(name):
                    done = self.run_script(name, option)
                    self.assertEqual((done.returncode, done.stderr), (0, ""))
                    self.assertEqual(done.stdout.splitlines()[0], comment.removeprefix("# "))
        self.assert_nothing_happened()

    def test_wrong_arguments_are_refused_by_name(self):
        for name, arguments, message in (
            ("setup", ["jq", "--purge"], "--purge is not a package"),
            ("build", [], "name a preset"),
            ("build", ["nosuch"], "there is no preset nosuch"),
            ("wheel", ["--fast"], "unknown argument --fast"),
            ("wheel", [], "needs a git clone"),
            ("release/standalone", ["riscv64"], "cannot build for riscv64"),
            ("package", ["--machine", "arm"], "needs x86_64 or aarch64"),
            ("package", ["--program", "starling", "standalone"], "not standalone"),
            ("package", [], "needs a git clone"),
        ):
            with self.subTest(name):
                done = self.run_script(name, *arguments)
                self.assertEqual(done.returncode, 2)
                self.assertIn(message, done.stderr)
        self.assert_nothing_happened()

    def test_a_build_is_configured_afresh_only_if_the_sources_have_moved(self):
        self.fake("cmake", "echo '  \"release\" - Optimized build'")
        cache = self.copy / "build/release/CMakeCache.txt"
        cache.parent.mkdir(parents=True)
        for sources, is_fresh in (self.copy, False), ("/elsewhere", True):
            cache.write_text(f"CMAKE_HOME_DIRECTORY:INTERNAL={sources}\n")
            self.assertEqual(self.run_script("build", "release").returncode, 0)
            self.assertEqual("--fresh" in self.calls.read_text(), is_fresh)

    def test_edited_sources_are_loose_unless_they_are_many_or_the_user_chooses(self):
        self.fake("cmake", "echo '  \"release\" - Optimized build'")
        for count, chosen, loose in (
            (2, {}, "1.cpp;2.cpp"),
            (9, {}, ""),
            (2, {"STARLING_LOOSE": "node/kit sim"}, "node/kit;sim"),
            (2, {"STARLING_LOOSE": ""}, ""),
        ):
            self.fake("git", f'[ "$1" != diff ] || seq -f %g.cpp {count}')
            with self.subTest(loose), mock.patch.dict(os.environ):
                os.environ.pop("STARLING_LOOSE", None)
                os.environ.update(chosen)
                self.assertEqual(self.run_script("build", "--program").returncode, 0)
                self.assertIn(f"-DSTARLING_LOOSE={loose}\n", self.calls.read_text())
                self.calls.unlink()

    def test_the_demo_builds_only_its_own_program(self):
        self.fake("cmake", "echo '  \"release\" - Optimized build'")
        (self.copy / "scripts/setup").write_text("#!/bin/sh\n")
        with mock.patch.dict(os.environ, STARLING_PROGRAM=""):
            self.assertIn("build/release/demo/starling", self.run_script("demo").stderr)
        self.assertIn("--target starling_demo\n", self.calls.read_text())

    def test_the_demo_refuses_a_program_that_is_missing_instead_of_building_one(self):
        with mock.patch.dict(os.environ, STARLING_PROGRAM="/nowhere/starling"):
            done = self.run_script("demo")
        self.assertEqual(done.returncode, 2)
        self.assertIn("not an executable file: /nowhere/starling", done.stderr)
        self.assert_nothing_happened()

    def test_the_demo_refuses_a_program_that_is_not_starling(self):
        with mock.patch.dict(os.environ, STARLING_PROGRAM="true"):
            done = self.run_script("demo")
        self.assertEqual(done.returncode, 2)
        self.assertIn("is not the starling program", done.stderr)

    def test_the_demo_hides_the_variables_of_the_user_from_its_commands(self):
        record = f'env | grep ^STARLING_ >> "{self.calls}"; exit 1'
        self.fake("starling", f'[ "$1" != version ] || exec echo starling 1.2.3\n{record}')
        with mock.patch.dict(os.environ, STARLING_PROGRAM="starling", STARLING_NODE="live"):
            self.assertIn("the mesh did not start", self.run_script("demo").stderr)
        self.assertIn("starling dev", self.calls.read_text())
        self.assertNotIn("STARLING_NODE", self.calls.read_text())

    def test_an_outdated_precompiled_header_is_gone_before_ccache_runs(self):
        header = self.copy / "pch.hxx.gch"
        header.touch()
        launcher = ["sh", ROOT / "cmake/with_ccache.sh"]
        self.assertEqual(subprocess.call([*launcher, "test", "!", "-e", header]), 0)


if __name__ == "__main__":
    unittest.main()
