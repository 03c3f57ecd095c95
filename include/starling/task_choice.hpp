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
#include <compare>
#include <cstdint>
#include <optional>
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

// The code of a worker (task_build.hpp).
struct WorkerCode {
    std::string build{};
    std::string agent{};
    std::string revision{};

    friend auto operator<=>(const WorkerCode&, const WorkerCode&) = default;
};

// The stars of `to` stand for the texts that those of `from` have matched.
struct CallRename {
    std::string from{};
    std::string to{};
};

// How new code differs from the records of tasks. Each list has at most 256 patterns, in which *
// stands for any text and a backslash escapes. A pattern also matches the skill of an unnamed call.
struct Differences {
    std::vector<std::string> add{};    // these new calls may begin while records are unreached
    std::vector<std::string> drop{};   // no run owes these records; a step's new writes take effect
    std::vector<std::string> reuse{};  // these records answer a changed call, question or write
    std::vector<CallRename> rename{};
};

// A call that the handler names `name` uses `recorded` in its choices, requests and step key.
struct CallAlias {
    std::string name{};
    std::string recorded{};
};

// Why a task waits as "diverged". The node keeps 2 KiB of `next`, 256 bytes of each other text,
// and 32 names of each list.
struct Divergence {
    std::string reason{};
    std::string build{};                  // of the worker that has stopped the task
    std::string call{};                   // the call before which its run has stopped
    std::vector<std::string> recorded{};  // the calls that the run has not reached
    std::vector<std::string> unused{};    // only tasks from release 0.3.0 have this and the next
    std::vector<std::string> changed{};
    std::string next{};  // the commands that continue the task, one on each line
};

// Each request of a run carries the choices that the node has not acknowledged.
struct RunChoices {
    std::vector<TaskChoice> choices{};
    // The run has replayed a call or read Task::saved. Otherwise its new steps reset the count of
    // attempts only if the task had no steps.
    bool replayed = false;
    // A decline stops the task with this, until an acceptance or a worker with other code.
    std::optional<Divergence> diverged{};
};

struct StepKey {
    std::string name{};
    std::string key{};           // the idempotency key, which only a deliberate restart changes
    std::uint32_t failures = 0;  // how often the step has failed or was cancelled under this key
};

// A call of an earlier run. Its mark is the value of its choice `began`, without "build".
struct RecordedCall {
    std::string name{};
    TaskStepKind kind{};
    std::string owned{};  // "lock", "reservation", "vote" or empty
    std::string inside{};
    Value mark{};
    std::string build{};       // empty if it has no mark
    bool left = false;         // false: it began before the last rejection of a result
    bool before_save = false;  // it is not left for a run that reads Task::saved
    bool newest = false;       // the last left call that is inside no step
    bool has_result = false;
    bool failed = false;        // a replay delivers the failure of its last try
    bool built_on = false;      // a later call depends on that failure
    bool owed = false;          // the run must reach it before it begins a new call or returns
    bool unless_saved = false;  // a run that has read Task::saved does not owe it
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
    std::string mesh{};             // the id of the mesh

    // The version of the rules for strikes. Under 2, which every new task gets, a failure that was
    // built on is only tried again if it ends the handler. A stored task may have version 1.
    std::uint32_t rules = 1;
    std::uint32_t saved_at = 0;  // the number of the first choice after the last save
    std::string build{};         // the last one that a mark has named
    // In the order in which they began, and without those inside a step that will not run again.
    std::vector<RecordedCall> path{};
    std::vector<CallAlias> aliases{};
    std::optional<WorkerCode> owner{};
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
