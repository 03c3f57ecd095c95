// Histograms of durations, all with the same bounds, so that nodes' counts can be added up.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include <starling/status.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// Upper bounds; another count is of what lies above all of them.
[[nodiscard]] constexpr auto latency_bounds() {
    using namespace std::chrono_literals;
    return std::array<Duration, 22>{100us, 250us, 500us, 1ms,   2ms,   5ms,   10ms,  20ms,
                                    30ms,  50ms,  75ms,  100ms, 150ms, 200ms, 300ms, 500ms,
                                    1s,    5s,    15s,   1min,  10min, 1h};
}

// Counts a duration, and adds it to the sum in nanoseconds that stands behind the counts.
inline void count_latency(std::vector<std::uint64_t>& counts, Duration duration) {
    constexpr auto bounds = latency_bounds();
    const auto* above = std::ranges::lower_bound(bounds, duration);
    counts.resize(bounds.size() + 2);
    ++counts[static_cast<std::size_t>(above - bounds.begin())];
    counts.back() += static_cast<std::uint64_t>(std::max(Duration{0}, duration).count());
}

// Of what count_latency() counted.
[[nodiscard]] inline Histogram histogram_of(std::string name, std::vector<std::uint64_t> counts) {
    constexpr auto bounds = latency_bounds();
    counts.resize(bounds.size() + 2);
    const Duration sum{static_cast<std::int64_t>(counts.back())};
    counts.pop_back();
    return {std::move(name), {bounds.begin(), bounds.end()}, std::move(counts), sum};
}

}  // namespace starling::node
