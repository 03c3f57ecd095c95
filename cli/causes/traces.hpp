// Traces in the environment of the programs that commands start.
//
// Not thread safe, except for the functions that make variables.
#pragma once

#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

// "TRACEPARENT=..." for the program that handles a task, an event or another delivery.
[[nodiscard]] std::string traceparent_variable(const Value& delivery);

// The same with this process's own traceparent, which may be empty.
[[nodiscard]] std::string traceparent_variable();

// Records a step under this process's trace, or as the start of a new one. The step becomes the
// cause of the process's later requests, and of the program that it runs under a lock.
// REQUIRES: the process has no other thread yet.
[[nodiscard]] Result<Value> begin_process_trace(const HttpClient& client, const std::string& agent,
                                                const std::string& reason);

// The same for a command that goes on if the step cannot be recorded.
void trace_command(const HttpClient& client, const std::string& agent, const std::string& reason);

}  // namespace starling::cli
