// Merges the answers of several agents into one value.
//
// Numbers are equal if they have the same value, so 1 and 1.0 are one answer. The result goes only
// to the caller, and no replica depends on it, so this file may compute with floating point.
//
// Pure functions, thread safe.
#pragma once

#include <starling/ask.hpp>

#include <cstddef>
#include <optional>
#include <span>

namespace starling::node {

// Error ask_malformed: an option does not fit the rule, or a weight is not a number of 0 or more.
[[nodiscard]] std::optional<Error> fault_in_merge(const AskAllOptions& options);

// `wanted` is the number of answers in a complete result. Error not_mergeable names the cause, and
// the agent if one answer is to blame. REQUIRES: the options have a rule and no fault.
[[nodiscard]] Result<Value> merge_answers(std::span<const AgentAnswer> answers, std::size_t wanted,
                                          const AskAllOptions& options);

}  // namespace starling::node
