// The options that say how a task or a step is retried. Error: bad_option.
#pragma once

#include "cli/arguments.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

namespace starling::cli {

// Reads --backoff, which is "1s..5m" or only the first delay, into backoff_min_ms and
// backoff_max_ms.
[[nodiscard]] Result<void> add_backoff(const Invocation& call, Value::Map& body);

// Also reads --attempts and --retry-for. It adds only the fields that were given.
[[nodiscard]] Result<void> add_retries(const Invocation& call, Value::Map& body);

}  // namespace starling::cli
