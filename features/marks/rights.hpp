// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/marks/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, MarkListAsk& ask) {
    check.reads(ask.prefix);
}

inline void token_rule(CallCheck& check, MarkAddAsk& ask) {
    check.writes(ask.key);
}

inline void add_mark_rights(std::vector<RightsRow>& rows) {
    add_ruled<MarkAddAsk, MarkListAsk>(rows);
}

}  // namespace starling::node
