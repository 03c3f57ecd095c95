// Recording the steps of a task, and waiting without a worker (task_step.hpp).
//
//   if (const auto paid = task.recorded("payment")) return ship(task, *paid);
//   task.suspend(TaskWait::event("payment", {"order.paid"}, "o-17"));
//
// A wait is a step that the mesh completes. A sleep keeps its first wake time, a question is asked
// once, and a subtask is offered once, however often the handler runs.
//
// A run with Task::replay passes its choices to every call (task_choice.hpp). A call without them
// strikes the earlier choices of the step that it records, or of the wait that it opens.
//
// Errors of all calls: needs_key, step_malformed, steps_full, value_too_long. A call that needs a
// majority of the voters waits until it has one, or until the attempt no longer counts.
//
// Values: thread safe to read.
#pragma once

#include <starling/agent.hpp>
#include <starling/export.hpp>
#include <starling/limit.hpp>
#include <starling/question.hpp>
#include <starling/request.hpp>
#include <starling/task.hpp>
#include <starling/task_step.hpp>
#include <starling/vote.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

struct TaskReservation {
    std::string limit{};
    LimitAmount amount{};
    std::string unit{};  // if not empty, it must be the unit of the limit
    std::string agent{};
};

// An amount that a run has already spent, such as the tokens of one request to a model.
struct TaskCharge {
    std::string limit{};
    LimitAmount amount{};
    std::string id{};  // random, and the same only if this request is repeated at the same node
};

// The amount that a run had spent of a reservation when it was stopped inside the block.
struct StoppedSettlement {
    std::string limit{};  // this and `id` are in the details of the reservation's wait
    std::string id{};
    LimitAmount spent{};
    bool after_stop = false;  // the handler named the amount because it was stopped
};

struct STARLING_EXPORT TaskWait {
    std::string name{};
    TaskStepKind kind = TaskStepKind::sleep;  // sleep, event, human, subtask or owned
    // The length of a sleep, or the timeout of an event or a reservation; at most 366 days.
    // Empty: no timeout.
    std::optional<std::chrono::nanoseconds> duration{};

    // The wait takes the oldest stored event that the task has not taken yet, even an earlier one.
    std::vector<std::string> types{};  // 1 to 16, without wildcards
    std::string subject{};             // empty: any
    std::uint64_t since_ms = 0;        // ignore the events that were published before this time

    std::optional<QuestionRequest> question{};  // the node chooses its id
    std::optional<TaskOffer> task{};            // the node chooses its key
    bool inherits_priority = true;  // a `task` of priority 0 gets the priority of its parent

    // A wait of the kind `owned` has one of these.
    std::optional<std::string> key{};  // of a lock: 1 to 200 bytes
    std::optional<TaskReservation> reservation{};
    std::optional<Motion> motion{};  // the node chooses its id

    [[nodiscard]] static TaskWait sleep(std::string name, std::chrono::nanoseconds duration);
    [[nodiscard]] static TaskWait event(std::string name, std::vector<std::string> types,
                                        std::string subject = {},
                                        std::optional<std::chrono::nanoseconds> timeout = {});
    [[nodiscard]] static TaskWait human(std::string name, QuestionRequest question);
    [[nodiscard]] static TaskWait subtask(std::string name, TaskOffer task);

    // The task holds a lock or a reservation until it ends, or until the choice `released` with
    // this name (Task::end_block). For a reservation, its value may be {"spent": "12.5"}.
    // A reservation waits its turn while others hold the amount, unless its timeout is zero.
    // Errors: lock_queue_full, lock_interrupted, limit_missing, and limit_reached if the amount is
    // spent, the timeout has passed, or the holds in the way cannot end while the task waits.
    [[nodiscard]] static TaskWait lock(std::string name, std::string key);
    [[nodiscard]] static TaskWait reserve(std::string name, std::string limit, LimitAmount amount,
                                          std::optional<std::chrono::nanoseconds> timeout = {});
    // The vote closes when the task ends. Errors: those of calls::decide.
    [[nodiscard]] static TaskWait vote(std::string name, Motion motion);
};

