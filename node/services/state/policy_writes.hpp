// Keeps writes of the policy from dropping rules by accident, and merges rules into it.
//
// Invariants:
//   I1  A write drops a rule only if it names the version that it replaces, or has `replace`.
//   I2  A merge is a compare-and-set on what a quorum has returned, so concurrent merges all count.
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "node/kit/service_calls.hpp"

#include <optional>

namespace starling::node {

// I1. `next` is the whole policy that the step would store.
[[nodiscard]] std::optional<Error> refusal_to_drop(const WriteStep& step, const Value& stored,
                                                   const Value& next);

// Whether a duration in it has a fraction, such as "1.5s". Nodes below level 17 cannot read one.
[[nodiscard]] bool has_fractional_time(const Value& policy);

// I2. Answers `call`. REQUIRES: the only step is a patch of the policy.
void merge_into_policy(ServiceCalls& calls, CallId call, const WriteAsk& ask);

}  // namespace starling::node
