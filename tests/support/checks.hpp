// Runs the checks of base/invariants.hpp in tests.
//
// Thread safe.
#pragma once

#include "base/invariants.hpp"

#include <cstdint>
#include <stdexcept>
#include <string>

namespace starling {

// The statements that do not hold, one in each line.
template <class Checked, class... Part>
[[nodiscard]] std::string broken_in(const Checked& checked, Part... part) {
    Invariants found;
    checked.check(part..., found);
    std::string lines;
    for (const auto& each : found.broken()) lines.append(lines.empty() ? "" : "\n").append(each);
    return lines;
}

// For a test world, after each input. It throws, because fuzzers use the worlds without Catch2.
template <class Checked, class... Part>
void check_if_due(CheckSchedule& schedule, const Checked& checked, Part... part) {
    constexpr std::uint64_t comparisons_per_input = 64;
    if (!schedule.is_due(comparisons_per_input)) return;
    Invariants found;
    checked.check(part..., found);
    schedule.on_checked(found);
    if (!found.broken().empty()) throw std::logic_error("expected: " + broken_in(checked, part...));
}

}  // namespace starling
