// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/output/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, EmitAsk& ask) {
    check.needs(scope::work);
    for (const Emission& run : ask.runs)
        check.presents({Presented::award, run.award.task, run.award.epoch});
}

inline void add_output_rights(std::vector<RightsRow>& rows) {
    add_ruled<EmitAsk>(rows);
    add_scoped<OutputAsk>(rows, scope::read | scope::work);
}

}  // namespace starling::node
