// What a run will do to its mesh, decided before it begins: shape, models, faults and their times.
//
//      Options(nodes, seed, duration) ──default_plan──> Plan ──> World carries it out
//
//      0        settle                      healed_at                     duration
//      |─────────|── rounds of faults ──────────|── nothing but repair ───────|
//                   round: a crash and its restart, a pause, a partition, broken links, a slow disk
//
// Invariants:
//   I1  Equal options give equal plans; faults are in the order of time.
//   I2  At healed_at every host runs and nothing is cut but by the graph, which is connected. So
//       what follows must converge.
//   I3  The plan, not the seed, says what happens: removing a line moves no other.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "base/protocol.hpp"
#include "base/rng.hpp"
#include "sim/clients/workers.hpp"
#include "sim/disk/disk.hpp"
#include "sim/network/graph.hpp"
#include "sim/network/network.hpp"
#include "sim/plan/fault.hpp"
#include "sim/world/host.hpp"
#include <starling/error.hpp>

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::sim {

// Operations of clients over the whole mesh: how many in 1,000 virtual seconds (rate_unit).
struct Load {
    std::uint32_t puts = 2000;
    std::uint32_t swaps = 1000;  // compare and set of registers
    std::uint32_t tasks = 1000;
    std::uint32_t leases = 2000;    // acquired, renewed or released
    std::uint32_t decisions = 200;  // proposed; each has its votes and looks
    std::uint32_t edits = 1000;     // of counters, sets and values that are deleted
    Workers workers = {};
    std::uint32_t facts = 0;    // each with a task about it
    std::uint32_t records = 0;  // strict keys changed, and as many events
    std::uint32_t events = 0;   // further ones
    std::uint32_t mail = 0;     // messages, in addition to one for every two of `records`
    // Not a rate: subjects and senders that all hosts share; 0: each host has its own.
    std::uint32_t subjects = 0;
    std::uint32_t bids = 0;          // tasks for workers that bid
    bool joint = false;              // not a rate: their auctions are joint
    std::uint32_t asks = 0;          // of one agent or several
    std::uint32_t questions = 0;     // for humans, each with its answers
    std::uint32_t votes = 0;         // whose electors are asked
    std::uint32_t conflicts = 0;     // keys that several agents write at once
    std::uint32_t updates = 0;       // keys that several agents update, patch or delete at once
    std::uint32_t reservations = 0;  // of limits, most with a settlement
    std::uint32_t features = 0;      // pairs of requests for the value of a feature
    std::uint32_t tokens = 0;        // access tokens, each with its uses and perhaps a revocation
    std::uint32_t steps = 0;         // durable tasks, each with its steps, waits and subtasks
    std::uint32_t marks = 0;         // amounts that fade, some of them repeated
    std::uint32_t expiries = 0;      // keys with a ttl, half of which are overwritten
    std::uint32_t walls = 0;         // events, documents and offers that fill tiny pools
    std::uint32_t fleet = 0;         // tasks without a quorum, beside volatile poses
    std::uint32_t transactions = 0;  // bursts of transfers, single writes and snapshots
    std::uint32_t outputs = 0;       // tasks that emit chunks, each with four readers
    std::uint32_t deploys = 0;       // tasks that sleep through deploys, and tasks of rival builds
    std::uint32_t budgets = 0;       // pairs of tasks that wait for their turn at a limit
    std::uint32_t large = 0;         // keys, events and tasks with values above 64 KiB
    std::uint32_t schedules = 0;     // requests that set or read one of two schedules
    std::uint32_t limited = 0;       // tasks of skills that the policy limits
    std::uint32_t progress = 0;      // jobs of every kind, which must end during a fault
    Duration progress_within = std::chrono::seconds{15};  // not a rate: see deadlines.hpp
    std::uint32_t trips = 0;  // tasks without steps that outlast an outage
    Duration keep_worker{};   // not a rate: the policy of their skill
};

// A kind of operation as people name it.
struct LoadRow {
    std::string_view name;
    std::uint32_t Load::*rate;
    std::string_view usual;  // a second, as Load has it
    std::string_view what;
};

inline constexpr auto load_rows = std::to_array<LoadRow>({
    {"puts", &Load::puts, "2", "writes per second, over the whole mesh"},
    {"tasks", &Load::tasks, "1", "tasks offered per second"},
    {"cas", &Load::swaps, "1", "compare-and-sets per second; one read is added for every three"},
    {"leases", &Load::leases, "2", "leases acquired, renewed or released per second"},
    {"decisions", &Load::decisions, "0.2", "decisions proposed per second, with their votes"},
    {"edits", &Load::edits, "1", "counters, sets and values changed or deleted per second"},
});

// How many faults of these kinds a run has; nothing: one in each of its rounds.
struct FaultNumbers {
    std::optional<std::uint32_t> crashes;  // with their restarts
    std::optional<std::uint32_t> partitions;
};

struct Plan {
    std::uint64_t seed = 0;
    std::uint32_t nodes = 0;
    Duration duration{};
    Duration healed_at{};
    bool buggify = false;                  // the nodes take legal but rare turns (base/buggify.hpp)
    std::uint8_t upgrade_from = protocol;  // the level in the mesh file of an upgrade
    NetworkModel network;
    GraphModel graph;
    DiskModel disk;
    ProcessModel process;
    Load load;
    std::vector<Fault> faults;  // in the order of time
};

struct Options {
    std::uint32_t nodes = 5;
    std::uint64_t seed = 1;
    Duration duration = std::chrono::seconds{60};
    Load load;
    FaultNumbers asked;      // a kind that is asked for zero times is not required of the run
    std::uint32_t loss = 0;  // see NetworkModel
};

// What a majority promised survives one lost disk, or one that is put back.
inline constexpr std::uint32_t lost_disk_nodes_min = 3;

// Every host has started once by then, so that there is something to put back.
inline constexpr Duration kept_disk_min = std::chrono::seconds{1};

// What wall clocks show when a run begins: 2026-01-01T00:00:00Z.
inline constexpr Duration plan_epoch = std::chrono::seconds{1'767'225'600};

inline constexpr std::uint32_t plan_nodes_min = 2;
inline constexpr std::uint32_t plan_nodes_max = 10'000;
inline constexpr Duration plan_duration_min = std::chrono::seconds{10};
// After the last lost packet, TCP's backoff can hold a connection for another ten seconds.
inline constexpr Duration lossy_duration_min = std::chrono::seconds{45};
inline constexpr Duration plan_duration_max = std::chrono::hours{24};
inline constexpr std::uint32_t plan_rate_max = 1'000'000;  // 1,000 a second
inline constexpr std::uint32_t plan_loss_max = 500'000;
inline constexpr std::uint32_t plan_subjects_max = 1'000'000;

// invalid: nodes or duration out of range; the message names the range.
[[nodiscard]] Result<void> check_shape(std::uint32_t nodes, Duration duration, Duration shortest);

// Where the faults of a run of this duration end unless its plan says otherwise: a half-half
// partition heals within one heal period and some, however short the run is.
[[nodiscard]] Duration plan_healed_at(Duration duration);

// When the network stops losing packets.
[[nodiscard]] Duration loss_end(const Plan& plan);

// The most crashes or partitions that a run of this duration has room for.
[[nodiscard]] std::uint32_t plan_faults_max(Duration duration);

// All of them, in an order that is drawn.
[[nodiscard]] std::vector<std::uint32_t> shuffled_hosts(std::uint32_t nodes, Rng& rng);

// The hosts that join while the others run.
[[nodiscard]] std::vector<std::uint32_t> newcomers_of(const Plan& plan);

// Whether a host loses its disk, or has an old one put back.
[[nodiscard]] bool forgets_a_disk(const Plan& plan);

// Whether an operator applies a policy about the voters.
[[nodiscard]] bool changes_voters(const Plan& plan);

// Whether an operator changes a release, or finishes or cancels an upgrade.
[[nodiscard]] bool has_upgrade(const Plan& plan);

// invalid: nodes, duration, load or faults out of range; the message names the range.
[[nodiscard]] Result<Plan> default_plan(const Options& options);

}  // namespace starling::sim
