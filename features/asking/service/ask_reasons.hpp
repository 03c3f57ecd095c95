// Why an answer is missing, as text for people and models.
//
// Pure functions, thread safe.
#pragma once

#include "auction/task/view.hpp"
#include "base/moment.hpp"
#include <starling/ask.hpp>
#include <starling/task.hpp>

#include <optional>
#include <string>

namespace starling::node {

// Whether no worker is able or willing to take the task at present.
[[nodiscard]] bool is_stranded(const auction::TaskView& task);

// Whether the bid functions of all its workers have declined the task.
[[nodiscard]] bool is_declined(const auction::TaskView& task);

// Of a task that has not ended; `task` is empty if another node runs it. `is_named`: only one agent
// may take it.
[[nodiscard]] std::string unanswered_reason(const std::optional<auction::TaskView>& task,
                                            bool is_named, Duration budget);

// Of a task that ended without a result.
[[nodiscard]] std::string ended_reason(const TaskInfo& task);

// Of a worker that did not make a valid bid.
[[nodiscard]] std::string unwilling_reason(const BidEntry& bid);

// "ann: it was busy; bob: ..", of the first few agents.
[[nodiscard]] std::string missing_summary(const std::vector<MissingAnswer>& missing);

}  // namespace starling::node
