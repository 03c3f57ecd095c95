// Keeps the ballots of a sealed vote from clients that read its record as a key or a register.
//
// A read of that one key fails. A listing or a watch of a prefix shows the key with a null value,
// so that one sealed vote does not fail it.
//
// Errors: vote_sealed. Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <string_view>

namespace starling::node {

// Whether the value is the record of a sealed vote whose electors have not finished.
[[nodiscard]] bool is_sealed_vote(std::string_view key, const Value& value);
[[nodiscard]] bool is_sealed_vote(const Entry& entry);

// Listings hide the records of services unless their own prefix is reserved.
[[nodiscard]] bool may_list_votes(std::string_view prefix);

void hide_sealed_vote(Entry& entry);

[[nodiscard]] Error vote_sealed(std::string_view key);

}  // namespace starling::node
