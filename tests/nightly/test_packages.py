"""The Debian packages and the archive, as a user of a clean Debian 12 gets them."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from clean_root import ROOT, CleanRoot, output_of, packages
from hosts import Network
from network import require

# The steps of the manual, and then what systemd does for the unit.
SERVICE = """
starling cluster secret --out /etc/starling/cluster.secret
chown starling /etc/starling/cluster.secret
sed -i 's/^#secret-file/secret-file/; s/^#peers.*/peers = a:7847/' /etc/starling/node.conf
echo '{address} a' > /etc/hosts
install -d -o starling -g starling -m {RuntimeDirectoryMode} /run/{RuntimeDirectory}
(umask {UMask}; exec setpriv --reuid {User} --regid {Group} --init-groups --no-new-privs \
    --bounding-set -all {ExecStart}) &
starling status --wait --timeout 1m
useradd -m -G starling ann
useradd -m bob
su - ann -c 'starling set greeting hello && starling doctor'
su - ann -c 'cat /etc/starling/cluster.secret' && exit 1
su - ann -c 'ls /var/lib/starling' && exit 1
su - bob -c 'starling status' && exit 1
kill $!
wait $!
rm -r /run/{RuntimeDirectory}
"""
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(agent CXX)
find_package(starling REQUIRED)
add_executable(agent agent.cpp)
target_link_libraries(agent PRIVATE starling::starling)
"""


@pytest.fixture(scope="module")
def root(program: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[CleanRoot]:
    folder = tmp_path_factory.mktemp("debian")
    made = CleanRoot(folder / "root", packages(program, "starling_*.deb"))
    made.administer("apt-get update; cd /tmp; apt install -y ./starling_*.deb")
    yield made
    shutil.rmtree(folder)


def test_lintian_reports_no_errors(program: Path) -> None:
    require("lintian")
    print(output_of("lintian", "--fail-on", "error", *packages(program, "*.deb")))


def test_the_installed_program_runs_the_load_of_the_demo(root: CleanRoot, network: Network) -> None:
    (host,) = network.add("a")
    print(host.run(*root.demo()).stdout)


def test_the_package_has_its_manual_completions_and_monitoring_files(root: CleanRoot) -> None:
    assert root.administer("dpkg --audit") == ""
    for name in (
        "man/man1/starling-doctor.1.gz",
        "bash-completion/completions/starling",
        "zsh/vendor-completions/_starling",
        "fish/vendor_completions.d/starling.fish",
        "starling/prometheus/alerts.yml",
        "starling/grafana/dashboard.json",
    ):
        assert (root.path / "usr/share" / name).stat().st_size > 0
    assert "PATH" not in output_of("readelf", "--dynamic", root.path / "usr/bin/starling")
    assert not list(root.path.glob("etc/systemd/system/*/starling.service"))  # not enabled


def test_a_login_shell_of_the_group_finds_the_node_of_the_service(
    root: CleanRoot, network: Network
) -> None:
    (host,) = network.add("a")
    unit = (root.path / "lib/systemd/system/starling.service").read_text().replace("\\\n", "")
    settings = dict(re.findall(r"^(\w+)=(.*)", unit, re.M))
    done = host.run(*root.shell(SERVICE.format(address=host.address, **settings)))
    assert "this node is ready" in done.stdout
    assert "sudo adduser $USER starling" in done.stderr


def test_a_program_links_against_the_library_package(
    root: CleanRoot, network: Network, program: Path
) -> None:
    (host,) = network.add("a")
    (library,) = packages(program, "libstarling-dev_*.deb")
    shutil.copy(library, root.path / "tmp")
    guide = (ROOT / "docs/guides/embedding.md").read_text()
    example = re.search(r"## Open a node\n\n```cpp\n(.*?)```", guide, re.S)
    assert example
    (root.path / "srv/agent.cpp").write_text(example[1])
    (root.path / "srv/CMakeLists.txt").write_text(PROJECT)
    root.administer("cd /tmp; apt install -y --no-install-recommends ./lib*.deb g++ cmake make")
    build = "cd /srv; (cmake -B build && cmake --build build) >&2; build/agent"
    assert host.run(*root.shell(build)).stdout.endswith(": 1 alive\n")


def test_a_purge_removes_the_program_and_keeps_the_data(root: CleanRoot) -> None:
    root.administer("touch /var/lib/starling/kept; dpkg --purge starling")
    try:
        assert not (root.path / "usr/bin/starling").exists()
        assert not (root.path / "etc/starling/node.conf").exists()
        assert (root.path / "var/lib/starling/kept").exists()
    finally:
        root.administer("dpkg --install /tmp/starling_*.deb")


def test_the_archive_runs_where_it_is_unpacked(program: Path, tmp_path: Path) -> None:
    (archive,) = packages(program, "*.tar.gz")
    output_of("tar", "-C", tmp_path, "--strip-components=1", "-xf", archive)
    assert output_of(tmp_path / "bin/starling", "version") == output_of(program, "version")
    assert "libzmq5" in (tmp_path / "share/doc/starling/DEPENDS").read_text()
