// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/scan/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, ScanAsk& ask) {
    check.reads(ask.prefix);
}

inline void add_scan_rights(std::vector<RightsRow>& rows) {
    add_ruled<ScanAsk>(rows);
}

}  // namespace starling::node
