"""The comparisons: the benchmarks that each one runs, and the figures that the page shows.

A benchmark prints one JSON object per line. A line belongs to a cell of the page if it has the
measurement's field and matches the `where` of both the measurement and the system. Each such line
is one round. In a command, {peers} is the folder of the peers and {build} that of the program.
"""

from dataclasses import dataclass, field

RATE = "/s"  # the only unit of which more is better


@dataclass(frozen=True)
class Benchmark:
    command: str
    full: str  # further arguments of a full run
    quick: str  # further arguments of a smoke run
    repeats: int = 1  # in a full run, for a benchmark that prints only medians


@dataclass(frozen=True)
class System:
    name: str
    where: dict[str, object]
    same_guarantee: bool = True  # otherwise the overview leaves it out


@dataclass(frozen=True)
class Measurement:
    name: str
    key: str
    unit: str
    where: dict[str, object] = field(default_factory=dict)
    comparable: bool = True  # otherwise it has no ratio and no chart, and a peer may lack it


@dataclass(frozen=True)
class Comparison:
    name: str  # of the peer, as scripts/bench_peers calls it
    title: str
    programs: tuple[str, ...]  # in {peers}/bin
    version_command: str  # its output contains the peer's version
    benchmarks: tuple[Benchmark, ...]
    systems: tuple[System, ...]  # Starling is the first
    measurements: tuple[Measurement, ...]
    is_embedded: bool = False  # its benchmarks link the library instead of starting the program


REDIS = Comparison(
    "redis",
    "Durable writes",
    ("redis-server", "redis-benchmark"),
    "{peers}/bin/redis-server --version",
    (
        Benchmark(
            "bench/durable_sets/run {build}/bench/durable_sets --redis {peers}/bin --rounds 1",
            full="--sets 100000",
            quick="--sets 5120",
            repeats=3,
        ),
    ),
    (
        System("Starling", {"sets": "starling"}),
        System("Redis", {"sets": "redis"}),
        System("Redis, pipelined", {"sets": "redis, pipelined"}),
    ),
    tuple(
        Measurement(f"Writes, {count} in flight", "per_second", RATE, {"in_flight": count})
        for count in (1, 64, 512)
    ),
    is_embedded=True,
)

NATS = Comparison(
    "nats",
    "Events",
    ("nats-server", "nats_client"),
    "{peers}/bin/nats-server --version",
    (
        Benchmark(
            "bench/events/run --nats {peers}/bin/nats-server --rounds 1",
            full="--events 20000",
            quick="--events 2000",
            repeats=3,
        ),
    ),
    (
        System("Starling", {"events": "starling"}),
        System("NATS, synced", {"events": "nats, each write synced"}),
        System(
            "NATS, default",
            {"events": "nats by default, may lose acknowledged events"},
            same_guarantee=False,
        ),
    ),
    (
        Measurement("Publishes, 64 in flight", "publishes_a_second", RATE),
        Measurement("Publish to handler, steady, median", "heard_p50_ms", "ms"),
        Measurement("Publish to handler, steady, p99", "heard_p99_ms", "ms"),
        Measurement("Publish to handler, busy, p99", "busy_heard_p99_ms", "ms"),
        Measurement("Events handled by four consumers", "group_batch_1_a_second", RATE),
        Measurement("The same in batches of 64", "group_batch_64_a_second", RATE, comparable=False),
        Measurement("Longest delay after a consumer dies", "killed_ms", "ms", comparable=False),
    ),
    is_embedded=True,
)

ETCD = Comparison(
    "etcd",
    "Updates of one key",
    ("etcd",),
    "{peers}/bin/etcd --version",
    (
        Benchmark(
            "bench/strict_updates --etcd {peers}/bin/etcd --methods function --places all"
            " --rounds 1",
            full="--seconds 3",
            quick="--seconds 2",
            repeats=3,
        ),
    ),
    (
        System("Starling", {"updates": "function, all"}),
        System("etcd, retrying", {"updates": "etcd, all"}),
        System("etcd, locking", {"updates": "etcd lock, all"}),
    ),
    (
        Measurement("Updates by 20 agents", "per_second", RATE),
        Measurement("Duration of an update, p99", "p99_ms", "ms"),
    ),
)

