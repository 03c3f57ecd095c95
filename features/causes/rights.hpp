// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/causes/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

// A story crosses prefixes, and shows the author of a live key.
inline void token_rule(CallCheck& check, WhyAsk& ask) {
    check.needs(scope::read);
    check.reads(ask.query.thing);
}

inline void token_rule(CallCheck& check, TraceBeginAsk& ask) {
    check.needs(scope::write | scope::work | scope::events);
    check.acts_as(ask.start.agent);
}

inline void add_cause_rights(std::vector<RightsRow>& rows) {
    add_scoped<CauseMapAsk, AuditAsk>(rows, scope::read);
    add_ruled<WhyAsk, TraceBeginAsk>(rows);
}

}  // namespace starling::node
