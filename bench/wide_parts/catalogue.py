"""The cells. Each is a feature with one argument through one interface, as in "ts get doc"."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

from .inputs import Inputs

PYTHON = "py sync tls"  # asyncio, blocking, and asyncio over TLS
CLIENTS = f"{PYTHON} ts"
PLAIN = "http mcp cli"
OURS = f"{CLIENTS} cpp {PLAIN}"
WHOLE = f"{CLIENTS} cpp http cli"  # MCP truncates a large result
REDIS = "redis-aio redis-py ioredis"
INTERFACES = f"{OURS} {REDIS} redis-cli nats-py".split()
PEERS = {
    "py": ("redis-aio", "nats-py"),
    "sync": ("redis-py",),
    "tls": ("redis-aio",),
    "ts": ("ioredis",),
    "cli": ("redis-cli",),
}


class Outcome(NamedTuple):
    """The last call of a sample."""

    result: Any
    argument: str
    number: int
    inputs: Inputs


def is_stored_value(last: Outcome) -> bool:
    return bool({**last.result, "n": 0} == {**last.inputs["values"][last.argument], "n": 0})


def is_sent_value(last: Outcome) -> bool:
    return is_stored_value(last) and last.result["n"] == last.number


def is_listing(last: Outcome) -> bool:
    small, count = last.inputs["values"]["small"], last.inputs["counts"][last.argument]
    listed = sorted(last.result, key=lambda value: value["n"])
    return listed == [{**small, "n": n} for n in range(count)]


def is_whole_set(last: Outcome) -> bool:
    count = last.inputs["counts"][last.argument]
    return sorted(last.result) == sorted(f"e{i}" for i in range(count))


def is_acknowledged(last: Outcome) -> bool:
    """A client ends at its first error, so this only proves that a response has arrived."""
    return bool(last.result)


Check = Callable[[Outcome], bool]


def has_length(length: int) -> Check:
    return lambda last: len(last.result) == length


@dataclass(frozen=True)
class Feature:
    name: str
    arguments: str  # "-" stands for none
    interfaces: str
    check: Check = is_acknowledged
    needs: str = ""  # names in starling_clients.PREPARATIONS
    read_back: bool = False  # the check gets the key's value instead of the call's result


EVERY_SIZE, TWO_SIZES = "small doc 5MB", "small doc"
FEATURES = [
    Feature("get", "small", f"{OURS} {REDIS} redis-cli", is_stored_value, "values"),
    Feature("get", "doc doc+fractions 5MB", f"{WHOLE} {REDIS}", is_stored_value, "values"),
    Feature("get", "doc+typed", "py", is_stored_value, "values"),
    Feature("set", "small", "redis-cli", is_sent_value, read_back=True),
    Feature("set", TWO_SIZES, f"{OURS} {REDIS}", is_sent_value, read_back=True),
    Feature("set", "doc+fractions 5MB", f"{WHOLE} {REDIS}", is_sent_value, read_back=True),
    Feature("set", "doc+typed doc+datetime", "py", is_sent_value, read_back=True),
    Feature("update", EVERY_SIZE, f"{CLIENTS} {REDIS}", is_sent_value, "values", read_back=True),
    Feature("patch", "small 50kB", f"{CLIENTS} {PLAIN}", is_sent_value, "values", read_back=True),
    Feature("ls", "few", f"{OURS} {REDIS}", is_listing, "keys"),
    Feature("ls", "many", f"{WHOLE} {REDIS}", is_listing, "keys"),
    Feature("export", "few many", "cli", is_listing, "keys"),
    Feature("members", "few many", f"{WHOLE} {REDIS}", is_whole_set, "sets"),
    Feature("insert", "few many", f"{CLIENTS} cpp {REDIS}", needs="sets"),
    Feature("50-inserts", "few many", f"{CLIENTS} {REDIS}", needs="sets"),
    Feature("add", "-", f"{CLIENTS} cpp {REDIS}"),
    Feature("history", "small", f"{CLIENTS} http", has_length(500), "history"),
    Feature("history", "doc", f"{CLIENTS} http", has_length(20), "history"),
    Feature("watch", TWO_SIZES, CLIENTS, is_sent_value),
    Feature("publish", TWO_SIZES, f"{OURS} {REDIS} nats-py"),
    Feature("publish", "5MB", f"{WHOLE} {REDIS}"),
    Feature("consume", TWO_SIZES, f"{CLIENTS} {REDIS} nats-py", is_sent_value),
    Feature("send", TWO_SIZES, OURS),
    Feature("mail", TWO_SIZES, CLIENTS, is_sent_value),
    Feature("offer", "small", OURS, is_sent_value, "worker"),
    Feature("offer", "doc 5MB", WHOLE, is_sent_value, "worker"),
    Feature("bids", TWO_SIZES, CLIENTS, is_sent_value, "worker"),
    Feature("subtask", TWO_SIZES, CLIENTS, is_sent_value, "worker"),
    Feature("10-steps", TWO_SIZES, CLIENTS, lambda last: last.result == last.number, "worker"),
    Feature("ask", TWO_SIZES, CLIENTS, is_sent_value, "worker"),
    Feature("tasks", "-", PYTHON, has_length(100), "worker tasks"),
    Feature("task-counts", "-", CLIENTS, lambda last: last.result["done"] >= 100, "worker tasks"),
    Feature("strict-set", "small", f"{CLIENTS} cpp", needs="policy"),
    Feature("latest", "small", f"{CLIENTS} cpp", is_stored_value, "policy"),
    Feature("transaction", "-", CLIENTS, needs="policy"),
    Feature("lease", "-", f"{CLIENTS} cli redis-aio redis-py"),
    Feature("claim", "-", CLIENTS),
    Feature("reserve", "-", CLIENTS, needs="limit"),
    Feature("vote", "-", CLIENTS, lambda last: last.result == "yes", "worker"),
    Feature("mark", "-", f"{CLIENTS} {REDIS}"),
    Feature("marks", "-", CLIENTS, has_length(10), "marks"),
    Feature("why", "-", f"{CLIENTS} {PLAIN}", lambda last: len(last.result) > 2, "worker story"),
    Feature("sql-key", "-", CLIENTS, lambda last: last.result == [[5]], "keys"),
    Feature("sql-scan", "-", f"{CLIENTS} {PLAIN}", lambda last: last.result == [[5]], "keys"),
    Feature("search", "-", f"{CLIENTS} {PLAIN}", has_length(10), "policy vectors"),
    Feature("version", "-", "cli redis-cli"),
]
READS = ("get", "ls", "members")  # of the features that Redis has
FLAT = ("insert", "50-inserts")  # many items should cost as much as few


@dataclass(frozen=True)
class Cell:
    interface: str
    feature: Feature
    argument: str

    @property
    def name(self) -> str:
        return f"{self.interface} {self.feature.name} {self.argument}".removesuffix(" -")


CELLS = [
    Cell(interface, feature, argument)
    for interface in INTERFACES
    for feature in FEATURES
    if interface in feature.interfaces.split()
    for argument in feature.arguments.split()
]
