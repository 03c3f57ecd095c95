// What the clocks of the preloaded library show when a simulation begins.
//
// Constants: thread safe.
#pragma once

#include <cstdint>

namespace starling::cli {

inline constexpr std::int64_t virtual_epoch_seconds = 1'767'225'600;  // sim::plan_epoch

// Longer than a machine's uptime. The kernel takes absolute deadlines by its own clock, and one in
// its past would turn a timed wait, such as that for Python's interpreter lock, into a busy loop.
inline constexpr std::int64_t virtual_uptime_seconds = 100'000'000;

}  // namespace starling::cli
