// Why a task waits as "diverged", and the commands that continue it (starling/task_build.hpp).
//
// Pure functions, thread safe.
#pragma once

#include "auction/bidding/bids.hpp"
#include "auction/steps/step_log.hpp"
#include "node/calls/work.hpp"

#include <optional>
#include <string>

namespace starling::node {

// The part that the node stores and publishes.
[[nodiscard]] Divergence trimmed_divergence(Divergence given);
[[nodiscard]] Bytes stored_divergence(const Divergence& trimmed);

// One line of Divergence::next. `task` is an id, and `when` says when the command is right.
[[nodiscard]] std::string accept_command(const std::string& task, const std::string& options,
                                         const std::string& when);
// The same with one option and the name of a call.
[[nodiscard]] std::string accept_command(const std::string& task, const std::string& option,
                                         const std::string& name, const std::string& when);

// `stop` is the last one in the task's log, and `task` has its owner.
[[nodiscard]] std::optional<Divergence> shown_divergence(const TaskInfo& task,
                                                         const auction::Binding& binding,
                                                         const auction::QuoteTable& bids,
                                                         const Bytes& stop);

[[nodiscard]] Value diverged_event_data(const auction::Record& task, const std::string& worker,
                                        const Divergence& divergence);

}  // namespace starling::node
