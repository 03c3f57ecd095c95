"""scripts/layout without llvm-bolt. The stage `layout` of scripts/nightly runs the real tool."""

import os
import platform
import runpy
import shutil
import subprocess
from pathlib import Path

import pytest

LAYOUT = Path(__file__).parents[3] / "scripts" / "layout"


@pytest.fixture
def program():
    return Path(shutil.which(os.environ.get("STARLING_PROGRAM", "starling")))


def lay_out_without_the_tool(tmp_path, *arguments):
    environment = os.environ | {"STARLING_BOLT": str(tmp_path / "absent")}
    words = [LAYOUT, *arguments, tmp_path / "out" / "starling"]
    return subprocess.run(words, env=environment, capture_output=True, text=True, check=False)


def test_a_missing_tool_gives_a_plain_copy_and_a_warning(program, tmp_path):
    done = lay_out_without_the_tool(tmp_path, program)
    assert done.returncode == 0
    assert "warning" in done.stderr
    assert "absent/llvm-bolt" in done.stderr
    copy = tmp_path / "out" / "starling"
    assert b".symtab" not in subprocess.check_output(["readelf", "--sections", copy])
    assert subprocess.check_output([copy, "version"]) == subprocess.check_output(
        [program, "version"]
    )


def test_a_missing_tool_fails_a_strict_run(program, tmp_path):
    assert lay_out_without_the_tool(tmp_path, "--strict", program).returncode == 1
    assert not (tmp_path / "out").exists()


def test_the_training_load_runs_on_this_program(program, monkeypatch):
    monkeypatch.setenv("STARLING_PROGRAM", str(program))  # the script sets it too
    with runpy.run_path(str(LAYOUT))["busy_mesh"](program, 24) as nodes:
        assert nodes.run("get", "stock/0", "--latest").stdout == "2\n"


def test_a_program_without_its_stack_entry_starts_under_the_unit_only_once_protected(
    program, tmp_path
):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("systemd is not installed")
    script, copy = runpy.run_path(str(LAYOUT)), tmp_path / "starling"
    entry = script["PT_GNU_STACK"].to_bytes(4, "little")
    copy.write_bytes(program.read_bytes().replace(entry, bytes(4), 1))  # PT_NULL
    copy.chmod(0o755)
    check = [LAYOUT.parent / "release/check_unit", copy]
    if platform.machine() == "x86_64":  # stacks on ARM are not executable by default
        assert subprocess.run(check, capture_output=True, check=False).returncode == 1
    script["protect_stacks"](copy)
    subprocess.run(check, check=True)