// The closed vote with which a TaskWait::vote has ended. Nothing for any other step.
[[nodiscard]] STARLING_EXPORT std::optional<Decision> decision_of(const TaskStep& step);

struct TaskLock {
    std::string key{};
    std::string holder{};        // the id of a task
    std::uint64_t since_ms = 0;  // milliseconds since 1970
    std::uint32_t waiting = 0;
    std::vector<std::string> next{};  // the first ten of the waiting tasks
};

struct STARLING_EXPORT TaskLockPage {
    std::vector<TaskLock> locks{};
    bool more = false;
    std::string last{};  // the cursor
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

// One page of the tasks that calls::wake_task or calls::wake_skill has woken.
struct STARLING_EXPORT WokenTasks {
    std::vector<std::string> tasks{};  // their ids
    bool more = false;
    std::string last{};  // the cursor
};

// At most 1,000 of each.
struct NewCalls {
    std::vector<std::string> steps{};
    std::vector<TaskWait> waits{};
};

struct RefusedCall {
    std::string name{};
    Error error{};
};

struct STARLING_EXPORT BeginReport {
    bool counts = false;   // false: another attempt took over, so stop
    bool suspend = false;  // the worker is draining, so hand the task over if that is possible
    std::vector<StepKey> keys{};    // of the steps that may begin
    std::vector<TaskStep> steps{};  // the calls that have already ended, the earliest first
    std::vector<RefusedCall> refused{};
    // The nested calls that the request's failed or cancelled steps have struck, each with the
    // number of that step's choice. `failed`: the call lost all choices. `gave_up`: only that one.
    std::vector<TaskChoice> struck{};
};

struct RunFailure {
    std::string reason{};
    bool retry = true;                                      // false: the task is dead-lettered
    std::optional<std::chrono::nanoseconds> retry_after{};  // with it, the failure costs no attempt
    bool pause = false;  // also pause the skill for `retry_after`
    FailureTrace trace{};
    // With `retry_after` and without `pause`: the task is dead-lettered once it has failed for this
    // long, unless it has a `retry_for` of its own. Zero: it may be postponed for ever.
    std::chrono::nanoseconds retry_for{};
};

namespace calls {

// Call this before the function of a step. It checks that the run still counts, stores the choices
// on which the new calls depend, and opens the waits.
[[nodiscard]] STARLING_EXPORT Request<BeginReport> begin_calls(const Award& award,
                                                               const NewCalls& begun,
                                                               const RunChoices& choices);

// These are Node::finish, Node::fail and calls::decline_task for a run with choices. The last two
// strike the failures that the next attempt tries again.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> finish_run(
    const Award& award, const Value& result, const std::optional<RunChoices>& choices);
[[nodiscard]] STARLING_EXPORT Request<TaskReport> fail_run(
    const Award& award, const RunFailure& failure, const std::optional<RunChoices>& choices = {});
// The attempt keeps the first 256 bytes of `tag`, unless an upgrade from 0.4.0 is unfinished.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> decline_run(
    const Award& award, const std::string& reason, const std::optional<RunChoices>& choices,
    const std::string& tag = {});

// Like decline_run, but no worker of this agent name gets the task again before a requeue. If no
// other worker bids for the task, it is dead-lettered with this reason.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> decline_for_good(
    const Award& award, const std::string& reason, const std::optional<RunChoices>& choices = {},
    const std::string& tag = {});

// Recording the same value again succeeds. Error step_repeated: the name has another value.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> record_step(
    const Award& award, const std::string& name, const Value& value,
    const std::optional<RunChoices>& choices = {}, std::chrono::nanoseconds took = {});

// The same for a step that is repeatable (StepOptions). A run with choices can instead put
// {"repeatable": true} into the value of the step's `began`, which also covers its failure.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> record_repeatable_step(
    const Award& award, const std::string& name, const Value& value,
    const std::optional<RunChoices>& choices = {}, std::chrono::nanoseconds took = {});

