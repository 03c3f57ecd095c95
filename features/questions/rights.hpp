// The rights that a token needs for the calls of this feature.
//
// Not thread safe.
#pragma once

#include "features/questions/calls.hpp"
#include "node/services/tokens/rights_table.hpp"
#include "node/services/tokens/wait_rights.hpp"

#include <string_view>
#include <vector>

namespace starling::node {

inline void token_rule(CallCheck& check, QuestionOpenAsk& ask) {
    check.needs(scope::work);
    check_question(check, ask.request);
    // The node would take such a question for its own, and resolve the conflict by its answer.
    constexpr std::string_view of_conflict = "conflict/";
    const std::string_view id = ask.request.id;
    if (id.starts_with(of_conflict) && is_hex_name(id.substr(of_conflict.size()), 12)) {
        check.needs(scope::admin, "the id of a conflict's question");
    }
}

template <AnyOfAsks<QuestionFindAsk, QuestionWaitAsk> Ask>
void token_rule(CallCheck& check, Ask& /*ask*/) {
    check.needs(scope::read | scope::work);
}

inline void token_rule(CallCheck& check, QuestionListAsk& /*ask*/) {
    check.needs(scope::read);
}

// An agent that may ask for an approval must not be able to give it.
inline void token_rule(CallCheck& check, QuestionAnswerAsk& ask) {
    check.writes(question_scope_prefix);
    check.acts_as(ask.reply.agent);
}

inline void token_rule(CallCheck& check, QuestionWithdrawAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.agent);
    check.presents({Presented::question, ask.id});
}

inline void add_question_rights(std::vector<RightsRow>& rows) {
    add_ruled<QuestionOpenAsk, QuestionAnswerAsk, QuestionWithdrawAsk, QuestionFindAsk,
              QuestionWaitAsk, QuestionListAsk>(rows);
}

}  // namespace starling::node
