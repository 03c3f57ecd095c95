// Describes the public types of steps and choices to the codec (base/fields.hpp).
// Both the calls and the auction core encode their types.
//
// Constants, thread safe.
#pragma once

#include "base/fields.hpp"
#include <starling/task_choice.hpp>
#include <starling/task_step.hpp>

namespace starling {

constexpr TaskStepKind last_of(TaskStepKind) {
    return TaskStepKind::offer;
}

constexpr TaskWhen last_of(TaskWhen) {
    return TaskWhen::ended;
}

constexpr ChoiceKind last_of(ChoiceKind) {
    return ChoiceKind::reserved;
}

template <>
inline constexpr std::size_t most_listed<TaskChoice> = limits::task_choices;

// Most choices leave out most of their fields.
STARLING_DESCRIBE_LATER(TaskChoice, (number, how, name), kind, inside, value, open, concurrent,
                        retries, failures, before_save)
STARLING_DESCRIBE(FailureTrace, escaped, step, traceback)

template <>
inline constexpr std::size_t most_listed<CallAlias> = limits::task_choices;

STARLING_DESCRIBE(WorkerCode, build, agent, revision)
STARLING_DESCRIBE(CallRename, from, to)
STARLING_DESCRIBE(Differences, add, drop, reuse, rename)
STARLING_DESCRIBE(CallAlias, name, recorded)

}  // namespace starling