// Replaces the value that the next run gets as Task::saved.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> save_task(
    const Award& award, const Value& value, const std::optional<RunChoices>& choices = {});

// Call this before work whose cost is only known afterwards. Errors: limit_reached if the whole
// limit is spent, limit_missing.
[[nodiscard]] STARLING_EXPORT Request<Unit> check_limit(const Award& award,
                                                        const std::string& limit);

// Adds to what is spent of a limit, even beyond it, and even if the run no longer counts. Call it
// inside the step that has spent the amount. Errors: limit_missing, id_differs, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<Unit> charge_limit(const Award& award,
                                                         const TaskCharge& charge);

// Settles for a run that is being stopped. The hold stays for the next run, whose settlement
// replaces this one. Both count if this one is `after_stop` and the block has recorded nothing.
[[nodiscard]] STARLING_EXPORT Request<Unit> settle_stopped(const Award& award,
                                                           const StoppedSettlement& settlement);

// Starts a wait, or joins the one that an earlier run started. The report has its step if it has
// already ended. Errors: step_repeated if the name is of another kind of step, and the errors of an
// offer or a question.
[[nodiscard]] STARLING_EXPORT Request<WaitReport> open_wait(
    const Award& award, const TaskWait& wait, const std::optional<RunChoices>& choices = {});

// Returns when at least one of these waits has ended. Error wait_unknown: this attempt has not
// opened one of them, or has to open a reservation's wait again to get its refusal.
[[nodiscard]] STARLING_EXPORT Request<WaitReport> await_waits(
    const Award& award, const std::vector<std::string>& names, const AwaitOptions& options = {},
    const std::optional<RunChoices>& choices = {});

// Ends the run at no cost to the task's attempts. The task runs again, on any worker, when one of
// these open waits has ended, or at once if it has choices and no names. Error: wait_unknown.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> suspend_task(
    const Award& award, const std::vector<std::string>& names,
    const std::optional<RunChoices>& choices = {});

// Opens the wait, and then suspends the task on it. If it cannot be opened, the attempt fails.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> suspend_until(
    const Award& award, const TaskWait& wait, const std::optional<RunChoices>& choices = {});

// Returns one step of a task with its whole value. Errors: task_not_found, step_not_found.
[[nodiscard]] STARLING_EXPORT Request<TaskStep> task_step(const std::string& id,
                                                          const std::string& name);

// Returns the assignment that the next run of an unfinished or dead-lettered task would get,
// without an epoch. It changes nothing. Errors: task_not_found, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<Assignment> task_replay(const std::string& id);

// Requeues a dead letter, which forgets this call, the steps that enclose it, and all calls that
// began later. They get new keys. Errors: step_not_found, and those of Node::requeue_dead_letter.
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> requeue_from_step(const std::string& id,
                                                                  const std::string& name);

// Requeues a dead letter, and the tasks that were dead-lettered because they depend on it, at any
// depth. `from_step` applies to the first one. Errors: those of the previous call.
[[nodiscard]] STARLING_EXPORT Request<RequeuedTasks> requeue_with_dependents(
    const std::string& id, const std::string& from_step = {});

// Runs the handler of a suspended task again, although none of its waits has ended, so that new
// code can wait for something else. This uses no attempt. The response lists no task if this one
// is running, has not started, awaits its check or has ended. Errors: task_not_found, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<WokenTasks> wake_task(const std::string& id);

// The same for a page of the suspended tasks of a skill. `after` is the `last` of the page before.
[[nodiscard]] STARLING_EXPORT Request<WokenTasks> wake_skill(const std::string& skill,
                                                             const std::string& after = {});

// Lists the locks that tasks hold, from this node's replica. Error: record_undecodable.
[[nodiscard]] STARLING_EXPORT Request<TaskLockPage> task_locks(const std::string& prefix = {},
                                                               const std::string& after = {});

}  // namespace calls
}  // namespace starling
