// Tells how far a forward step of the voters' clocks may move a task's deadline.
//
// Pure function: thread safe.
#pragma once

#include "auction/task/task.hpp"
#include "base/time_jump.hpp"

#include <cstdint>

namespace starling::auction {

// The time of day of the deadline. The record of a retried dead letter does not tell it.
[[nodiscard]] inline std::uint64_t wall_deadline_ms(const Record& record) {
    if (record.home.life != record.first_life) return UINT64_MAX;
    return record.offered_ms + static_cast<std::uint64_t>(count_ms(record.spec.deadline));
}

}  // namespace starling::auction
