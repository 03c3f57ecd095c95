// Decides which choices of a run the node accepts, when it stores them, and what it stores of a
// failed attempt. CallHistory has their meaning.
//
// Errors: step_malformed, steps_full. The functions have no state of their own.
#pragma once

#include "node/services/tasks/call_history.hpp"
#include <starling/error.hpp>

#include <optional>
#include <vector>

namespace starling::node {

class RunSteps;

[[nodiscard]] std::optional<Error> fault_in_choice(const TaskChoice& choice);

// Whether no call may begin before a quorum has the choice. Stored results imply the others.
[[nodiscard]] bool is_urgent(const TaskChoice& choice);

// Adds the failure of a step that has receipts to the run, after a note that says so.
[[nodiscard]] std::optional<Error> choose_after_writes(RunSteps& run, const TaskChoice& failure);

// Returns the log entries of a failed attempt, each of which fits into a segment. There are none if
// there is nothing to strike, and the log already has the same step and traceback.
[[nodiscard]] std::vector<auction::LoggedChoices> report_of_failure(const CallHistory& history,
                                                                    const FailureTrace& trace);

}  // namespace starling::node
