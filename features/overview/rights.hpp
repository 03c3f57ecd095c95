// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/overview/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void add_overview_rights(std::vector<RightsRow>& rows) {
    add_scoped<OverviewAsk, FeedAsk>(rows, scope::read);
}

}  // namespace starling::node
