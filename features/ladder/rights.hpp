// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/ladder/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, EscalationsAsk& ask) {
    check.reads(ask.query.key.empty() ? ask.query.prefix : ask.query.key);
}

inline void token_rule(CallCheck& check, ConflictResolveAsk& ask) {
    check.writes(ask.key);
    check.acts_as(ask.choice.agent);
}

inline void add_conflict_rights(std::vector<RightsRow>& rows) {
    add_ruled<EscalationsAsk, ConflictResolveAsk>(rows);
}

}  // namespace starling::node
