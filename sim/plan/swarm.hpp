// Plans that are all different: each seed takes some ways of going wrong and leaves the others out.
//
//      seed ──> habits (each in with 1/2; at times one alone, or a pair) ──> faults ──> Plan
//           ──> models (latency, disk, speed) and load, from tiny to large
//           ──> in one of eight: clients of one sort at most; in half of these, one long partition
//           ──> in one of five: a host loses its disk, one at most, since that excuses clients
//           ──> in one of six: one is put back (swarm_put_back.hpp), and its peers are in calm
//           ──> in one of eight, but those: some hosts are away for 32 s and more
//           ──> in one of five, but those: the voters change (swarm_voters.hpp)
//           ──> events: room, shared subjects and time to catch up (swarm_events.hpp)
//           ──> in one of four: durable tasks (swarm_steps.hpp)
//           ──> in one of five each: marks, and keys that expire (swarm_fading.hpp)
//           ──> in one of ten: a rolling upgrade (swarm_upgrade.hpp)
//           ──> in about a tenth each: large values, schedules, limited skills and trips
//               (swarm_services.hpp)
//           ──> in two of five: concurrent updates, patches and deletes (swarm_services.hpp)
//           ──> in one of thirty each: a removal, or a forced recovery (swarm_losses.hpp)
//           ──> in one of sixteen: a disk hangs or a link breaks for long (swarm_lasting.hpp)
//           ──> in as many: that is the only fault, and progress is judged meanwhile
//           ──> in about a tenth each: a graph, and a narrow link (swarm_graphs.hpp)
//
//      0   faults of all kinds, by chance at once    faulty      nothing but repair  duration
//      |────────────────────────────────────────────────|──────────────────────────────────|
//
// A habit is a way in which faults come: one crash is a fault, a crash loop is a habit.  Leaving
// habits out finds more than having all of them always (Groce et al., "Swarm Testing", ISSTA'12).
//
// Invariants:
//   I1  Equal options give equal plans; faults are in the order of time and end by `faulty`.
//   I2  Each fault draws from a stream of its own: a habit more or less moves no other fault; that
//       clients are left out moves no other draw.
//
// Pure functions: thread safe.
#pragma once

#include "sim/plan/plan.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace starling::sim {

// The only load of a plan. With those before `walls`, the voters also change more often.
enum class Focus : std::uint8_t {
    none,
    steps,
    bank,
    services,
    joint,
    walls,
    fleet,
    progress,
    graphs
};

// The flags of `starling sim` that choose them.
inline constexpr std::array<std::string_view, 9> focus_flags{
    "swarm", "durable", "bank", "services", "joint", "walls", "fleet", "progress", "graphs"};

struct SwarmOptions {
    std::uint32_t nodes = 7;
    std::uint64_t seed = 1;
    Duration duration = std::chrono::seconds{60};  // swarm_duration_min to plan_duration_max
    Focus focus = Focus::none;

    // Nothing but repair is the last third, 30 s at most. A plan with events may heal earlier.
    // Durable tasks need 22 s to show that none of them stands still.
    [[nodiscard]] Duration faulty() const {
        if (focus == Focus::steps || focus == Focus::bank)
            return duration - std::chrono::seconds{22};
        if (focus == Focus::services) return duration / 2;
        if (focus == Focus::walls) return duration * 2 / 5;
        return duration - std::min<Duration>(duration / 3, std::chrono::seconds{30});
    }
};

inline constexpr Duration swarm_duration_min = std::chrono::seconds{30};

// With a focus, the plan is small and cheap, and has five to seven nodes, or up to twelve in a
// graph.
[[nodiscard]] SwarmOptions swarm_options(std::uint64_t seed, Focus focus);

// invalid: nodes or duration out of range; the message names the range.
[[nodiscard]] Result<Plan> swarm_plan(const SwarmOptions& options);

// The names of the habits that this seed has.
[[nodiscard]] std::vector<std::string_view> habits_of(std::uint64_t seed);

}  // namespace starling::sim
