// The steps of a task: what its handler has recorded, and what it waits for.
//
// Every run starts the handler from the top and gets the steps that earlier runs recorded. A step
// is recorded on a majority of the voters, so only a task with a key can have steps.
//
// Limits: 10,000 steps a task, 256 bytes a name and 16 MiB a value. The steps, the saved value and
// the payload of a task take at most 64 MiB together.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

enum class TaskStepKind : std::uint8_t {
    step,  // a value that the handler computed
    sleep,
    event,
    human,
    subtask,
    dependency,  // a task in TaskOffer::after
    check,       // the acceptance check of a result
    offer,       // a task that the handler awaits without recording it
    // A lock, a reservation or a vote. Stored steps have this value, which it shares with `offer`.
    // TaskStep::details, and the field `owned` of the other types, say which it is.
    owned = offer,
};

// A recorded step, or a wait that has ended.
//
//   kind        value             details
//   step        the value         null
//   sleep       null              null
//   event       the event's data  type, subject, id, attributes, node, agent, reason, trace,
//                                 published_ms and traceparent; null after a timeout
//   human       the answer        id, state, by, reason and ended_ms of the question
//   subtask     the result        id, state, why and worker of the subtask
//   dependency  the result        as for a subtask
//   owned       null              kind "lock" and key
//   owned       null              kind "reservation", id, limit and amount
//   owned       decision_of()     kind "vote", id and decided
struct TaskStep {
    std::string name{};
    TaskStepKind kind{};
    Value value{};
    Value details{};
    // When it happened, such as an event's publication, in milliseconds since 1970.
    std::uint64_t at_ms = 0;
};

// A step as TaskInfo lists it.
struct TaskStepInfo {
    std::string name{};
    TaskStepKind kind{};
    std::uint64_t recorded_ms = 0;    // milliseconds since 1970
    std::uint64_t bytes = 0;          // of its value
    std::string summary{};            // the start of its value, for people
    std::string task{};               // the id of the subtask, dependency or check
    std::chrono::nanoseconds took{};  // of its last try; zero: not known
    std::uint32_t failures = 0;       // tries that failed or were cancelled
    std::string error{};              // of its last try; a step that has only failed has no value
    std::string owned{};              // "lock", "reservation", "vote" or empty
};

// Something that a task waits for.
struct TaskWaitInfo {
    std::string name{};
    TaskStepKind kind{};
    std::uint64_t until_ms = 0;  // the end of a sleep, or the timeout of an event; 0: none
    std::string task{};          // the id of the subtask, dependency, check or offered task
    std::string subject{};       // names the event's subject, question, lock, limit or vote
    std::string owned{};         // "lock", "reservation", "vote", "order" or empty
};

struct STARLING_EXPORT WaitReport {
    bool counts = false;            // false: another attempt took over, so stop
    std::vector<TaskStep> steps{};  // the waits that have ended and are recorded
};

// When a task runs, given how the tasks in TaskOffer::after have ended.
enum class TaskWhen : std::uint8_t {
    done,    // all are done; if one is not, the task is dead-lettered
    failed,  // one is dead-lettered or cancelled; if all are done, the task is cancelled
    ended,   // in every case
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(TaskStepKind kind);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(TaskWhen when);
[[nodiscard]] STARLING_EXPORT std::optional<TaskWhen> task_when(std::string_view name);

}  // namespace starling
