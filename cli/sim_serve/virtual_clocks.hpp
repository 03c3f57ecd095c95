// The clocks of the preloaded library: what they show at first, and how to set them.
//
// Not thread safe.
#pragma once

#include <cstdint>

namespace starling::cli {

inline constexpr std::int64_t virtual_epoch_seconds = 1'767'225'600;  // sim::plan_epoch

// Longer than a machine's uptime. The kernel takes absolute deadlines by its own clock, and one in
// its past would turn a timed wait, such as that for Python's interpreter lock, into a busy loop.
inline constexpr std::int64_t virtual_uptime_seconds = 100'000'000;

// The library's variables, in nanoseconds.
struct VirtualClocks {
    std::int64_t* now = nullptr;
    // Locks expire by CLOCK_BOOTTIME, so a node's core, server and clients must agree on it.
    std::int64_t* boot = nullptr;
};

}  // namespace starling::cli
