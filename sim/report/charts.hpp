// The pictures of a run's report.
//
//      ribbon            what was broken when, a lane for each node
//      distribution      share of samples (up) that took at most so long (right, logarithmic)
//      accuracy          how many members each node was wrong about, second by second
//      messages          who told whom what: time to the right, a lane for each node
//      traffic           bytes that each node sent
//      tasks             from offer to acceptance, a lane for each task
//
// Pure functions: thread safe.
#pragma once

#include "sim/report/chronicle.hpp"
#include "sim/report/svg.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::sim {

struct Curve {
    std::string_view name;
    std::span<const Duration> samples;  // ascending
    std::uint64_t total = 0;            // of which the samples are those that finished
};

[[nodiscard]] Picture ribbon_chart(const Story& story);

// `goal` is drawn as a line to compare with; zero: none.
[[nodiscard]] Picture distribution_chart(std::string_view x_axis, std::string_view y_axis,
                                         const std::vector<Curve>& curves, Duration goal);
[[nodiscard]] Picture accuracy_chart(const Story& story);
[[nodiscard]] Picture task_chart(const Story& story);
[[nodiscard]] Picture message_chart(const Story& story);
[[nodiscard]] Picture traffic_chart(const Story& story, bool wide);

// More lanes than these would show nothing.
inline constexpr std::uint32_t message_lanes_max = 30;

// "12.3 ms", "4 s": three digits at most.
[[nodiscard]] std::string brief(Duration duration);

// A count with thousands separators: "12,345".
[[nodiscard]] std::string with_commas(std::uint64_t number);

// The smallest sample that so many percent of all are not above; nothing: there are none.
[[nodiscard]] std::optional<Duration> percentile(std::span<const Duration> samples,
                                                 std::uint32_t percent);

}  // namespace starling::sim
