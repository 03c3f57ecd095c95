"""Network namespaces on a bridge that is in a namespace of its own.

The namespaces have no names and no route out, and they vanish with this process. Every `ip` command
runs inside one of them, so the machine's own network is never changed.
"""

import os
import shutil
import subprocess
from collections.abc import Mapping


class Unsupported(Exception):
    """This machine cannot run the test."""


def require(*tools: str) -> None:
    for tool in tools:
        if not shutil.which(tool):
            raise Unsupported(f"{tool} is not installed")


def output_of(*command: str, given: str = "", env: Mapping[str, str] | None = None) -> str:
    """Raises RuntimeError if the command fails."""
    done = subprocess.run(command, input=given, env=env, capture_output=True, text=True, timeout=90)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)} failed: {done.stderr.strip()}")
    return done.stdout


class Namespace:
    """A network namespace, and any others that the options of `unshare` ask for."""

    def __init__(self, *options: str) -> None:
        # The holder prints its line from inside, and exits when its input closes. As the first
        # process of a PID namespace it inherits orphans; ignoring SIGCHLD reaps them.
        script = "echo; exec env --ignore-signal=CHLD cat"
        self._holder = subprocess.Popen(
            ["unshare", "--net", *options, "sh", "-c", script],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        if not (self._holder.stdout and self._holder.stdout.readline()):
            self.close()
            raise Unsupported(f"unshare {' '.join(['--net', *options])} is not permitted")
        self.pid = self._holder.pid
        self.enter = ["nsenter", f"--net=/proc/{self.pid}/ns/net"]  # the prefix of a command

    def ip(self, *commands: str) -> None:
        output_of(*self.enter, "ip", "-batch", "-", given="\n".join(commands) + "\n")

    def close(self) -> None:
        if self._holder.returncode is None:
            self._holder.communicate()


class Switch(Namespace):
    """Raises Unsupported without root, the tools, or kernel support for them."""

    def __init__(self) -> None:
        if os.geteuid() != 0:
            raise Unsupported("this test needs root")
        require("ip", "unshare", "nsenter")
        super().__init__()
        try:
            self.ip("link add br0 type bridge", "link set br0 up")
            self.ip("link add probe0 type veth peer name probe1")
        except RuntimeError as error:
            self.close()
            raise Unsupported(str(error)) from error

    def connect(self, host: Namespace, address: str) -> None:
        port = f"host{host.pid}"
        self.ip(
            f"link add name {port} type veth peer name eth0 netns {host.pid}",
            f"link set {port} master br0 up",
        )
        host.ip(f"addr add {address}/24 dev eth0", "link set eth0 up", "link set lo up")
