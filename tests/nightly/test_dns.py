"""--peers dns: with dnsmasq (dnsmasq-base) as the hosts' name server."""

import signal

from hosts import Host, Network, Process, wait_for
from network import require

NAME = "mesh.starling.test"


def start_node(host: Host, peers: str) -> Process:
    return host.start("starling", "node", "--secret-file", "cluster.secret", "--peers", peers)


def await_members(host: Host, count: int) -> str:
    """Returns the id of the mesh."""
    wait_for(f"{count} members at {host.name}", lambda: host.status().get("alive") == count)
    return str(host.status()["mesh"])


def test_a_node_joins_through_a_name_that_changes_and_never_founds(network: Network) -> None:
    require("dnsmasq")
    server, a, b, c, d, e = network.add("dns", *"abcde")
    secret = server.run("starling", "cluster", "secret").stdout
    for host in network.hosts:
        host.write("cluster.secret", secret, mode=0o600)
        host.write("/etc/resolv.conf", f"nameserver {server.address}\n")
    server.write("/run/records", "")
    options = "--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/test/"
    dnsmasq = server.start("dnsmasq", *options.split(), "--addn-hosts=/run/records")
    wait_for("dnsmasq", lambda: "read /run/records" in dnsmasq.output())

    def publish(*hosts: Host) -> None:
        reads = dnsmasq.output().count("read /run/records")
        server.write("/run/records", "".join(f"{host.address} {NAME}\n" for host in hosts))
        dnsmasq.send_signal(signal.SIGHUP)
        wait_for("the records", lambda: dnsmasq.output().count("read /run/records") > reads)

    early = start_node(d, f"dns:{NAME}:7847")
    wait_for("the message", lambda: "cluster.waiting" in early.output())
    assert NAME in early.output()
    publish(d)
    founders = [start_node(host, "a,b,c") for host in (a, b, c)]
    mesh = await_members(a, 3)
    assert not d.status()

    publish(d, b)
    assert await_members(d, 4) == mesh

    # The first address belongs to a host that is gone.
    founders[0].kill()
    publish(a, d)
    start_node(e, f"dns:{NAME}:7847")
    assert await_members(e, 4) == mesh
