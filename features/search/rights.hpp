// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/search/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, SearchAsk& ask) {
    check.reads(ask.prefix);
}

inline void add_search_rights(std::vector<RightsRow>& rows) {
    add_ruled<SearchAsk>(rows);
}

}  // namespace starling::node
