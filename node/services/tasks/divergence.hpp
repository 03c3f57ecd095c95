// Stops and reports of runs that have left the recorded path (starling/task_choice.hpp).
//
// Pure functions, thread safe.
#pragma once

#include "auction/task/task.hpp"
#include "node/calls/work.hpp"

#include <optional>
#include <string>

namespace starling::node {

// The part that the node stores and publishes.
[[nodiscard]] Divergence trimmed_divergence(Divergence given);
[[nodiscard]] Bytes stored_divergence(const Divergence& trimmed);

// Decodes a stored stop, and adds the next step. Returns nothing for a report.
[[nodiscard]] std::optional<Divergence> shown_stop(const Bytes& stored);

[[nodiscard]] Value diverged_event_data(const auction::Record& task, const std::string& worker,
                                        const Divergence& divergence);

// The Profile::build of a worker. Without the label `starling_build`, it depends on `stream`.
[[nodiscard]] std::uint64_t build_of_worker(const Value::Map& labels, const std::string& stream);

}  // namespace starling::node
