// Recording the steps of a task, and waiting without a worker (task_step.hpp).
//
//   if (const auto paid = task.recorded("payment")) return ship(task, *paid);
//   task.suspend(TaskWait::event("payment", {"order.paid"}, "o-17"));
//
// A wait is a step that the mesh completes. A sleep keeps its first wake time, a question is asked
// once, and a subtask is offered once, however often the handler runs.
//
// Errors of all calls: needs_key, step_malformed, steps_full, value_too_long. A call that needs a
// majority of the voters waits until it has one, or until the attempt no longer counts.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/question.hpp>
#include <starling/request.hpp>
#include <starling/task.hpp>
#include <starling/task_step.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

struct STARLING_EXPORT TaskWait {
    std::string name{};
    TaskStepKind kind = TaskStepKind::sleep;  // sleep, event, human or subtask
    // The length of a sleep, or the timeout of an event; at most 366 days. Empty: no timeout.
    std::optional<std::chrono::nanoseconds> duration{};

    // The wait takes the oldest stored event that the task has not taken yet, even an earlier one.
    std::vector<std::string> types{};  // 1 to 16, without wildcards
    std::string subject{};             // empty: any
    std::uint64_t since_ms = 0;        // ignore the events that were published before this time

    std::optional<QuestionRequest> question{};  // the node chooses its id
    std::optional<TaskOffer> task{};            // the node chooses its key

    [[nodiscard]] static TaskWait sleep(std::string name, std::chrono::nanoseconds duration);
    [[nodiscard]] static TaskWait event(std::string name, std::vector<std::string> types,
                                        std::string subject = {},
                                        std::optional<std::chrono::nanoseconds> timeout = {});
    [[nodiscard]] static TaskWait human(std::string name, QuestionRequest question);
    [[nodiscard]] static TaskWait subtask(std::string name, TaskOffer task);
};

struct AwaitOptions {
    // The handler does nothing else meanwhile. It lends its slot and its permit, and is not stuck.
    bool idle = true;
    std::chrono::nanoseconds timeout{};  // then the report has no steps; zero: none
};

// The dead letters that calls::requeue_with_dependents has requeued, in the order of the graph.
struct STARLING_EXPORT RequeuedTasks {
    std::vector<std::string> tasks{};  // the first 1,000 ids
    std::uint64_t count = 0;
};

namespace calls {

// Recording the same value again succeeds. Error step_repeated: the name has another value.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> record_step(const Award& award,
                                                              const std::string& name,
                                                              const Value& value);

// Replaces the value that the next run gets as Task::saved.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> save_task(const Award& award, const Value& value);

// Starts a wait, or joins the one that an earlier run started. The report has its step if it has
// already ended. Errors: step_repeated if the name is of another kind of step, and the errors of an
// offer or a question.
[[nodiscard]] STARLING_EXPORT Request<WaitReport> open_wait(const Award& award,
                                                            const TaskWait& wait);

// Returns when at least one of these waits has ended. Error wait_unknown: this attempt has not
// opened one of them.
[[nodiscard]] STARLING_EXPORT Request<WaitReport> await_waits(const Award& award,
                                                              const std::vector<std::string>& names,
                                                              const AwaitOptions& options = {});

// Ends the run at no cost to the task's attempts. The task runs again, on any worker, when one of
// these open waits has ended. Error: wait_unknown.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> suspend_task(
    const Award& award, const std::vector<std::string>& names);

// Opens the wait, and then suspends the task on it. If it cannot be opened, the attempt fails.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> suspend_until(const Award& award,
                                                                const TaskWait& wait);

// Requeues a dead letter, and the tasks that were dead-lettered because they depend on it, at any
// depth. Errors: those of Node::requeue_dead_letter.
[[nodiscard]] STARLING_EXPORT Request<RequeuedTasks> requeue_with_dependents(const std::string& id);

}  // namespace calls
}  // namespace starling
