"""The single file, in minimal Debian roots with no further package."""

import os
import re
import shutil

import pytest

from clean_root import ROOT, CleanRoot, output_of
from hosts import wait_for
from network import require

NODE = """
export HOME=/root
starling node --secret-file /tmp/secret --peers a.mesh.test,b.mesh.test,c.mesh.test \
    --api 0.0.0.0:7900 &
starling status --wait --timeout 1m
until starling set ready yes --copies 3; do kill -0 $!; sleep 1; done
starling token create --agent ann --allow read,write > /tmp/url
starling set greeting hello --copies 3 --url /tmp/url
echo serving "$(cat /tmp/url)"
wait
"""


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def root(request, program, tmp_path_factory):
    made = CleanRoot(tmp_path_factory.mktemp("debian") / "root", [], request.param)
    shutil.copy(program, made.path / "usr/bin")
    yield made
    shutil.rmtree(made.path)


def test_it_needs_only_glibc_and_comes_with_its_notices(program):
    dynamic = output_of("readelf", "--dynamic", "--version-info", program)
    assert set(re.findall(r"Shared library: \[(lib\w+)", dynamic)) == {"libc", "libm"}
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", dynamic))) <= 35
    assert os.fsencode(ROOT) not in program.read_bytes()
    for pattern in "LICENSE-libssl-dev", "source/zeromq3_*.orig.*", "source/libseccomp_*.orig.*":
        assert list(program.parent.glob(f"notices/{pattern}"))


def test_it_runs_the_load_of_the_demo(root, network):
    (host,) = network.add("a")
    print(host.run(*root.demo()).stdout)


def test_it_finds_its_peers_by_dns_and_serves_tls(root, network):
    require("dnsmasq", "openssl")
    server, a, b, c = network.add("dns", *"abc")
    records = [f"--host-record={host.name}.mesh.test,{host.address}" for host in (a, b, c)]
    options = "--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/test/"
    dnsmasq = server.start("dnsmasq", *options.split(), *records)
    wait_for("dnsmasq", lambda: "started" in dnsmasq.output())
    secret = server.run("starling", "cluster", "secret").stdout
    for host in b, c:
        host.write("/etc/resolv.conf", f"nameserver {server.address}\n")
        host.write("secret", secret, mode=0o600)
        peers = "a.mesh.test,b.mesh.test,c.mesh.test"
        host.start("starling", "node", "--secret-file", "secret", "--peers", peers)
    a.write(root.path / "tmp/secret", secret, mode=0o600)
    a.write(root.path / "etc/hosts", "127.0.0.1 localhost\n")
    a.write(root.path / "etc/resolv.conf", f"nameserver {server.address}\n")

    node = a.start(*root.shell(NODE))
    (url,) = wait_for("the node", lambda: re.findall(r"serving (starling://.*)", node.output()))
    assert b.run("starling", "get", "greeting", "--url", url).stdout == "hello\n"
    assert "TLSv1.3" in b.run("openssl", "s_client", "-connect", f"{a.address}:7900").stdout
