// The policy's section about the voters:  "voters": {"count": 3, "replace_after": "30s"}
//
// Values: thread safe to read.
#pragma once

#include "base/limits.hpp"
#include "base/moment.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>

namespace starling::node {

struct VoterRules {
    std::size_t count = 0;      // 0: the mesh keeps its number
    bool is_automatic = false;  // the number grows with the mesh, as voters_for() says
    Duration replace_after = limits::voter_replaced_after;

    // Errors: policy_malformed.
    [[nodiscard]] static Result<VoterRules> parse(const Value& section);
};

// The recommended number of voters for so many nodes that may vote.
[[nodiscard]] constexpr std::size_t voters_for(std::size_t eligible) {
    if (eligible >= 5) return 5;
    return eligible >= 3 ? 3 : 1;
}

}  // namespace starling::node
