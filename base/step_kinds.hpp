// The last values of the enumerations in starling/task_step.hpp, which the codec needs
// (base/fields.hpp). Both the calls and the auction core encode them.
//
// Constants, thread safe.
#pragma once

#include <starling/task_step.hpp>

namespace starling {

constexpr TaskStepKind last_of(TaskStepKind) {
    return TaskStepKind::offer;
}

constexpr TaskWhen last_of(TaskWhen) {
    return TaskWhen::ended;
}

}  // namespace starling
