"""Five nodes, each on a machine that is a network namespace (network.py)."""

import json
import os
import signal
import subprocess
from pathlib import Path

from history import NODES
from network import Namespace, Switch, Unsupported, output_of, require

PORT = 7847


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
        self._switch: Switch | None = None
        self._machines: list[Namespace] = []
        self._nodes: dict[int, subprocess.Popen[bytes]] = {}
        self.lasting_rules: dict[int, list[str]] = {}  # filter() adds them to those of a fault

    def create_network(self) -> None:
        """Raises Unsupported without root, the tools, or kernel support for them."""
        require("nft", "setpriv")
        self._switch = Switch()
        try:
            probe = ruleset(["numgen random mod 2 < 1 accept"])
            output_of(*self._switch.enter, "nft", "-f", "-", given=probe)
        except RuntimeError as error:
            raise Unsupported(str(error)) from error
        for _ in NODES:
            self._add_machine()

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
        return output_of(str(self._program), *arguments, given=given, env=self._environment)

    def start(self, node: int) -> None:
        options = self._options(node) | {"dir": f"{self._folder}/n{node}", "name": f"n{node}"}
        command = [*self._machines[node].enter, "setpriv", "--pdeathsig=KILL"]
        command += [str(self._program), "node"]
        with open(self._folder / f"n{node}.log", "a") as log:
            self._nodes[node] = subprocess.Popen(
                command + [f"--{name}={value}" for name, value in options.items()],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self._environment | self._variables(node),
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
        script = ruleset(self.lasting_rules.get(node, []) + rules)
        output_of(*self._machines[node].enter, "nft", "-f", "-", given=script)

    def exits(self) -> dict[int, int]:
        """The exit codes of the nodes that stopped by themselves."""
        return {n: code for n, each in self._nodes.items() if (code := each.poll()) is not None}

    def close(self) -> None:
        for process in self._nodes.values():
            process.kill()
            process.wait()
        for namespace in (*self._machines, self._switch):
            if namespace:
                namespace.close()

    def _options(self, node: int) -> dict[str, str]:
        return {"mesh": f"{self._folder}/mesh.json", "http": f"unix:{self.socket(node)}"}

    def _variables(self, node: int) -> dict[str, str]:
        return {}

    def _add_machine(self) -> int:
        assert self._switch
        number = len(self._machines)
        self._machines.append(Namespace())
        self._switch.connect(self._machines[number], address(number))
        return number
