// The metrics of a node and of its consumer groups, for Prometheus.
//
// Pure functions, thread safe.
#pragma once

#include <starling/group.hpp>
#include <starling/status.hpp>

#include <string>

namespace starling::cli {

// The Prometheus text format, version 0.0.4, every name beginning with starling_.
[[nodiscard]] std::string metrics_text(const Metrics& metrics);
[[nodiscard]] std::string metrics_text(const GroupList& list);

}  // namespace starling::cli
