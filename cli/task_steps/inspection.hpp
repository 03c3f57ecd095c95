// Reads the steps of tasks for people: one step with its whole value, and the steps in a story.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <string>
#include <vector>

namespace starling::cli {

// Of `task show` and `dead show`.
[[nodiscard]] std::vector<Option> shown_step_options();

// Prints the step that --step names. Errors: task_not_found, step_not_found.
[[nodiscard]] Result<Exit> print_step_of(const std::string& task, const Invocation& call,
                                         const HttpClient& client, Terminal& terminal);

// Adds `tasks` to a document of GET /v1/why: the steps of up to eight tasks that ran in it.
[[nodiscard]] Value with_task_steps(const Value& story, const HttpClient& client,
                                    Terminal& terminal);

// Adds the `cost` of the task, or notes why it cannot.
[[nodiscard]] Value with_task_cost(const Value& task, const HttpClient& client, Terminal& terminal);

}  // namespace starling::cli
