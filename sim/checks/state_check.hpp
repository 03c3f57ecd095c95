// Runs the nodes' own checks of their internal state (base/invariants.hpp) between their turns.
// They find a corrupt index or counter before it has an effect on any frame or response.
//
// Invariants:
//   node_state_is_consistent  the indexes, counters and stages inside each node agree
//
// It draws no random number and makes no appointment, so it changes no trace hash.
// Not thread safe.
#pragma once

#include "base/invariants.hpp"
#include "node/core/core.hpp"
#include "sim/checks/check.hpp"

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::sim {

class StateCheck {
public:
    static constexpr const char* invariant = "node_state_is_consistent";

    explicit StateCheck(std::uint32_t hosts) : schedules_(hosts) {}

    // Checks the parts of the node that are due.
    void after_turn(std::uint32_t host, const node::NodeCore& core, Duration now);
    void check_all(std::uint32_t host, const node::NodeCore& core, Duration now);

    [[nodiscard]] const InvariantResult& result() const { return result_; }

private:
    void check(std::uint32_t host, const node::NodeCore& core, node::CheckedPart part,
               Duration now);

    std::vector<std::array<CheckSchedule, node::checked_parts.size()>> schedules_;  // by host
    InvariantResult result_;
};

// Describes a violation to users, whose own agents cannot be its cause.
[[nodiscard]] std::string bug_in_node(const Violation& violation);

}  // namespace starling::sim
