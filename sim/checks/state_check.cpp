#include "sim/checks/state_check.hpp"

#include <string>

namespace starling::sim {
namespace {

// For each part. A turn takes as long as a few hundred comparisons.
constexpr std::uint64_t comparisons_per_turn = 4;

}  // namespace

void StateCheck::after_turn(std::uint32_t host, const node::NodeCore& core, Duration now) {
    for (const node::CheckedPart part : node::checked_parts) {
        CheckSchedule& schedule = schedules_[host][static_cast<std::size_t>(part)];
        if (schedule.is_due(comparisons_per_turn)) check(host, core, part, now);
    }
}

void StateCheck::check_all(std::uint32_t host, const node::NodeCore& core, Duration now) {
    for (const node::CheckedPart part : node::checked_parts) check(host, core, part, now);
}

void StateCheck::check(std::uint32_t host, const node::NodeCore& core, node::CheckedPart part,
                       Duration now) {
    Invariants found;
    core.check(part, found);
    schedules_[host][static_cast<std::size_t>(part)].on_checked(found);
    ++result_.checks;
    if (found.broken().empty() || result_.violations++ > 0) return;
    result_.first = Violation{now, host, "expected: " + std::string(found.broken().front())};
}

std::string bug_in_node(const Violation& violation) {
    return "a bug in Starling has corrupted the state of node " +
           std::to_string(violation.host + 1) + " at " + std::to_string(count_ms(violation.at)) +
           " ms; " + violation.what;
}

}  // namespace starling::sim
