// Turns a step of a write into the edit of a strict key's register.
//
// Errors: strict_key, act_malformed, version_malformed, condition_malformed. Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/record.hpp"
#include <starling/state.hpp>

#include <optional>
#include <string>

namespace starling::node {

[[nodiscard]] quorum::ActStep act_step_of(WriteAction action);

// Validates the parts of a step that do not depend on its key's value.
[[nodiscard]] std::optional<Error> fault_in_strict_step(const WriteStep& step);
[[nodiscard]] Error strict_key_in_batch(const std::string& key);

// REQUIRES: the step has no fault. The rules outlive the edit.
[[nodiscard]] quorum::Edit strict_edit_of(const WriteStep& step, const WriteOptions& options,
                                          crdt::Store& store, const StandingRules& rules,
                                          const Turn& turn);

}  // namespace starling::node
