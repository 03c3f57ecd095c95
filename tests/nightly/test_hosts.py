"""The hosts of the other tests are isolated from the machine, and leave nothing behind."""

import signal
from pathlib import Path

from hosts import Network, wait_for


def test_hosts_reach_each_other_by_name_and_have_no_route_out(network: Network) -> None:
    before = Path("/etc/hosts").read_text()
    a, b = network.add("a", "b")
    node = b.start("python3", "-um", "http.server", "--bind", b.address, "8000")
    wait_for("the server", lambda: "Serving" in node.output())
    a.run("python3", "-c", "import socket; socket.create_connection(('b', 8000))")
    assert b.run("hostname").stdout == "b\n"
    assert [line.split()[0] for line in a.run("ip", "route").stdout.splitlines()] == [
        "10.77.0.0/24"
    ]
    assert Path("/etc/hosts").read_text() == before


def test_signals_reach_a_process_and_closing_a_host_ends_the_rest(network: Network) -> None:
    (host,) = network.add("a")
    first, second = host.start("sleep", "600"), host.start("sleep", "600")
    first.send_signal(signal.SIGTERM)
    assert first.wait() == -signal.SIGTERM
    host.close()
    assert second.poll() is not None
