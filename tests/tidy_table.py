"""What tidy.py holds the tree to: who may include whom, and which names stand where."""
from dataclasses import dataclass

CORES = {"crdt", "gossip", "quorum", "auction"}
MAY_INCLUDE = {                      # a folder sees itself and these
    "public": set(),
    "base": {"public"},
    "crdt": {"base", "public"},
    "gossip": {"base", "public"},
    "quorum": {"base", "public"},
    "auction": {"base", "public"},
    "calls": {"base", "public"},
    "node": {"base", "public", "calls"} | CORES,
    "journal": {"base", "public"},
    "runtime": {"base", "public", "calls", "node", "journal"} | CORES,
    "sim": {"base", "public", "calls", "node", "journal"} | CORES,
    "agents": {"base", "public", "calls", "node", "sim"} | CORES,
    "server": {"base", "public", "calls"},
    "cli": {"base", "public", "calls", "server", "sim"},
    "sim_serve": {"base", "public", "calls", "node", "runtime", "server", "sim", "cli"},
    "examples": {"public"},
    "consumer": {"public"},
}
PLACES = {                           # longest first: where a path belongs
    "include/starling": "public", "starling": "public", "runtime": "runtime", "server": "server",
    "node/calls": "calls", "sim/agents": "agents", "cli/sim_serve": "sim_serve",
    "tests/cluster": "cluster", "tests/consumer": "consumer",
    "base": "base", "crdt": "crdt", "gossip": "gossip", "quorum": "quorum", "auction": "auction",
    "node": "node", "journal": "journal", "sim": "sim", "cli": "cli", "tests": "tests",
    "bench": "bench", "examples": "examples",
}
# A file or folder features/NAME/PART follows the rules of this folder. features/CMakeLists.txt
# compiles it into the same component.
FEATURE_PARTS = {
    "calls": "node/calls", "client": "node/client", "service": "node/features/{name}",
    "rights": "node/services/tokens", "routes": "server/routes", "tools": "server/tools",
    "commands": "cli/commands", "runner": "cli/exec", "load": "sim/clients",
}
# The folders of a component from the bottom up.  Each may include itself and those in earlier rows.
LAYERS = {
    "node": [["calls"], ["kit"], ["links", "policy", "client", "founding", "blobs"],
             ["routes"], ["services/gates"],
             ["services/members", "services/agreement", "services/tasks", "services/voters"],
             ["services/recovery"],
             ["services/state"], ["services/events"], ["services/groups"],
             ["services/votes", "services/limits"], ["services/owned"],
             ["services/builds", "services/steps"], ["services/tokens"],
             ["features/asking", "features/causes", "features/claims", "features/consults",
              "features/derived", "features/ladder", "features/listings", "features/marks",
              "features/output", "features/questions", "features/scan", "features/schedules",
              "features/search"],
             ["features/overview"], ["core"]],
    "runtime": [["os"], ["json", "transport", "identity"], ["driver"], ["cluster"],
                ["backend"], ["api"]],
    "server": [["common"], ["http"], ["documents"], ["sql"], ["routes"], ["tools", "console"],
               ["local"]],
}
# Tables are read by searching, so their length has no limit.
TABLES = {"server/common/catalogue.cpp", "python/starling/named_errors.py", "sim/mutants.hpp",
          "typescript/src/generated/errors.ts", "typescript/src/generated/operations.ts",
          "typescript/src/generated/routes.ts"}
# These classes were over the limit of `class_lines` before it existed. Never add a name.
LARGE_CLASSES = [
    "mesh.Mesh",
    "search.Search",
    "starling::Node",
    "starling::auction::Announcer",
    "starling::auction::Custodian",
    "starling::auction::Participant",
    "starling::auction::test::World",
    "starling::cli::HttpServer",
    "starling::cli::LoadRun",
    "starling::crdt::Store",
    "starling::gossip::Gossip",
    "starling::node::GroupDeliveries",
    "starling::node::LadderService",
    "starling::node::NodeCore::Parts",
    "starling::node::ShareKeeper",
    "starling::node::StateService",
    "starling::node::StepService",
    "starling::node::TaskService",
    "starling::node::WorkerService",
    "starling::quorum::Acceptor",
    "starling::quorum::Proposer",
    "starling::quorum::Registers",
    "starling::sim::Host",
    "starling::sim::Network",
    "starling::sim::World",
]
README_FOLDERS = [
    "base", "crdt", "gossip", "quorum", "auction", "node", "features", "runtime", "server", "cli",
    "console", "journal", "sim", "sim/agents", "tests", "bench", "examples"]

