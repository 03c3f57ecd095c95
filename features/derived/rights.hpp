// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/derived/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, FeatureDrainAsk& ask) {
    check.needs(scope::work);
    check.names_session(ask.session);
}

inline void token_rule(CallCheck& check, FeatureServeAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.server.agent);
    check.begins_session(ask.server.session);
}

inline void token_rule(CallCheck& check, FeatureReportAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::computation, ask.computation});
}

inline void token_rule(CallCheck& check, FeatureGetAsk& ask) {
    check.needs(scope::read | scope::work);
    check.presents({Presented::computation, ask.query.parent});
}

inline void add_feature_rights(std::vector<RightsRow>& rows) {
    add_scoped<FeatureValuesAsk>(rows, scope::read);
    add_scoped<FeatureListAsk>(rows, scope::read | scope::work);
    add_ruled<FeatureServeAsk, FeatureReportAsk, FeatureGetAsk, FeatureDrainAsk>(rows);
}

}  // namespace starling::node
