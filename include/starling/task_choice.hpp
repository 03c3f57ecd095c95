// The choices of a task: what its handler did with its steps and waits, which are its calls.
//
//   began ──> got | failed | gave_up        a call that failed or was given up may begin again
//
// A run numbers its choices, and sends those that no response has acknowledged with every request
// (task_wait.hpp). Later runs get the choices that still count, and repeat them in their order.
//
// Limits: 1,000 choices a request, 100,000 a task and 16 KiB a value. Choices count towards the
// 64 MiB of a task's steps. Errors: step_malformed, steps_full.
//
// Values: thread safe to read.
#pragma once

#include <starling/export.hpp>
#include <starling/task_step.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

enum class ChoiceKind : std::uint8_t {
    began,
    got,       // the handler received the result
    failed,    // the handler received an error
    gave_up,   // the handler cancelled the call
    struck,    // takes back the call's last gave_up, because the handler no longer cancels it
    rejected,  // discards the answer or event of a wait in TaskReplay::unfit
    released,  // the handler returns what the wait had acquired
    settled,   // what a reservation's block had spent when it failed
    reserved,  // a reservation outside the task's calls, whose name is not that of a call
};

struct TaskChoice {
    std::uint32_t number = 0;  // from TaskReplay::next_choice; the node ignores a repeated one
    ChoiceKind how{};
    std::string name{};
    TaskStepKind kind{};              // of a call that began
    std::string inside{};             // the step whose function made the call that began
    Value value{};                    // of a failure: a map with at least "type" and "message"
    std::chrono::nanoseconds open{};  // how long the call took until it failed or was given up
    bool concurrent = false;          // another call was open when the handler got this one
    bool retries = false;             // the step that failed has its own number of attempts

    // The node sets these in an assignment, for a call that failed or was given up.
    std::uint32_t failures = 0;  // StepKey::failures after this choice
    bool before_save = false;    // a run that reads Task::saved skips this choice
};

// Each request of a run carries the choices that the node has not acknowledged.
struct RunChoices {
    std::vector<TaskChoice> choices{};
    // The run has replayed a call or read Task::saved. Otherwise its new steps reset the count of
    // attempts only if the task had no steps.
    bool replayed = false;
};

struct StepKey {
    std::string name{};
    std::string key{};           // the idempotency key, which only a deliberate restart changes
    std::uint32_t failures = 0;  // how often the step has failed or was cancelled under this key
};

// A run uses this part of its assignment to repeat the choices of earlier runs.
struct TaskReplay {
    std::vector<TaskChoice> choices{};
    std::uint32_t next_choice = 0;
    std::string key_suffix{};  // step_key() reads this field and the next
    std::vector<StepKey> keys{};
    // The waits whose answer or event ended the task before its last requeue.
    std::vector<std::string> unfit{};
    // When the node sent this, in milliseconds since 1970; 0 if the lease was in doubt.
    std::uint64_t sent_ms = 0;
    bool predates_choices = false;  // the task's first call was recorded without choices
    std::string mesh{};             // the id of the mesh; empty from a node of release 0.2
};

// Where an attempt has failed.
struct FailureTrace {
    std::vector<std::string> escaped{};  // the calls whose failures ended the handler
    std::string step{};                  // for TaskInfo::failed_step
    std::string traceback{};             // the node keeps its last 16 KiB
};

// The key of a step at the start of a run. `task` is the id of the task.
[[nodiscard]] STARLING_EXPORT StepKey step_key(const std::string& task, const TaskReplay& replay,
                                               const std::string& name);

[[nodiscard]] STARLING_EXPORT std::string_view name_of(ChoiceKind how);

}  // namespace starling
