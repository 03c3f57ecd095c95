// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/claims/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <string>
#include <vector>

namespace starling::node {

inline void present_claim(CallCheck& check, const std::string& id) {
    if (!id.empty()) check.presents({Presented::lease, Claim{id}.lease()});
}

template <AnyOfAsks<ClaimAsk, ClaimAddAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.acts_as(ask.wish.agent);
    present_claim(check, ask.wish.id);
    present_claim(check, ask.wish.under);  // a nested claim may overlap its parent
}

inline void token_rule(CallCheck& check, ClaimEndAsk& ask) {
    check.needs(scope::work);
    present_claim(check, ask.id);
}

inline void add_claim_rights(std::vector<RightsRow>& rows) {
    add_scoped<ClaimListAsk>(rows, scope::read | scope::work);
    add_ruled<ClaimAsk, ClaimAddAsk, ClaimEndAsk>(rows);
}

}  // namespace starling::node
