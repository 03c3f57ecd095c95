// The periods of a plan in which the same faults are in force, and who must make progress in them.
//
// A host is sick while it is crashed or paused, or its disk hangs. A period is workable if each
// healthy host has paths to a quorum of healthy voters, whichever hosts have the seats. A graph
// counts as a fault. Other kinds of faults can have lasting effects, so no period is workable once
// one of them has begun.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "sim/plan/plan.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace starling::sim {

struct FaultPeriod {
    Duration from{};
    Duration until{};
    std::set<std::uint32_t> sick{};
    std::set<std::pair<std::uint32_t, std::uint32_t>> broken{};  // links, in both orders
    bool is_workable = false;
    bool has_graph = false;
    std::vector<std::uint32_t> components{};  // of each host, over the healthy ones

    [[nodiscard]] bool has_fault() const { return has_graph || !sick.empty() || !broken.empty(); }
};

// In the order of time, from the start of the run until the last fault ends.
[[nodiscard]] std::vector<FaultPeriod> fault_periods(const Plan& plan);

// The hosts that a piece of work cannot do without. Empty: any host will do.
struct WorkEnds {
    std::optional<std::uint32_t> client{};
    std::optional<std::uint32_t> worker{};
};

// The first workable period with a fault that leaves `bound` for work that began at `began`, and in
// which the ends have a path. Null if there is none, or if an end is sick before then.
[[nodiscard]] const FaultPeriod* period_that_owes(std::span<const FaultPeriod> periods,
                                                  const WorkEnds& ends, Duration began,
                                                  Duration bound);

}  // namespace starling::sim
