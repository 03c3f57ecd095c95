// `task watch --chunks` and `--subtasks`: prints the chunks of a task until it ends.
//
// Errors: those of calls::task_output, and output_void. Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"

namespace starling::cli {

// Returns false if --timeout has passed first.
[[nodiscard]] Result<bool> print_task_output(const Invocation& call, const HttpClient& client,
                                             Terminal& terminal);

}  // namespace starling::cli
