// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, ConsultServeAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
    check.begins_session(ask.options.session);
}

inline void token_rule(CallCheck& check, ConsultDrainAsk& ask) {
    check.needs(scope::work);
    check.names_session(ask.session);
}

inline void token_rule(CallCheck& check, ConsultAnswerAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::consultation, ask.id});
}

inline void add_consult_rights(std::vector<RightsRow>& rows) {
    add_ruled<ConsultServeAsk, ConsultAnswerAsk, ConsultDrainAsk>(rows);
}

}  // namespace starling::node
