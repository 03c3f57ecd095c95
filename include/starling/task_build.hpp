// Which code may continue a durable task, and how it may differ from the task's record.
//
//   node.ask(calls::accept_tasks({.skill = "order", .differences = {.add = {"audit"}}}));
//
// A task belongs to the build that last recorded for it. Another build continues it after an
// acceptance, or if both have the same agent name and revision (ServeOptions). A run must reach
// each call that is RecordedCall::owed before it begins a new one or returns. A task whose records
// are all repeatable (StepOptions::repeatable) may start afresh at any other build.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/task.hpp>
#include <starling/task_choice.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

// It names a task, or else a skill.
struct Acceptance {
    std::string task{};
    std::string skill{};
    Differences differences{};
    // Empty: the owner of the task, or all builds that have the agent name of the new one.
    std::vector<std::string> from{};
    // Without a build: the newest attached one of each agent name, or of this name. A build that
    // is not attached needs its agent name, and its revision if it has one.
    WorkerCode to{};
    // The next run of the task discards its records, and so repeats their effects. Any worker may
    // make it, unless `to` names a build or an agent. The task must not be running.
    bool afresh = false;
};

struct AcceptedBuild {
    std::string to{};
    std::string agent{};
    std::vector<std::string> from{};
    std::uint64_t tasks = 0;  // the unfinished ones of those builds
};

struct STARLING_EXPORT AcceptedTasks {
    std::string skill{};
    std::uint64_t tasks = 0;
    std::vector<AcceptedBuild> builds{};
    bool partial = false;  // the counts may be too low
};

// Unfinished tasks of one skill that wait for an acceptance, or will when they wake.
struct StrandedGroup {
    std::string skill{};
    std::uint64_t tasks = 0;
    std::vector<std::string> builds{};  // their owners
    std::string command{};              // continues them
    std::string message{};              // a sentence with the count and the command
};

struct STARLING_EXPORT StrandedTasks {
    std::vector<StrandedGroup> items{};
    bool partial = false;  // the counts may be too low
};

// A call that a worker does not begin until the node admits it.
struct HeldCall {
    std::string name{};
    std::string kind{};  // step, sleep, event, human, subtask, lock, reservation or vote
    // Why the call does not fit the record of its name. For a result type, it begins with "type:".
    std::string differs{};
    bool key_read = false;  // the handler has read the step key of this name
};

// At most 1,000 calls and names.
struct HeldCalls {
    std::vector<HeldCall> calls{};         // the oldest first; none: the handler has returned
    std::vector<std::string> unreached{};  // the owed calls that the run has not made, in order
    bool settled = false;                  // the run can do nothing else
};

struct STARLING_EXPORT AdmitReport {
    bool counts = false;                // false: another attempt took over, so stop
    std::vector<CallAlias> admitted{};  // each goes on under the name `recorded`
    std::optional<Divergence> stop{};   // pass it to calls::decline_run, as RunChoices::diverged
};

namespace calls {

// Lets another build continue tasks. Stopped tasks run again, even under the same build.
// Errors: build_not_found, acceptances_full, invalid, task_not_found, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<AcceptedTasks> accept_tasks(const Acceptance& acceptance);

// Counts the tasks that no attached worker of their skill may continue; an empty skill means all.
// With a `worker`, it also counts the tasks of its agent name that this code may not continue.
[[nodiscard]] STARLING_EXPORT Request<StrandedTasks> stranded_tasks(const std::string& skill = {},
                                                                    const WorkerCode& worker = {});

// Asks whether new calls may begin although owed ones are unreached. It records nothing. If the run
// has settled, or a call differs, the report admits a call or has a stop.
[[nodiscard]] STARLING_EXPORT Request<AdmitReport> admit_calls(const Award& award,
                                                               const HeldCalls& held);

}  // namespace calls
}  // namespace starling