DETERMINISTIC = {"public", "base", "calls", "node", "sim", "agents"} | CORES
LIBRARY = DETERMINISTIC | {"journal", "runtime", "server", "cli", "sim_serve"}
SHIPPED = LIBRARY | {"examples"}
SIM_MAIN = {"sim/main.cpp"}
SIM_DISK = {"sim/disk/platter_vfs.hpp", "sim/disk/platter_vfs.cpp"}   # SQLite on a simulated disk
SQL_FILES = {f"server/sql/{name}" for name in (
    "memory.cpp", "state_table.cpp", "statement.cpp", "table.cpp", "table.hpp",
    "time_check.cpp", "time_check.hpp", "virtual_tables.cpp")}
# Bytes that carry a Value must carry its double; nothing else in base may.
VALUE_FILES = {"include/starling/value.hpp", "base/value.cpp", "base/codec.hpp", "base/codec.cpp",
               "base/value_codec.hpp", "base/value_codec.cpp", "base/condition.cpp",
               "base/json_numbers.cpp", "include/starling/typed.hpp"}
# Programs give and read bids as doubles. One file converts them to and from the cores' integers.
BID_FILES = {"include/starling/bid.hpp", "include/starling/session.hpp", "base/fields.hpp",
             "auction/bidding/bid_values.hpp", "auction/bidding/bid_values.cpp"}
# A merged answer goes only to its caller, so no replica depends on its arithmetic.
MERGE_FILES = {"features/asking/service/merging.cpp"}
# The same for the scores of a search, which use only operations that IEEE 754 rounds exactly.
MERGE_FILES |= {"include/starling/search.hpp", "base/vectors.hpp", "base/vectors.cpp",
                "base/packed_vectors.hpp", "node/policy/vector_rule.hpp",
                "node/policy/vector_rule.cpp", "features/search/client.cpp",
                *(f"features/search/service/{name}" for name in (
                    "sketch.hpp", "sketch.cpp", "sketch_graph.cpp", "nearest_keys.hpp",
                    "nearest_keys.cpp", "search_service.cpp"))}
# The same for the weights and confidences of votes.
BID_FILES |= {"include/starling/decision.hpp", "include/starling/vote.hpp",
              "node/kit/vote_numbers.hpp", "node/kit/vote_numbers.cpp"}
# The same for the amounts of marks, which decay in fixed point.
BID_FILES |= {"include/starling/mark.hpp", "features/marks/calls.hpp", "features/marks/client.cpp",
              "features/marks/service/mark_numbers.hpp"}


@dataclass
class Ban:
    """Names that must not stand in some folders, files in `spared` aside."""
    rule: str
    folders: set
    pattern: str
    why: str
    spared: frozenset = frozenset()


def includes(*names):
    return r"#\s*include\s*[<\"](?:" + "|".join(names) + ")"


