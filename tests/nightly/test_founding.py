"""Hosts that run the same command make one mesh, also when their names and addresses change."""

import shutil
import signal
import time

from hosts import Host, Network, Process, wait_for

SERVICE = "starling.default.svc"


def with_secret(hosts: list[Host]) -> list[Host]:
    secret = hosts[0].run("starling", "cluster", "secret").stdout
    for host in hosts:
        host.write("secret", secret, mode=0o600)
    return hosts


def start(host: Host, peers: str) -> Process:
    options = ("--dir", "data", "--secret-file", "secret", "--peers", peers)
    return host.start("starling", "node", *options)


def one_mesh(hosts: list[Host]) -> str:
    """Waits until every host serves and sees the others."""

    def sees_all(host: Host) -> bool:
        status = host.status()
        return bool(status.get("ready")) and status["alive"] == len(hosts)

    wait_for("every node", lambda: all(map(sees_all, hosts)))
    (mesh,) = {host.status()["mesh"] for host in hosts}
    return str(mesh)


def stop(nodes: list[Process]) -> None:
    for node in nodes:
        node.send_signal(signal.SIGKILL)
        node.wait()


def renumber(hosts: list[Host]) -> list[str]:
    """Gives every host an address that no host had before."""
    addresses = [f"10.77.0.{100 + number}" for number in range(len(hosts))]
    for host, address in zip(hosts, addresses, strict=True):
        host.run("ip", "address", "flush", "dev", "eth0")
        host.run("ip", "address", "add", f"{address}/24", "dev", "eth0")
    return addresses


def publish(pods: list[Host], addresses: list[str]) -> None:
    names = zip(pods, addresses, strict=False)
    text = "".join(f"{address} {pod.name}.{SERVICE}\n" for pod, address in names)
    for pod in pods:
        pod.write("/etc/hosts", text)


def test_five_hosts_serve_and_then_all_vote(network: Network) -> None:
    hosts = with_secret(network.add("a", "b", "c", "d", "e"))
    for host in hosts:  # as Debian names a machine
        others = "".join(f"{each.address} {each.name}\n" for each in hosts if each is not host)
        host.write("/etc/hosts", f"127.0.1.1 {host.name}\n{others}")
    began = time.monotonic()
    for host in reversed(hosts):
        start(host, "a,b,c,d,e")
    one_mesh(hosts)
    hosts[4].run("starling", "register", "cas", "first", "1", "--if-version", "0")
    print(f"five hosts served after {time.monotonic() - began:.1f} s")
    assert [host.status()["name"] for host in hosts] == list("abcde")
    wait_for("five voters", lambda: hosts[4].status()["voters"] == 5)


def test_founders_that_all_lost_their_disks_join_a_surviving_member(network: Network) -> None:
    hosts = with_secret(network.add("a", "b", "c", "d"))
    nodes = [start(host, "a,b,c,d") for host in hosts]
    mesh = one_mesh(hosts)
    stop(nodes[:3])
    for host in hosts[:3]:
        shutil.rmtree(host.home / "data")
        start(host, "a,b,c,d")
    assert one_mesh(hosts) == mesh


def test_a_mesh_restarts_with_a_list_of_new_addresses(network: Network) -> None:
    hosts = with_secret(network.add("a", "b", "c", "d"))
    nodes = [start(host, ",".join(each.address for each in hosts[:3])) for host in hosts]
    mesh = one_mesh(hosts)
    stop(nodes)
    peers = ",".join(renumber(hosts)[:3])
    for host in hosts:
        start(host, peers)
    assert one_mesh(hosts) == mesh


def test_pods_whose_names_resolve_late_and_whose_addresses_change(network: Network) -> None:
    pods = with_secret(network.add(*(f"starling-{number}" for number in range(4))))
    publish(pods, [pod.address for pod in pods[:2]])
    nodes = [start(pod, f"statefulset:{SERVICE}:7847") for pod in pods]
    waiting = f"waiting for starling-2.{SERVICE}:7847 (the name does not resolve)"
    wait_for("the first pod's message", lambda: waiting in nodes[0].output())
    publish(pods, [pod.address for pod in pods])
    mesh = one_mesh(pods)
    stop(nodes)
    addresses = renumber(pods)
    for pod in pods:
        start(pod, f"statefulset:{SERVICE}:7847")
    wait_for("the restarts", lambda: all(pod.status() for pod in pods))
    publish(pods, addresses)
    assert one_mesh(pods) == mesh
    assert [pod.status()["name"] for pod in pods] == [pod.name for pod in pods]
