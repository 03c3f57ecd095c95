"""Five nodes, each in its own network namespace, on a bridge in a sixth namespace.

The namespaces have no names and no route out, and they vanish with this process. Every `ip` and
`nft` command runs inside one of them, so the machine's own network is never changed.
"""

import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from history import NODES

PORT = 7847


class Unsupported(Exception):
    """This machine cannot run the test."""


def address(node: int) -> str:
    return f"10.77.0.{node + 1}"


def ruleset(rules: list[str]) -> str:
    """An nftables script that replaces the rules for incoming packets."""
    chain = "\n".join(["chain input {", "type filter hook input priority 0", *rules, "}"])
    return f"table ip nemesis\ndelete table ip nemesis\ntable ip nemesis {{\n{chain}\n}}\n"


class Cluster:
    def __init__(self, program: Path, folder: Path) -> None:
        self._program = program
        self._folder = folder
        self._environment = {
            name: value for name, value in os.environ.items() if not name.startswith("STARLING")
        } | dict.fromkeys(("XDG_STATE_HOME", "XDG_RUNTIME_DIR"), str(folder))
        self._holders: list[subprocess.Popen[bytes]] = []  # each keeps a namespace alive
        self._hosts: list[list[str]] = []  # the prefix that runs a command on each host
        self._nodes: dict[int, subprocess.Popen[bytes]] = {}

    def create_network(self) -> None:
        """Raises Unsupported without root, the tools, or kernel support for them."""
        if os.geteuid() != 0:
            raise Unsupported("this test needs root")
        for tool in ("ip", "nft", "unshare", "nsenter", "setpriv"):
            if not shutil.which(tool):
                raise Unsupported(f"{tool} is not installed")
        switch = self._new_namespace()
        try:
            self._run(*switch, "nft", "-f", "-", given=ruleset(["numgen random mod 2 < 1 accept"]))
            self._ip(switch, "link add br0 type bridge", "link set br0 up")
            self._ip(switch, "link add probe0 type veth peer name probe1")
        except RuntimeError as error:
            raise Unsupported(str(error)) from error
        for node in NODES:
            self._hosts.append(self._new_namespace())
            self._ip(
                switch,
                f"link add name host{node} type veth peer name eth0 netns {self._holders[-1].pid}",
                f"link set host{node} master br0 up",
            )
            self._ip(self._hosts[node], f"addr add {address(node)}/24 dev eth0", "link set eth0 up")

    def create_mesh(self) -> None:
        tokens = []
        for node in NODES:
            options = (f"--dir={self._folder}/n{node}", f"--address={address(node)}:{PORT}")
            tokens.append(json.loads(self.starling("id", "new", *options, "--json"))["token"])
        files = (f"--root-key={self._folder}/root.key", f"--out={self._folder}/mesh.json")
        self.starling("mesh", "init", "--members", ",".join(tokens), *files)
        for node in NODES:
            self.start(node)

    def socket(self, node: int) -> Path:
        return self._folder / f"n{node}.sock"

    def starling(self, *arguments: str, given: str = "") -> str:
        return self._run(str(self._program), *arguments, given=given)

    def start(self, node: int) -> None:
        options = {
            "mesh": self._folder / "mesh.json",
            "dir": self._folder / f"n{node}",
            "name": f"n{node}",
            "http": f"unix:{self.socket(node)}",
        }
        command = [*self._hosts[node], "setpriv", "--pdeathsig=KILL", str(self._program), "node"]
        with open(self._folder / f"n{node}.log", "a") as log:
            self._nodes[node] = subprocess.Popen(
                command + [f"--{name}={value}" for name, value in options.items()],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self._environment,
            )

    def kill(self, node: int) -> None:
        """Kills a node. One that has already exited stays in exits()."""
        if self._nodes[node].poll() is None:
            self._nodes[node].kill()
            self._nodes.pop(node).wait()

    def restart(self, node: int) -> None:
        if node not in self._nodes:
            self.start(node)

    def pause(self, node: int) -> None:
        self._nodes[node].send_signal(signal.SIGSTOP)

    def resume(self, node: int) -> None:
        self._nodes[node].send_signal(signal.SIGCONT)

    def filter(self, node: int, rules: list[str]) -> None:
        self._run(*self._hosts[node], "nft", "-f", "-", given=ruleset(rules))

    def exits(self) -> dict[int, int]:
        """The exit codes of the nodes that stopped by themselves."""
        return {n: code for n, each in self._nodes.items() if (code := each.poll()) is not None}

    def close(self) -> None:
        for process in (*self._nodes.values(), *self._holders):
            process.kill()
            process.wait()

    def _new_namespace(self) -> list[str]:
        # The holder prints its line from inside the namespace, and exits when its input closes.
        holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        self._holders.append(holder)
        if not (holder.stdout and holder.stdout.readline()):
            raise Unsupported("unshare --net is not permitted")
        return ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]

    def _ip(self, host: list[str], *commands: str) -> None:
        self._run(*host, "ip", "-batch", "-", given="\n".join(commands) + "\n")

    def _run(self, *command: str, given: str) -> str:
        done = subprocess.run(
            command, input=given, env=self._environment, capture_output=True, text=True, timeout=90
        )
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(command)} failed: {done.stderr.strip()}")
        return done.stdout
