"""The Dockerfile, the Compose file and the StatefulSet, without a container engine.

The image is a clean Debian root in which the Dockerfile's commands have run. A container is the
first process of its own namespaces in that root, with the user, mounts and arguments of a manifest.
"""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from clean_root import PACKAGING, PATH, CleanRoot, packages
from hosts import Host, Network, Process, wait_for
from network import Unsupported, require

DOCKERFILE = dict(
    re.findall(
        r"^([A-Z]+) (.*)",
        (PACKAGING / "container/Dockerfile").read_text().replace("\\\n", ""),
        re.M,
    )
)


def documents_of(file: str) -> Any:
    script = "import json, sys, yaml; json.dump(list(yaml.safe_load_all(sys.stdin)), sys.stdout)"
    text = (PACKAGING / file).read_bytes()
    done = subprocess.run(["/usr/bin/python3", "-c", script], input=text, capture_output=True)
    if b"ModuleNotFoundError" in done.stderr:
        raise Unsupported("python3-yaml is not installed")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.fixture(scope="module")
def image(program: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    pattern, target = DOCKERFILE["COPY"].split()
    assert (DOCKERFILE["FROM"], target) == ("debian:12-slim", "/tmp/")
    folder = tmp_path_factory.mktemp("image")
    root = CleanRoot(folder / "root", packages(program, pattern))
    root.administer(DOCKERFILE["RUN"])
    yield root.path
    shutil.rmtree(folder)


class Container:
    """A read-only copy of the image on a host. Mount the volumes, then start it."""

    def __init__(self, host: Host, image: Path, user: str) -> None:
        self.host, self.root = host, host.home / "root"
        self.root.mkdir()
        host.run("mount", "--bind", "-o", "ro", image, self.root)
        host.run("mount", "--bind", "/etc/hosts", self.root / "etc/hosts")
        host.run("mount", "--bind", "/etc/resolv.conf", self.root / "etc/resolv.conf")
        self.mount("/run", "mode=755")  # an engine creates the mount points of secrets
        uid, gid = user.split(":")
        self.enter = ["chroot", str(self.root), "setpriv", "--reuid", uid, "--regid", gid]
        self.enter += ["--clear-groups", "--no-new-privs", "--bounding-set", "-all"]
        self.enter += ["env", "-i", f"PATH={PATH}", f"HOSTNAME={host.name}"]

    def mount(self, path: str, options: str) -> None:
        target = f"{self.root}{path}"
        self.host.run("mount", "--mkdir", "-t", "tmpfs", "-o", options, "volume", target)

    def put(self, path: str, text: str, owner: str, mode: int) -> None:
        self.host.write(f"{self.root}{path}", text, mode)
        self.host.run("chown", owner, f"{self.root}{path}")

    def start(self, arguments: list[str]) -> Process:
        first = ["unshare", "--pid", "--kill-child", f"--mount-proc={self.root}/proc"]
        entry = json.loads(DOCKERFILE["ENTRYPOINT"])
        return self.host.start(*first, *self.enter, *entry, *arguments)

    def execute(self, *command: str) -> "subprocess.CompletedProcess[str]":
        return self.host.run(*self.enter, *command, check=False)

    def stop(self, process: Process) -> None:
        self.host.run("kill", self.host.run("pidof", "starling").stdout.strip())
        assert process.wait() == 0, process.output()

    def status(self) -> Any:
        return json.loads(self.execute("starling", "status", "--json").stdout or "{}")


def wait_for_one_mesh(containers: list[Container]) -> None:
    def is_whole() -> bool:
        statuses = [each.status() for each in containers]
        counts = {(each.get("alive"), each.get("voters_available")) for each in statuses}
        return counts == {(len(containers),) * 2} and all(each["ready"] for each in statuses)

    wait_for("one mesh of voters", is_whole)
    assert containers[0].execute("starling", "doctor").returncode == 0


def is_healthy(container: Container) -> bool:
    check = json.loads(DOCKERFILE["HEALTHCHECK"].partition(" CMD ")[2])
    return container.execute(*check).returncode == 0


def compose_container(host: Host, image: Path, secret: str, path: str) -> Container:
    container = Container(host, image, DOCKERFILE["USER"])
    volume = (image / DOCKERFILE["VOLUME"][1:]).stat()  # a new volume copies these
    options = f"uid={volume.st_uid},gid={volume.st_gid},mode={volume.st_mode & 0o7777:o}"
    container.mount(DOCKERFILE["VOLUME"], options)
    container.mount("/tmp", "mode=1777")
    container.put(path, secret, "7847", 0o600)
    return container


def test_the_default_command_needs_only_the_peers(image: Path, network: Network) -> None:
    (host,) = network.add("a")
    secret = host.run("starling", "cluster", "secret").stdout
    container = compose_container(host, image, secret, "/run/secrets/mesh")
    container.enter.append("STARLING_PEERS=a")
    container.start(json.loads(DOCKERFILE["CMD"]))
    wait_for("the health check", lambda: is_healthy(container))


def test_the_compose_file_makes_one_mesh(image: Path, network: Network) -> None:
    (compose,) = documents_of("container/compose.yaml")
    services = list(compose["services"].values())
    hosts = network.add(*(each["hostname"] for each in services))
    secret = hosts[0].run("starling", "cluster", "secret").stdout
    containers, processes = [], []
    for host, service in zip(hosts, services, strict=True):
        assert service["volumes"] == [f"{host.name}:{DOCKERFILE['VOLUME']}"]
        assert service["tmpfs"] == ["/tmp"]
        (name,) = service["secrets"]
        containers.append(compose_container(host, image, secret, f"/run/secrets/{name}"))
        processes.append(containers[-1].start(service["command"]))
    wait_for_one_mesh(containers)
    assert all(map(is_healthy, containers))
    containers[0].stop(processes[0])


def pod_container(host: Host, image: Path, pod: Any, secret: str) -> Container:
    user = pod["securityContext"]
    container = Container(host, image, f"{user['runAsUser']}:{user['runAsGroup']}")
    volumes = {each["name"]: each for each in pod["volumes"]}
    for mount in pod["containers"][0]["volumeMounts"]:
        volume = volumes.get(mount["name"], {})
        mode = "2777" if "emptyDir" in volume else "2775"  # as the kubelet leaves them for fsGroup
        container.mount(mount["mountPath"], f"gid={user['fsGroup']},mode={mode}")
        if "secret" in volume:
            path, owner = mount["mountPath"] + "/mesh", f"0:{user['fsGroup']}"
            container.put(path, secret, owner, volume["secret"]["defaultMode"])
    return container


def passes(prober: Host, host: Host, spec: Any, probe: str) -> bool:
    """As the kubelet probes: without a token, and without checking the certificate."""
    request = spec[probe]["httpGet"]
    (port,) = [each["containerPort"] for each in spec["ports"] if each["name"] == request["port"]]
    url = f"{request['scheme'].lower()}://{host.address}:{port}{request['path']}"
    return prober.run("curl", "-fsk", "-m5", url, check=False).returncode == 0


def test_the_stateful_set_makes_one_mesh_and_passes_its_probes(
    image: Path, network: Network
) -> None:
    require("curl")
    kinds = {each["kind"]: each for each in documents_of("kubernetes/starling.yaml")}
    name, spec = kinds["StatefulSet"]["metadata"]["name"], kinds["StatefulSet"]["spec"]
    assert kinds["Service"]["metadata"]["name"] == spec["serviceName"]
    pod = spec["template"]["spec"]
    (node,) = pod["containers"]
    arguments = [each.replace("$(POD_NAMESPACE)", "shop") for each in node["args"]]
    kubelet, *hosts = network.add("kubelet", *(f"{name}-{i}" for i in range(spec["replicas"])))
    records = [f"{each.address} {each.name}.{spec['serviceName']}.shop.svc\n" for each in hosts]
    for host in hosts:
        host.write("/etc/hosts", "".join(records))
    secret = kubelet.run("starling", "cluster", "secret").stdout
    containers = [pod_container(host, image, pod, secret) for host in hosts]
    first = containers[0].start(arguments)
    wait_for("the wait for the founders", lambda: "waiting for" in first.output())
    assert not passes(kubelet, hosts[0], node, "readinessProbe")
    for container in containers[1:]:
        container.start(arguments)
    wait_for_one_mesh(containers)
    for probe in "startupProbe", "livenessProbe", "readinessProbe":
        assert all(passes(kubelet, host, node, probe) for host in hosts), probe
    identity = containers[0].status()["id"]
    containers[0].stop(first)
    containers[0].start(arguments)
    wait_for_one_mesh(containers)
    assert containers[0].status()["id"] == identity
