// Shared by the commands that take a task.
//
// Not thread safe.
#pragma once

#include "cli/client/retry_options.hpp"
#include "cli/command.hpp"
#include "server/http/client.hpp"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

using QueryFields = std::vector<std::pair<std::string_view, std::string>>;

// These options, and those that select tasks.
[[nodiscard]] std::vector<Option> task_filters_and(std::vector<Option> options);

// The call's filters, as fields of a query of /v1/tasks. Errors: those of task_target.
[[nodiscard]] Result<QueryFields> task_filters(const Invocation& call, const HttpClient& client);

[[nodiscard]] std::string task_query(QueryFields filters, const QueryFields& more);

// The word itself if it is the id or key of a task; else the id that begins with it.
// Errors: those of task_target.
[[nodiscard]] Result<std::string> task_reference(const std::string& word, const HttpClient& client);

// The path /v1/tasks/ID of the task that the command's first argument names: by its id, a prefix of
// the id, or its key. Errors: task_not_found, task_malformed if the prefix is ambiguous.
[[nodiscard]] Result<std::string> task_target(const Invocation& call, const HttpClient& client);

}  // namespace starling::cli
