"""Hosts that a test makes on this machine.

A host has its own network, host name, process table, /etc, /run and home folder. It shares all
other files with the machine, and reaches only the other hosts of its network. Closing a host ends
all its processes, including daemons.
"""

import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, TypeVar

from network import Namespace, Switch, Unsupported

PATIENCE = 90.0  # seconds for something that must happen, however slow the machine is
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
SET_UP = """
mount -t tmpfs -o mode=755 run /run
mkdir -p /run/etc/upper /run/etc/work /run/user/0
chmod 700 /run/user/0
mkdir -m 1777 /run/tmp
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work etc /etc
hostname "$1"
"""

T = TypeVar("T")


def wait_for(what: str, probe: Callable[[], T | None], patience: float = PATIENCE) -> T:
    """Returns the first true result of `probe`."""
    deadline = time.monotonic() + patience
    while not (result := probe()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.1)
    return result


class Process:
    """A command that runs in the background on a host."""

    def __init__(self, nsenter: "subprocess.Popen[bytes]", log: Path) -> None:
        self._nsenter, self._log = nsenter, log

    def output(self) -> str:
        """Standard output and standard error so far."""
        return self._log.read_text(errors="replace")

    def poll(self) -> int | None:
        return self._nsenter.poll()

    def wait(self) -> int:
        return self._nsenter.wait(PATIENCE)

    def send_signal(self, number: int) -> None:
        # nsenter forks to enter a PID namespace, and does not forward signals.
        pid = self._nsenter.pid
        while self.poll() is None:
            if child := Path(f"/proc/{pid}/task/{pid}/children").read_text():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(child), number)
                return
            time.sleep(0.01)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)
        self.wait()


class Host:
    def __init__(self, name: str, address: str, home: Path, program: Path) -> None:
        self.name, self.address, self.home = name, address, home
        (home / "bin").mkdir(parents=True)
        (home / "bin" / "starling").symlink_to(program)
        self.environment = {
            "PATH": f"{home}/bin:{SYSTEM_PATH}",
            "HOME": str(home),
            "XDG_RUNTIME_DIR": "/run/user/0",
            "TMPDIR": "/run/tmp",  # clients would also find the machine's nodes in /tmp
            "LANG": "C.UTF-8",
        }
        self.is_on = True
        self._processes: list[Process] = []
        self.namespace = Namespace("--uts", "--pid", "--kill-child", "--mount-proc")
        own = f"/proc/{self.namespace.pid}/ns"
        self.enter = [*self.namespace.enter, f"--uts={own}/uts", f"--mount={own}/mnt"]
        self.enter += [f"--pid={own}/pid_for_children", f"--wdns={home}"]
        done = self.run("sh", "-ec", SET_UP, "sh", name, check=False)
        if done.returncode != 0:
            self.close()
            raise Unsupported(f"cannot set up a host: {done.stderr.strip()}")

    def run(
        self,
        *command: str | Path,
        given: str = "",
        env: Mapping[str, str] | None = None,
        check: bool = True,
    ) -> "subprocess.CompletedProcess[str]":
        """Runs a command in the home folder, with `given` as its standard input."""
        done = subprocess.run(
            [*self.enter, *command],
            input=given,
            env={**self.environment, **(env or {})},
            capture_output=True,
            text=True,
            timeout=2 * PATIENCE,
        )
        assert not check or done.returncode == 0, (
            f"{self.name}: {command} exited with {done.returncode}\n{done.stdout}{done.stderr}"
        )
        return done

    def start(self, *command: str | Path, env: Mapping[str, str] | None = None) -> Process:
        log = self.home / f"{len(self._processes)}-{Path(command[0]).name}.log"
        with log.open("w") as output:
            nsenter = subprocess.Popen(
                [*self.enter, *command],
                env={**self.environment, **(env or {})},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        self._processes.append(Process(nsenter, log))
        return self._processes[-1]

    def status(self, *options: str) -> dict[str, Any]:
        """The status of the host's node; empty while it does not respond."""
        done = self.run("starling", "status", "--json", *options, check=False)
        status: dict[str, Any] = json.loads(done.stdout) if done.returncode == 0 else {}
        return status

    def write(self, path: str | Path, text: str, mode: int = 0o644) -> None:
        """Replaces a file as this host sees it. A relative path is in its home folder."""
        script = 'mkdir -p "$(dirname "$1")"; rm -f "$1"; cat > "$1"; chmod "$2" "$1"'
        self.run("sh", "-ec", script, "sh", path, f"{mode:o}", given=text)

    def close(self) -> None:
        """Switches the host off."""
        self.is_on = False
        self.namespace.close()
        for process in self._processes:
            process.wait()


class Network:
    """Hosts at 10.77.0.1 and up, in the order of their creation."""

    def __init__(self, folder: Path, program: Path) -> None:
        self.folder, self.hosts = folder, list[Host]()
        self._program = program
        self._switch = Switch()

    def add(self, *names: str) -> list[Host]:
        """Creates hosts, and lists every host in the /etc/hosts of every host."""
        for name in names:
            address = f"10.77.0.{len(self.hosts) + 1}"
            self.hosts.append(host := Host(name, address, self.folder / name, self._program))
            self._switch.connect(host.namespace, address)
            host.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        table = "".join(f"{host.address} {host.name}\n" for host in self.hosts)
        for host in self.hosts:
            if host.is_on:
                host.write("/etc/hosts", "127.0.0.1 localhost\n" + table)
        return self.hosts[-len(names) :]

    def close(self) -> None:
        for host in self.hosts:
            host.close()
        self._switch.close()
