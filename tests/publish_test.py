"""scripts/release/publish attaches all packages of a version, and only to that version's tag."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PACKAGES = (
    "starling_{build}_amd64.deb",
    "libstarling-dev_{build}_amd64.deb",
    "starling-{build}-linux-amd64.tar.gz",
    "starling-{build}-standalone-x86_64.tar.gz",
    "starling-{build}-standalone-aarch64.tar.gz",
    "starling-mesh-1.2.3.tgz",
    "starling_mesh-1.2.3-py3-none-manylinux_2_34_x86_64.whl",
    "starling_mesh-1.2.3-py3-none-manylinux_2_35_aarch64.whl",
)
# It records the calls that would change a release.
GH = """#!/bin/sh
[ "$2" != view ] || exec test -e "{root}/released"
printf '%s\\n' "$@" >> "{root}/calls"
"""


class Publish(unittest.TestCase):
    """The script runs in a repository of version 1.2.3, with a `gh` that reaches no server."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write("python/starling/__init__.py", '__version__ = "1.2.3"\n')
        self.write("include/starling/version.hpp", '#define STARLING_VERSION_TEXT "1.2.3"\n')
        self.write("CHANGELOG.md", "# Changelog\n\n## 1.2.3\n\n## 1.2.2\n")
        self.write("scripts/gh", GH.format(root=self.root)).chmod(0o755)
        (self.root / "scripts/release").mkdir()
        for name in "scripts/release/publish", "scripts/usage.sh":
            shutil.copy(ROOT / name, self.root / name)
        self.git("init", "--quiet")
        self.git("commit", "--quiet", "--allow-empty", "--no-gpg-sign", "--message=first")
        build = f"1.2.3+20270104120000.g{self.git('rev-parse', '--short=7', 'HEAD')}"
        self.names = [name.format(build=build) for name in PACKAGES]
        self.files = [self.write(f"build/package/{name}", name) for name in self.names]

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def git(self, *words):
        command = ["git", "-C", self.root, "-c", "user.name=x", "-c", "user.email=x", *words]
        return subprocess.check_output(command, text=True).strip()

    def publish(self, *words):
        environment = os.environ | {"PATH": f"{self.root / 'scripts'}:{os.environ['PATH']}"}
        command = [self.root / "scripts/release/publish", *words]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    def calls_of(self, *words):
        done = self.publish(*words)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        calls = self.root / "calls"
        return calls.read_text().splitlines() if calls.exists() else []

    def assert_refused(self, message, *words):
        done = self.publish(*words)
        self.assertEqual(done.returncode, 2)
        self.assertIn(message, done.stderr)
        self.assertFalse((self.root / "calls").exists())

    def test_a_new_release_gets_the_packages_and_their_checksums_and_no_other_file(self):
        self.write("build/package/notes.txt", "private")
        call = self.calls_of("v1.2.3")
        self.assertEqual(call[:4], ["release", "create", "v1.2.3", "--verify-tag"])
        self.assertEqual(call[call.index("--notes") + 2 :], [*self.names, "SHA256SUMS"])
        command = ["sha256sum", "--check", "SHA256SUMS"]
        checked = subprocess.check_output(command, cwd=self.files[0].parent, text=True)
        self.assertEqual([line.split(": ")[0] for line in checked.splitlines()], self.names)

    def test_an_existing_release_gets_the_files_without_replacing_any(self):
        self.write("released", "")
        expected = ["release", "upload", "v1.2.3", *self.names, "SHA256SUMS"]
        self.assertEqual(self.calls_of("v1.2.3"), expected)

    def test_a_dry_run_publishes_nothing_and_a_check_needs_no_packages(self):
        self.assertEqual(self.calls_of("--dry-run", "v1.2.3"), [])
        self.assertTrue((self.root / "build/package/SHA256SUMS").exists())
        shutil.rmtree(self.root / "build")
        self.assertEqual(self.calls_of("--check", "v1.2.3"), [])
        self.assert_refused("there is no build/package", "v1.2.3")

    def test_a_tag_that_differs_from_the_version_is_refused(self):
        for tag in "v1.2.4", "1.2.3", "v1.2.3-rc1", "v1.2.*", "":
            self.assert_refused("so use v1.2.3", tag)
            self.assert_refused("so use v1.2.3", "--check", tag)
        self.assert_refused("name one tag")
        self.assert_refused("unknown argument --dry", "--dry", "v1.2.3")

    def test_a_header_with_another_version_is_refused(self):
        self.write("include/starling/version.hpp", '#define STARLING_VERSION_TEXT "1.2.2"\n')
        self.assert_refused("does not have 1.2.3", "--check", "v1.2.3")

    def test_a_version_that_the_changelog_has_not_released_is_refused(self):
        for heading in "1.2.3 (unreleased)", "1.2.2", "1.2.30":
            self.write("CHANGELOG.md", f"## {heading}\n")
            self.assert_refused("mark 1.2.3 as released", "--check", "v1.2.3")

    def test_a_missing_or_doubled_package_is_refused(self):
        for file in self.files:
            file.unlink()
            self.assert_refused("has 0 files", "v1.2.3")
            file.touch()
        self.write(f"build/package/{self.names[-1].replace('2_35', '2_36')}", "")
        self.assert_refused("has 2 files", "v1.2.3")

    def test_the_packages_of_another_commit_are_refused(self):
        self.git("commit", "--quiet", "--allow-empty", "--no-gpg-sign", "--message=second")
        self.assert_refused("has 0 files", "v1.2.3")


if __name__ == "__main__":
    unittest.main()
