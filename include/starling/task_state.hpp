// The state of a task, and the reasons why a worker should leave it.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling {

enum class TaskState : std::uint8_t {
    waiting,  // no worker can do it now; `why` tells the reason
    open,     // an auction runs
    awarded,
    running,
    done,
    dead,  // given up: a dead letter
    cancelled,
};

// The reason why a worker's reports about its task no longer count.
enum class TaskStop : std::uint8_t {
    none,       // it may go on
    cancelled,  // the task was cancelled or given up
    lost,       // another node runs it, it ended otherwise, or the run was suspended
    run_limit,  // of this attempt
    leaving,    // the worker's node leaves; the task was handed back
};

// The cause for which the mesh has given a task up. TaskInfo::why is stored as its name, a colon, a
// space and a text for people.
enum class TaskCause : std::uint8_t {
    none,
    attempts,  // its last attempt failed
    failed,    // a worker asked for no retry
    deadline,
    dependency,  // a task in `after` did not end as required
    check,       // its check did not finish
    rejected,    // its check rejected the last result
    lost,        // too many workers went away
    poison,      // nodes died while they ran it
    deadlock,    // the task whose turn it was under its order key waited for it
};

[[nodiscard]] STARLING_EXPORT TaskCause task_cause(std::string_view why);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(TaskCause cause);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(TaskState state);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(TaskStop stop);
[[nodiscard]] STARLING_EXPORT std::optional<TaskState> task_state(std::string_view name);

}  // namespace starling
