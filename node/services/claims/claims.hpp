// Claims as they stand in their record (starling/claim.hpp), and which of them meet.
//
// Pure functions, thread safe.
#pragma once

#include <starling/claim.hpp>
#include <starling/value.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

[[nodiscard]] Value claim_value(const Claim& claim);

// What is malformed is left out.
[[nodiscard]] std::vector<Claim> claims_in(const Value& record);

// Without "./" and a slash at the end.  pattern_malformed.
[[nodiscard]] Result<std::string> pattern_from(std::string_view text);

// The pattern of `claim` that has a thing in common with one of these; empty: none does.
[[nodiscard]] std::string overlap_with(const Claim& claim,
                                       const std::vector<std::string>& patterns);

}  // namespace starling::node
