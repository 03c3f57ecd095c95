// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/asking/calls.hpp"
#include "node/services/tokens/rights_table.hpp"

#include <vector>

namespace starling::node {

template <AnyOfAsks<OneAnswerAsk, AllAnswersAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
    check.presents({Presented::running_task, ask.options.parent});
}

inline void add_ask_rights(std::vector<RightsRow>& rows) {
    add_ruled<OneAnswerAsk, AllAnswersAsk>(rows);
}

}  // namespace starling::node
