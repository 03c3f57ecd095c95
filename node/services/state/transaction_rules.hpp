// Validates a transaction before the node asks the voters, and derives its idempotency key.
//
// Errors: key_not_strict, key_repeated, too_large, no_operations, invalid.
// Pure functions, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/intent.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

[[nodiscard]] Error transaction_too_large(std::size_t count, std::size_t most,
                                          std::string_view what);

[[nodiscard]] std::optional<Error> fault_in_keys(const std::vector<std::string>& keys,
                                                 const Policy& policy);

// The commit of the request, without its attempt and its rounds.
[[nodiscard]] Result<quorum::Commit> commit_of(const WriteAsk& ask, const StandingRules& rules,
                                               const WriteHooks& hooks);

}  // namespace starling::node