BANS = [
    Ban("clock", DETERMINISTIC | {"journal"},
        r"\b(?:steady|system|high_resolution|file|utc|tai|gps)_clock\b|::now\s*\("
        r"|\bclock_(?:gettime|getres|nanosleep)\b|\bgettimeofday\b|\btimespec_get\b|\btimerfd_\w+"
        r"|\bstd::(?:time|clock|localtime|gmtime|mktime)\b|(?<![\w>])::time\b"
        r"|(?<![\w.>:])time\s*\(\s*(?:NULL|nullptr|0|&\w+)\s*\)"
        r"|\bsleep_(?:for|until)\b|\b(?:nano|u)sleep\b|\b__rdtsc\b"
        r"|\b__(?:DATE|TIME|TIMESTAMP)__\b|" + includes("ctime>", "time\\.h>", "sys/time\\.h>"),
        "time comes in as an argument", SIM_MAIN),
    Ban("wall_clock", {"tests"},
        r"\b(?:system|utc|tai|gps)_clock\b|\bCLOCK_REALTIME\b|\bgettimeofday\b"
        r"|\bstd::(?:time|localtime|gmtime|mktime)\b"
        r"|(?<![\w.>:])time\s*\(\s*(?:NULL|nullptr|0|&\w+)\s*\)",
        "tests depend on no wall clock"),
    Ban("entropy", DETERMINISTIC | {"journal", "tests"},
        r"\brandom_device\b|\bstd::s?rand\b|(?<![\w.>:])s?rand\s*\(|\b[dls]rand48\b"
        r"|\bget(?:random|entropy)\b|\barc4random\w*|\brandombytes_(?:buf|random|uniform)\b"
        r"|\bcrypto_(?:sign|box|kx)_keypair\b|\bcrypto_\w+_keygen\b|" + includes("sys/random"),
        "randomness comes in as a seed", SIM_MAIN),
    Ban("std_random", LIBRARY,
        r"\bstd::(?:mt19937\w*|minstd_rand0?|ranlux\w+|default_random_engine|\w+_distribution"
        r"|(?:ranges::)?(?:shuffle|sample))\b|" + includes("random>"),
        "std's generators differ between libraries: use base/rng"),
    Ban("range_view", SHIPPED,
        r"\bstd::ranges::(?:rotate|unique|remove(?:_if)?|search(?:_n)?|find_end|equal_range"
        r"|(?:stable_)?partition|\w+_view|subrange)\b|\bstd::(?:ranges::)?views::"
        r"|" + includes("ranges>"),
        "clang 14 compiles no view of libstdc++ 12: use the algorithm of iterators"),
    Ban("thread", DETERMINISTIC | {"journal"},
        r"\bstd::(?:j?thread|this_thread|async|(?:shared_)?future|packaged_task|promise|call_once"
        r"|(?:recursive_|timed_|shared_|shared_timed_)?mutex|condition_variable\w*|lock_guard"
        r"|(?:unique|scoped|shared)_lock|counting_semaphore|binary_semaphore|latch|barrier)\b"
        r"|\bthread_local\b|\bpthread_\w+|" + includes(
            "thread>", "mutex>", "shared_mutex>", "condition_variable>", "future>", "semaphore>",
            "latch>", "barrier>", "stop_token>", "pthread\\.h>"),
        "the driver owns the threads", SIM_MAIN),
    Ban("process", DETERMINISTIC | {"journal"},
        r"\b(?:std::)?(?:getenv|secure_getenv|setenv)\b|\bstd::(?:system|signal|raise)\b"
        r"|(?<![\w.>:])v?fork\s*\(\s*\)|\bexec[lv]p?e?\s*\(|\bposix_spawnp?\b|\bpopen\s*\("
        r"|" + includes("csignal>", "signal\\.h>", "sys/wait\\.h>"),
        "the environment and other processes belong to runtime and cli", SIM_MAIN),
    Ban("file", DETERMINISTIC,
        r"\bstd::(?:basic_)?[io]?fstream\b|\bstd::w?(?:cout|cerr|clog|cin)\b|\bstd::filesystem\b"
        r"|\b(?:std::)?f(?:open|dopen|write|read|puts|close|flush)\s*\(|\bFILE\s*\*"
        r"|\b(?:std::)?v?f?printf\s*\(|\bstd::puts\b"
        r"|(?<![\w>])::(?:open|openat|creat|read|write|pread|pwrite|fsync|fdatasync|unlink|rename"
        r"|stat|fstat|statvfs|mkdir|rmdir|close|mmap|ftruncate)\s*\(|"
        + includes("fstream>", "iostream>", "cstdio>", "stdio\\.h>", "filesystem>", "fcntl\\.h>",
                   "unistd\\.h>", "sys/stat", "sys/mman", "dirent\\.h>", "base/descriptor"),
        "bytes come in and effects go out",
        SIM_MAIN | {"base/assert.cpp", "base/descriptor.hpp"}),
    Ban("socket", DETERMINISTIC | {"journal"},
        r"(?<![\w>])::(?:socket|bind|connect|listen|accept4?|send|recv|sendto|recvfrom|poll)\s*\("
        r"|\bepoll_\w+\s*\(|\beventfd\s*\(|\bgetaddrinfo\b|\bstd::net\b|"
        + includes("sys/socket", "sys/un\\.h", "sys/epoll", "sys/eventfd", "netinet/", "arpa/",
                   "netdb\\.h", "poll\\.h", "boost/asio"),
        "sockets live in runtime and cli", SIM_MAIN),
    Ban("unordered", DETERMINISTIC | {"journal"},
        r"\bunordered_(?:multi)?(?:map|set)\b|\b(?:flat_hash|node_hash|robin)_(?:map|set)\b",
        "their order differs between builds: std::map, a sorted vector or base/hash_index"),
    Ban("pointer_key", DETERMINISTIC,
        r"\bstd::(?:map|set)<\s*(?:const\s+)?[\w:]+(?:\s+const)?\s*\*|\bstd::hash<[^<>]*\*\s*>",
        "addresses order differently in every run"),
    Ban("floating", DETERMINISTIC | {"journal"},
        r"\b(?:float|double)\b|(?<![\w.'])\d[\d']*\.\d*(?:[eE][-+]?\d+)?[fFlL]?(?![\w.])"
        r"|" + includes("cmath>", "math\\.h>", "complex>", "numbers>"),
        "integers and fixed point only; only a Value carries a double",
        SIM_MAIN | VALUE_FILES | BID_FILES | MERGE_FILES),
    Ban("logging", DETERMINISTIC | {"journal"},
        r"\bspdlog::|\bSPDLOG_\w+|\bsyslog\s*\(|" + includes("spdlog/", "syslog\\.h"),
        "cores write trace records; sinks in runtime make text of them", SIM_MAIN),
    Ban("msgpack", SHIPPED, r"\bmsgpack::|" + includes("msgpack"),
        "only base/codec.cpp knows msgpack", {"base/codec.cpp"}),
    Ban("re2", SHIPPED, r"\bre2::|\bRE2::|" + includes("re2/"),
        "patterns are reached through base/schema/pattern.hpp",
        {"base/schema/pattern.cpp", "base/schema/formats.cpp"}),
    Ban("sqlite", SHIPPED - {"journal"}, r"\bsqlite3\w*|" + includes("sqlite3"),
        "only journal/ and server/sql/ know SQLite", SIM_DISK | SQL_FILES),
    Ban("zmq", SHIPPED - {"runtime"}, r"\bzmq::|\bzmq_\w+|" + includes("zmq"),
        "only runtime knows ZeroMQ"),
    Ban("sodium", SHIPPED - {"base", "runtime"},
        r"\bcrypto_(?:sign|box|generichash|scalarmult)\w*\s*\(|" + includes("sodium"),
        "cryptography is reached through base/ and runtime"),
    Ban("fmt", SHIPPED - {"runtime", "server", "cli", "sim", "examples"},
        r"\bfmt::|" + includes("fmt/"),
        "text is made at the edges"),
    Ban("json", SHIPPED - {"server", "cli"}, r"\bnlohmann::|" + includes("nlohmann/"),
        "JSON is made and read in cli, and in runtime for values and mesh files",
        {"runtime/identity/mesh_file.cpp", "runtime/json/json_reader.cpp",
         "runtime/json/json_writer.cpp"}),
    Ban("beast", SHIPPED - {"server"}, r"\bboost::beast\b|" + includes("boost/beast"),
        "HTTP is parsed in server"),
    Ban("program_options", SHIPPED - {"cli"}, r"\bboost::program_options\b|"
        + includes("boost/program_options"),
        "options are parsed in cli"),
]
