// The metrics of a node and of its consumer groups, for Prometheus.
//
// Pure functions, thread safe.
#pragma once

#include <starling/group.hpp>
#include <starling/status.hpp>

#include <cstdint>
#include <string>

namespace starling::cli {

// Earlier versions called durations NAME_ns.
enum class MetricNames : std::uint8_t { current, all };

// The Prometheus text format, version 0.0.4, every name beginning with starling_.
[[nodiscard]] std::string metrics_text(const Metrics& metrics, MetricNames names);
[[nodiscard]] std::string metrics_text(const GroupList& list);

}  // namespace starling::cli
