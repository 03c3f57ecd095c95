// Claims as their record stores them (starling/claim.hpp), and which of them conflict.
//
// Pure functions, thread safe.
#pragma once

#include <starling/claim.hpp>
#include <starling/value.hpp>

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

[[nodiscard]] Value claim_value(const Claim& claim);

// Malformed claims are omitted.
[[nodiscard]] std::vector<Claim> claims_in(const Value& record);

// Removes "./" from the patterns, and turns "FOLDER/" into "FOLDER/**". Error: pattern_malformed.
[[nodiscard]] std::optional<Error> normalize_patterns(std::vector<std::string>& patterns);

// The first pattern of `claim` that overlaps one of these; empty if there is none.
[[nodiscard]] std::string overlap_with(const Claim& claim,
                                       const std::vector<std::string>& patterns);

// The ids of the claims that `claim` is nested in, at any depth.
[[nodiscard]] std::set<std::string> parents_of(const Claim& claim, const std::vector<Claim>& all);

// The claims that overlap `wish`, except its parents and those nested in it.
[[nodiscard]] std::vector<Claim> rivals_of(const Claim& wish, const std::vector<Claim>& all);

[[nodiscard]] std::vector<Claim> matching(const ClaimQuery& query, const std::vector<Claim>& all);

}  // namespace starling::node
