// The traceparent of W3C Trace Context, as HTTP headers and the variable TRACEPARENT carry it:
// "00-<trace id: 32 hex digits>-<parent id: 16 hex digits>-<flags: 2 hex digits>".
//
// An invalid one is ignored, as the standard requires.
#pragma once

#include <string>
#include <string_view>

namespace starling::cli {

// The text as a traceparent of version 00, or an empty string if it is invalid. Thread safe.
[[nodiscard]] std::string valid_traceparent(std::string_view text);

// The traceparent that this process sends with its requests; empty if it has none. It starts as
// TRACEPARENT. A command may replace it before it starts a thread.
[[nodiscard]] std::string& process_traceparent();

// The task step inside which this process runs: STARLING_STEP_CONTEXT, or an empty string.
[[nodiscard]] std::string_view process_step();

// The scopes of the acts inside which this process runs. It starts as STARLING_ACT, and a command
// may replace it before it starts a thread.
[[nodiscard]] std::string& process_acts();

}  // namespace starling::cli
