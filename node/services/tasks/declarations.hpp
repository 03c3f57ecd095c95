// Decides which records a run owes, and under which names its calls find them.
//
//   the task's log + the acceptances since + the worker's `changed` ──> Takeover, TaskReplay
//
// Invariants:
//   I1  Declarations enter the log only with a change that makes the run's build the owner. So a
//       build that stops leaves the task as it was.
//   I2  An acceptance applies to a task once, because a second rename could shift its names again.
//   I3  The log keeps the first name of a call, so its step key survives every rename.
//
// Pure functions, thread safe.
#pragma once

#include "auction/news.hpp"
#include "auction/steps/builds.hpp"
#include "node/services/tasks/call_history.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

struct RunTerms {
    const auction::Acceptances& acceptances;
    WorkerCode worker{};  // without a build: one that is about to be accepted
    Differences changed{};
};

// Also sets `owed`, the aliases and the owner in `replay`, whose path must be complete.
[[nodiscard]] auction::Takeover take_over(TaskReplay& replay, const auction::Assignment& awarded,
                                          const CallHistory& history, const RunTerms& terms);

// From now on, the calls that would use `name` use `recorded`.
void redirect_call(auction::Takeover& takeover, const std::string& name,
                   const std::string& recorded);

// A name for a call that replaces the record of `name`. The task has no such record.
[[nodiscard]] std::string replacing_name(const auction::Takeover& takeover,
                                         const std::string& name);

// The recorded name and its aliases.
[[nodiscard]] std::vector<std::string> names_of_call(const auction::Takeover& takeover,
                                                     const std::string& recorded);

// Whether a client makes the call by itself, such as the pause between two tries.
[[nodiscard]] bool is_call_of_client(std::string_view name, std::string_view kind);

// Whether a record of this call gives the task an owner.
[[nodiscard]] bool binds_task(std::string_view name, TaskStepKind kind);

// Whether a task may start afresh although it has this wait.
[[nodiscard]] bool is_repeatable_wait(std::string_view name, TaskStepKind kind,
                                      auction::Owned owned);

}  // namespace starling::node
