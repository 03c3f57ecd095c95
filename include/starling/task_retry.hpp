// The tries of a step (Task::step), and the failures that a run stores for later runs.
//
//   try 1 ──fails──> sleep NAME/retry-1 ──> try 2 ──fails──> ... ──> the last error, in every run
//
// Values and pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/task_step.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace starling {

struct TaskWait;

struct STARLING_EXPORT StepOptions {
    static constexpr std::uint32_t attempts_max = 1000;

    // The step is tried this often, and its last error is then final. Zero: it is tried once, and
    // again in the task's next attempt.
    std::uint32_t attempts = 0;
    // The sleep after the first failure. It doubles after each further one, up to backoff_max.
    std::chrono::nanoseconds backoff_min = std::chrono::seconds(1);
    std::chrono::nanoseconds backoff_max = std::chrono::minutes(1);
    std::chrono::nanoseconds run_limit{};  // of one try; zero: none
    // False keeps the run during a backoff and a drain, for a handler that holds a lease.
    bool may_suspend = true;
    // The step may run again although it is recorded, as a model request may. While a task has only
    // such steps and reservations, another agent can start it afresh. Empty: as the skill says.
    std::optional<bool> repeatable{};

    // Error step_malformed: an option is out of range, or the name is too long for its sleeps.
    [[nodiscard]] Result<void> check(const std::string& name) const;

    // The sleep after `tries` failed tries. `failures` is StepKey::failures after the last one.
    [[nodiscard]] TaskWait backoff(const std::string& name, std::uint32_t tries,
                                   std::uint32_t failures) const;
};

struct StepTry {
    std::string key{};         // the idempotency key for other systems
    std::uint32_t number = 1;  // of this try
    // Pass this timeout on, because nothing interrupts the function. If it takes longer, the try
    // fails with timed_out. Zero: none.
    std::chrono::nanoseconds run_limit{};
};

using StepFunction = std::function<Result<Value>(const StepTry& attempt)>;

// An error as the value of a choice, with each text cut at 2 KiB, and the way back.
[[nodiscard]] STARLING_EXPORT Value::Map stored_failure(const Error& error);
[[nodiscard]] STARLING_EXPORT Error replayed_error(const Value& failure);

// The value of the choice if a subtask has no result or a question has no answer; otherwise null.
[[nodiscard]] STARLING_EXPORT Value stored_failure(const TaskStep& ended);

}  // namespace starling
