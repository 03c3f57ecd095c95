// The rights that a token needs for a wait of its task, beyond holding the award.
//
// Not thread safe.
#pragma once

#include "node/kit/reserved.hpp"
#include "node/kit/token_grant.hpp"
#include "node/services/tokens/call_check.hpp"
#include <starling/task_wait.hpp>

#include <string>

namespace starling::node {

inline void check_wait(CallCheck& check, TaskWait& wait) {
    if (wait.question) check.acts_as(wait.question->agent);
    if (wait.task) check.acts_as(wait.task->agent);
    for (const std::string& type : wait.types) {
        const bool is_reserved =
            type.starts_with(reserved_prefix) && !type.starts_with(stuck_types);
        check.needs(is_reserved ? scope::admin : scope::read | scope::events, "reading this event");
    }
}

}  // namespace starling::node
