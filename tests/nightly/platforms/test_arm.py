"""The program for aarch64 under qemu-user, beside the one for x86-64.

Emulation keeps the memory ordering and the page size of the host, and has no seccomp. Commands that
start the program again, such as `starling dev`, would need binfmt_misc, so they do not run here.
"""

import json
import re
import shlex
import sys

import pytest

from clean_root import DEMO_LOAD, ROOT, output_of, standalone
from hosts import wait_for
from network import require

QEMU = ["qemu-aarch64-static", "-cpu", "cortex-a72", "-L", "/usr/aarch64-linux-gnu"]


@pytest.fixture(scope="module")
def arm(tmp_path_factory):
    require(QEMU[0])
    real = standalone("aarch64", tmp_path_factory.mktemp("aarch64"))
    emulated = real.with_name("emulated")
    emulated.write_text(f'#!/bin/sh\nexec {shlex.join([*QEMU, str(real)])} "$@"\n')
    emulated.chmod(0o755)
    return emulated


def test_ten_seeds_have_equal_trace_hashes(program, arm):
    print(output_of(ROOT / "scripts/ci/check_hash", "--swarm", "--seeds", "10", program, arm))


def test_a_node_joins_under_the_load_of_the_demo_and_runs_tasks(arm, network):
    (host,) = network.add("a")
    host.start("starling", "dev", "-n", "5")
    wait_for("the mesh", lambda: host.status("--node", "dev-5").get("ready"))
    invite = host.start("starling", "invite")
    (line,) = wait_for("its line", lambda: re.findall(r"starling join (\S+)", invite.output()))
    load = host.start("starling", "load", *DEMO_LOAD.split())
    socket = f"unix:{host.home}/arm.sock"
    host.start(arm, "join", line, "--bind", "127.0.0.1:7900", "--http", socket)
    wait_for("the new node", lambda: host.status("--node", socket).get("ready"))
    print(host.run(arm, "load", "--node", socket, "--bids", "--for", "10s", "--speed", "5").stdout)
    assert load.wait() == 0, load.output()
    print(load.output())

    def state(node):
        listed = json.loads(host.run("starling", "ls", "--json", "--node", node).stdout)
        return {each["key"]: each["value"] for each in listed["items"]}

    host.run(arm, "set", "from/arm", "0.1", "--node", socket)
    wait_for("equal state", lambda: state(socket) == state("dev-1"))
    assert state("dev-1")["from/arm"] == 0.1


def test_the_stored_mesh_of_a_release_opens(arm, network):
    (host,) = network.add("a")
    # The mesh of 9372c7f2 has 1,500 queued tasks, which is many for an emulator.
    check = [sys.executable, "-B", ROOT / "tests/released/work_test.py", "--real-date", "defe4e27"]
    assert "defe4e27: passed" in host.run(*check, env={"STARLING_PROGRAM": str(arm)}).stdout


def test_pip_installs_the_wheel_for_aarch64(program, tmp_path):
    wheel = output_of(ROOT / "scripts/package", "--machine", "aarch64", "--out", tmp_path, "wheel")
    options = ["--no-index", "--no-deps", "--platform", "manylinux_2_35_aarch64"]
    output_of(sys.executable, "-m", "pip", "install", *options, "-t", tmp_path, wheel.strip())
    assert output_of(*QEMU, tmp_path / "bin/starling", "version") == output_of(program, "version")
    assert list(tmp_path.glob("*.dist-info/licenses/LICENSE-libzmq3-dev"))
    assert list(tmp_path.glob("share/doc/starling/source/libseccomp_*.orig.*"))