DETECTION = "bench/detection --memberlist {peers}/bin/memberlist"
MEMBERLIST = Comparison(
    "memberlist",
    "Membership",
    ("memberlist",),
    "grep hashicorp/memberlist {peers}/go/memberlist/go.mod",
    (
        Benchmark(
            f"{DETECTION} --nodes 50",
            full="--rounds 3 --stops 3 --idle",
            quick="--rounds 1 --stops 1 --idle 2",
        ),
        Benchmark(f"{DETECTION} --nodes 100 --stops 0", full="--rounds 2", quick="--rounds 1"),
    ),
    (System("Starling", {"system": "starling"}), System("memberlist", {"system": "memberlist"})),
    (
        Measurement("Traffic of an idle node, 50 nodes", "bytes_per_second", "B/s"),
        Measurement("CPU time of an idle node, 50 nodes", "cpu_ms_per_second", "ms/s"),
        Measurement("Detecting a pause, 50 nodes", "dead_ms", "ms", {"round": "stop", "nodes": 50}),
        Measurement("Detecting a kill, 50 nodes", "dead_ms", "ms", {"round": "kill", "nodes": 50}),
        Measurement(
            "Detecting a kill, 100 nodes", "dead_ms", "ms", {"round": "kill", "nodes": 100}
        ),
    ),
)

ZENOH = Comparison(
    "zenoh",
    "Repair of a ring",
    ("zenoh-python",),
    "{peers}/bin/zenoh-python -m pip show eclipse-zenoh",
    (
        Benchmark(
            "bench/ring/run --zenoh {peers}/bin/zenoh-python --rounds 1",
            full="--idle 30",
            quick="--idle 2",
            repeats=3,
        ),
    ),
    (
        System("Starling", {"system": "starling"}),
        System("Zenoh, default", {"system": "zenoh"}),
        System("Zenoh, 1 s lease", {"system": "zenoh, short lease"}),
    ),
    (
        Measurement("Longest pause of requests", "request_pause_ms", "ms"),
        Measurement("Longest pause of samples", "sample_pause_ms", "ms"),
        Measurement("Lost, of 400", "lost", "samples", comparable=False),
        Measurement("Traffic of an idle node", "bytes_per_second", "B/s"),
    ),
)

STEPS = "bench/steps {peers} --beside restate --nodes 1 --json"
RESTATE = Comparison(
    "restate",
    "Tasks",
    ("restate-server", "python"),
    "{peers}/bin/restate-server --version",
    (
        Benchmark(
            f"{STEPS} --steps 0 --kills 0",
            full="--rounds 3 --seconds 1.5",
            quick="--rounds 1 --seconds 1",
        ),
        Benchmark(
            f"{STEPS} --steps 3",
            full="--kills 3 --rounds 3 --seconds 1.5",
            quick="--kills 1 --rounds 1 --seconds 1",
        ),
    ),
    (System("Starling", {"system": "Starling, 1 node"}), System("Restate", {"system": "Restate"})),
    (
        Measurement("Tasks, 64 in flight", "per_second", RATE, {"steps": 0, "in_flight": 64}),
        Measurement("Duration of a task, median", "median_ms", "ms", {"steps": 0, "in_flight": 1}),
        Measurement(
            "Three-step tasks, 64 in flight", "per_second", RATE, {"steps": 3, "in_flight": 64}
        ),
        Measurement(
            "Duration of three steps, median", "median_ms", "ms", {"steps": 3, "in_flight": 1}
        ),
        Measurement("Resuming after a worker dies", "failover_ms", "ms"),
    ),
)

COMPARISONS = {each.name: each for each in (REDIS, NATS, ETCD, MEMBERLIST, ZENOH, RESTATE)}
