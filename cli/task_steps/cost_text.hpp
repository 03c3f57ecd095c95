// The fresh starts and the cost of a task, as lines of `starling task show`.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstddef>
#include <string>

namespace starling::cli {

// The line before the attempt at this place, if that has started the task afresh.
[[nodiscard]] std::string fresh_start_text(const Value::List& attempts, std::size_t place);

// The `cost` of a task, after an empty line.
[[nodiscard]] std::string task_cost_text(const Value& task);

}  // namespace starling::cli
