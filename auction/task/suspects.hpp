// A task that was running in two crashes is a suspect. It next runs alone in its worker's process,
// so that a task that kills the process does not use up the attempts of others.
//
//   awarded ─the other runs end or wait, or suspect_patience─> alone ─alone_for─> ordinary run
//
// Invariants:
//   I1  A process gets no new task while a suspect waits there, or works alone.
//   I2  A run that waits for other tasks or for a signal does not work, so a suspect and its
//       subtasks never wait for each other.
//   I3  Isolation ends by itself: a suspect that hangs, or runs for hours, does not block others.
//
// Pure functions, thread safe.
#pragma once

#include "auction/task/task.hpp"
#include "base/moment.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace starling::auction {

inline constexpr std::uint32_t losses_to_isolate = 2;

// A suspect then starts beside the runs that remain. If it kills them twice, they are suspects too.
inline constexpr Duration suspect_patience = std::chrono::seconds{30};

// How long the run of this award is to be alone: zero, or well beyond the runs that were lost.
[[nodiscard]] inline Duration time_alone(const Attempts& attempts, const Epoch& epoch) {
    const Attempt* own = find_attempt(attempts, epoch);
    if (own == nullptr || own->lost_before < losses_to_isolate) return Duration{0};
    constexpr std::uint64_t least_ms = 60'000;
    constexpr std::uint64_t most_ms = 86'400'000;
    std::uint64_t longest_ms = 0;
    for (const Attempt& each : attempts) {
        const bool was_lost = each.end == AttemptEnd::left || each.end == AttemptEnd::crashed ||
                              each.end == AttemptEnd::lease_lost;
        if (!was_lost || each.started_ms == 0 || each.ended_ms < each.started_ms) continue;
        longest_ms = std::max(longest_ms, std::min(each.ended_ms - each.started_ms, most_ms));
    }
    return std::chrono::milliseconds{std::clamp(2 * longest_ms, least_ms, most_ms)};
}

}  // namespace starling::auction
