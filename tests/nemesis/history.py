"""The clients' operations and their results. It is the only input of the checkers.

Times are seconds of the test process's monotonic clock.
"""

from dataclasses import dataclass, field
from typing import Any, Literal

NODES = range(5)
ACTED_KEY = "acted/a"
STRICT_KEYS = ("reg/0", "reg/1", "reg/2")
ACCOUNTS = ("bank/0", "bank/1", "bank/2", "bank/3")
STEP_NAMES = ("a", "b", "c", "d")

Outcome = Literal["applied", "not_applied", "unknown"]
LockKind = Literal["lease", "act", "claim"]


@dataclass
class StrictCall:
    """A read or write of a strict key. Version 0 means that the key has no value."""

    node: int
    key: str
    kind: Literal["read", "write", "cas"]
    began: float
    value: str = ""  # written or read; every write has its own value
    expected: int = 0  # the version that a cas requires
    version: int = 0  # written or read
    outcome: Outcome = "unknown"
    ended: float | None = None


@dataclass
class Item:
    """An event or a message. `number` counts those of its node."""

    id: str
    target: str  # the subject or the mailbox
    node: int
    number: int
    acknowledged: bool = False


@dataclass(frozen=True)
class Output:
    """The consumer group's output for an event. `count` numbers the events of a subject."""

    id: str
    subject: str
    node: int
    number: int
    count: int


@dataclass
class Delivery:
    id: str
    mailbox: str
    sender: str
    number: int
    node: int
    at: float
    acknowledged: bool = False


@dataclass
class Hold:
    """A period in which a client relied on holding a lock."""

    kind: LockKind
    node: int
    patterns: list[str]
    fence: int
    began: float
    ended: float
    read: int = 0  # an act increments this number
    committed: bool = False


@dataclass
class Offer:
    """An acknowledged task, with its state and result as its node last showed them."""

    key: str
    node: int
    id: str
    state: str = ""
    result: Any = None


@dataclass
class Execution:
    key: str
    result: str
    accepted: bool = False


@dataclass
class Step:
    """A step of a durable task whose record counted, or that an assignment had."""

    key: str
    name: str
    value: str  # every record has its own value
    replayed: bool = False


@dataclass
class Edit:
    """A change of a shared counter (add) or set (insert, remove)."""

    kind: Literal["add", "insert", "remove"]
    key: str
    operand: Any
    outcome: Outcome = "unknown"


@dataclass
class Transfer:
    """It is repeated under one id until it is acknowledged."""

    source: str
    target: str
    amount: int
    acknowledged: bool = False


@dataclass
class Replica:
    """The state of one node after the faults."""

    values: dict[str, Any]
    latest: dict[str, Any]  # strict keys, read from a quorum
    outputs: list[Output]


@dataclass
class History:
    strict: list[StrictCall] = field(default_factory=list)
    events: list[Item] = field(default_factory=list)
    messages: list[Item] = field(default_factory=list)
    deliveries: list[Delivery] = field(default_factory=list)
    holds: list[Hold] = field(default_factory=list)
    offers: list[Offer] = field(default_factory=list)
    executions: list[Execution] = field(default_factory=list)
    durable_offers: list[Offer] = field(default_factory=list)  # a result maps steps to values
    steps: list[Step] = field(default_factory=list)
    edits: list[Edit] = field(default_factory=list)
    transfers: list[Transfer] = field(default_factory=list)
    totals: list[int] = field(default_factory=list)  # of all accounts, in each snapshot
    replicas: list[Replica] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)  # that clients received; they are expected
    incidents: list[str] = field(default_factory=list)  # a node that exited, a client that hangs
