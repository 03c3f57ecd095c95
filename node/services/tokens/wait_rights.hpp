// The rights that a token needs for a question, and for a wait of its task beyond the award.
//
// Not thread safe.
#pragma once

#include "node/kit/reserved.hpp"
#include "node/kit/token_grant.hpp"
#include "node/services/tokens/state_rights.hpp"
#include <starling/task_wait.hpp>

#include <string>

namespace starling::node {

inline void check_question(CallCheck& check, QuestionRequest& question) {
    check.acts_as(question.agent);
    for (const QuestionKey& cited : question.evidence.keys) on_behalf(check, GetAsk{cited.key, {}});
}

inline void check_wait(CallCheck& check, TaskWait& wait) {
    if (wait.question) check_question(check, *wait.question);
    if (wait.task) check.acts_as(wait.task->agent);
    if (wait.key) check.writes(*wait.key);  // as for a lease of that name
    if (wait.reservation) check.acts_as(wait.reservation->agent);
    if (wait.motion) check.acts_as(wait.motion->agent);
    for (const std::string& type : wait.types) {
        const bool is_reserved = type.starts_with(reserved_prefix) &&
                                 !type.starts_with(stuck_types) &&
                                 !type.starts_with(diverged_types);
        check.needs(is_reserved ? scope::admin : scope::read | scope::events, "reading this event");
    }
}

}  // namespace starling::node
