"""The working tree on Debian 13, with its compiler and its libraries."""

import shutil

from clean_root import CACHE, ROOT, CleanRoot, output_of

COPY = 'cd "$1"; git ls-files -zco --exclude-standard | tar -c --null -T - | tar -x -C "$2"'
MOUNT = 'mkdir -p "$1" "$2"; mount --bind "$1" "$2"; shift 2; exec "$@"'
QUICK = """
cd /srv/starling
scripts/setup > /dev/null
CCACHE_DIR=/var/cache/ccache scripts/test quick 2>&1
cat build/release/configure.log
"""


def test_the_program_builds_without_warnings_and_passes_the_quick_tests(tmp_path):
    root = CleanRoot(tmp_path / "root", [], "trixie")
    (root.path / "srv/starling").mkdir()
    output_of("sh", "-ec", COPY, "sh", ROOT, root.path / "srv/starling")
    caches = [CACHE / "trixie-ccache", root.path / "var/cache/ccache"]
    output = output_of("unshare", "--mount", "sh", "-ec", MOUNT, "sh", *caches, *root.shell(QUICK))
    shutil.rmtree(root.path)
    assert "everything passed" in output
    assert [line for line in output.splitlines() if "warning" in line.lower()] == []
