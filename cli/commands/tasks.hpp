// Shared by the commands that take a task.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "server/http/client.hpp"

#include <string>

namespace starling::cli {

// The path /v1/tasks/ID of the task that the command's first argument names: by its id, a prefix of
// the id, or its key. Errors: task_not_found, task_malformed if the prefix is ambiguous.
[[nodiscard]] Result<std::string> task_target(const Invocation& call, const HttpClient& client);

}  // namespace starling::cli
