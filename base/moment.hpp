// Time as it is handed to a core.  A core cannot read it by itself: these clocks have no now().
//
//   boot_time  since the machine booted, suspends included (CLOCK_BOOTTIME): for every timer,
//              lease and verdict
//   wall       since 1970 (UTC), by this machine's clock
//   mesh_time  the same, corrected by the voters' clocks: for the times of events and for expiry
//
// Values: thread safe to read.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace starling {

using Duration = std::chrono::nanoseconds;

struct BootClock {
    using duration = Duration;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<BootClock>;
    static constexpr bool is_steady = true;
};

struct WallClock {
    using duration = Duration;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<WallClock>;
    static constexpr bool is_steady = false;
};

using BootTime = BootClock::time_point;
using WallTime = WallClock::time_point;

struct Moment {
    BootTime boot_time{};
    WallTime wall{};
    Duration correction{};  // set in the turns of services (node/kit/voter_clock.hpp)

    [[nodiscard]] constexpr WallTime mesh_time() const { return wall + correction; }
};

[[nodiscard]] constexpr std::int64_t count_ms(Duration duration) {
    return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

[[nodiscard]] constexpr std::uint64_t wall_ms(WallTime wall) {
    return static_cast<std::uint64_t>(count_ms(wall.time_since_epoch()));
}

// At most 73 years either way: a time of this machine and some of these give another such time.
[[nodiscard]] constexpr Duration bounded(Duration duration) {
    return std::clamp(duration, Duration::min() / 4, Duration::max() / 4);
}

// Exponential backoff: `first`, doubled so many times, and at most `longest`.
[[nodiscard]] constexpr Duration doubled(Duration first, std::uint64_t times,
                                         Duration longest = Duration::max()) {
    for (; times > 0 && first > Duration{0} && first < longest; --times) {
        first = first > longest / 2 ? longest : 2 * first;
    }
    return std::min(first, longest);
}

// The earlier of two deadlines, where nothing means never. A turn calls it hundreds of times, and
// GCC stops inlining in a large unit.
[[nodiscard, gnu::always_inline]] constexpr std::optional<BootTime> earlier(
    std::optional<BootTime> a, std::optional<BootTime> b) {
    if (!a) return b;
    if (!b) return a;
    return *a < *b ? a : b;
}

}  // namespace starling
